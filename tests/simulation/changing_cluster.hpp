// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace changing {

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

/// The first nodes have the role `caller`. The hosts follow, with the role `host`. The last node is
/// a further host, which starts at `join`.
struct layout {
  std::uint64_t seed = 1;
  std::size_t callers = 1, hosts = 2;
  millis store_latency{1};
  std::size_t bytes_per_ms = testing::simulated_network{}.bandwidth;
  bool has_relays = true;
  std::size_t message_bytes = wire::limits{}.message_bytes;
};

struct no_record {};

/// A simulated cluster whose nodes join, stop and restart. Each node has the tree `/app`, and the
/// test reaches the service through the `Ref` that the node's builder returns. The actors write
/// what they see into the `Record`, which is a base so that it outlives them.
template <class Ref, class Record = no_record>
class cluster_with : public Record {
 public:
  using builder = std::function<Ref(children&, std::size_t node)>;

  cluster_with(const layout& nodes, builder build)
      : layout_(nodes),
        build_(std::move(build)),
        store_{{.seed = nodes.seed,
                .max_latency = nodes.store_latency,
                .batching = testing::store_batching{}}},
        trees_(spare() + 1),
        refs_(spare() + 1),
        run{simulated()} {}

  void start() {
    run.start();
    REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
    run.advance(1500ms);
  }
  void join() { run.start(spare()); }
  /// Returns when the process has ended.
  void stop(std::size_t node) {
    run.shut_down(node);
    REQUIRE(run.advance_until([this, node] { return !run[node].running(); }, 26s));
  }
  void restart_hosts() {
    for (std::size_t node = layout_.callers; node < spare(); ++node) {
      stop(node);
      run.start(node);
      REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
      run.advance(1s);
    }
  }

  template <class E>
  void send(std::size_t from, const E& event) {
    REQUIRE(run.run_on(from, [&](auto& n) { n.run().send(refs_[from], event); }));
  }
  template <class E>
  testing::executor::question<E> begin(std::size_t from, const E& event) {
    std::optional<testing::executor::question<E>> asked;
    run.run_on(from, [&](auto& n) { asked = n.run().begin_ask(refs_[from], event, 60s); });
    return std::move(asked).value();
  }
  template <class E>
  result<typename E::reply> ask(std::size_t from, const E& event) {
    auto asked = begin(from, event);
    run.advance_until([&asked] { return asked.answered(); }, 61s);
    return asked.take();
  }
  /// Calls `action` now and after each period, until `end_load`.
  void repeat(millis period, const std::function<void()>& action) {
    if (!has_load_) return;
    action();
    run.after(period, [this, period, action] { repeat(period, action); });
  }
  void end_load() { has_load_ = false; }

  testing::memory_store& store() { return store_; }
  millis now() const { return std::chrono::duration_cast<millis>(run.now()); }
  /// Of all processes so far.
  std::uint64_t dead_letters() {
    std::uint64_t count = ended_dead_letters_;
    for (std::size_t node = 0; node < run.size(); ++node)
      if (run[node].running()) count += dead_letters_of(run[node]);
    return count;
  }

  std::vector<std::string> log;

 private:
  std::size_t spare() const { return layout_.callers + layout_.hosts; }
  static std::uint64_t dead_letters_of(testing::simulated_node& n) {
    const auto counts = n.system().dead_letters();
    return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
  }
  testing::simulation_options simulated() {
    testing::simulation_options all{.seed = layout_.seed, .nodes = {}};
    all.limits.message_bytes = layout_.message_bytes;
    all.network.has_relays = layout_.has_relays;
    for (std::size_t i = 0; i <= spare(); ++i) {
      const std::string& node = all.nodes.emplace_back("node-" + std::to_string(i));
      all.roles[node] = {i < layout_.callers ? "caller" : "host"};
    }
    all.optional = {all.nodes.back()};
    all.network.bandwidth = layout_.bytes_per_ms;
    all.on_log = [this](testing::simulated_node&, const std::string& line) { log.push_back(line); };
    all.on_start = [this](testing::simulated_node& n) {
      store_.connect(n);
      const auto own = [this, i = n.index()](children& top) { refs_[i] = build_(top, i); };
      n.plant(trees_[n.index()].emplace(n.system(), "app", own).root());
    };
    all.on_end = [this](testing::simulated_node& n) {
      ended_dead_letters_ += dead_letters_of(n);
      refs_[n.index()] = {};
      trees_[n.index()].reset();
    };
    return all;
  }

  const layout layout_;
  const builder build_;
  testing::memory_store store_;
  std::vector<std::optional<supervised_tree>> trees_;
  std::vector<Ref> refs_;
  std::uint64_t ended_dead_letters_ = 0;
  bool has_load_ = true;

 public:
  testing::simulation run;  ///< last, because its nodes use the members above until they end
};

/// What happens to the cluster during a test. A control uses `none`.
enum class change : std::uint8_t { none, join, stop, rolling_restart };

template <class Ref, class Record>
void make(change what, cluster_with<Ref, Record>& in, std::size_t stopping_node = 1) {
  if (what == change::join) in.join();
  if (what == change::stop) in.stop(stopping_node);
  if (what == change::rolling_restart) in.restart_hosts();
}

inline std::string key_number(int number) { return 'k' + std::to_string(number); }

}  // namespace changing
