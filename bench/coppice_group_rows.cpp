// SPDX-License-Identifier: BSD-3-Clause

#include "coppice_group_rows.hpp"

#include "coppice_nodes.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace coppice::bench {

namespace {

using clock = std::chrono::steady_clock;

constexpr std::size_t callers = 64, losses = 100;

struct found {
  std::uint64_t number = 0;
};
struct look {
  static constexpr std::string_view name = "bench.look";
  static constexpr bool idempotent = true;
  std::uint64_t number = 0;
  using reply = found;
};
class counter : public actor<look> {
 public:
  found on(const look& l) { return {l.number}; }
};

const group_options counters{.id = "counters", .role = "work"};

/// Has node processes, kills them and makes them anew: without threads of its own it may fork.
class nursery {
 public:
  nursery(const cluster_on_loopback& in, const std::vector<std::string>& names)
      : process_([&] { tend(in, names); }) {}

  /// When it was killed.
  clock::time_point kill(std::size_t node) const {
    return clock::time_point{clock::duration{ask(static_cast<std::int64_t>(node))}};
  }
  /// Once it has been killed.
  void start_again() const { ask(-1); }

 private:
  struct channel {
    channel() { check(::pipe(ends.data()) == 0, "no pipe"); }
    void put(std::int64_t value) const {
      check(::write(ends[1], &value, sizeof value) == sizeof value, "the nursery is gone");
    }
    std::int64_t get() const {
      std::int64_t value = 0;
      check(::read(ends[0], &value, sizeof value) == sizeof value, "the nursery is gone");
      return value;
    }
    std::array<int, 2> ends{};
  };

  std::int64_t ask(std::int64_t what) const {
    to_.put(what);
    return from_.get();
  }
  [[noreturn]] void tend(const cluster_on_loopback& in, const std::vector<std::string>& names) {
    std::vector<std::optional<far_node>> nodes(names.size());
    const auto make = [&](std::size_t i) {
      nodes[i].emplace(in, names[i], [](children& c) { c.replicas<counter>(counters); });
    };
    for (std::size_t i = 0; i < names.size(); ++i) make(i);
    for (std::size_t gone = 0;;) {
      if (const std::int64_t what = to_.get(); what >= 0) {
        gone = static_cast<std::size_t>(what);
        const auto at = clock::now();
        nodes[gone]->signal(SIGKILL);
        from_.put(at.time_since_epoch().count());
        nodes[gone].reset();
      } else {
        make(gone);
        from_.put(0);
      }
    }
  }

  const channel to_, from_;
  const forked process_;
};

/// When each caller had its first answer since the last kill.
struct observations {
  std::atomic<std::uint32_t> round{0};
  std::atomic<std::uint32_t> left{0};
  std::array<clock::time_point, callers> first{};
  std::atomic<bool> failed{false};
  std::string why;  ///< written by the first that fails

  void fail(const error& e) {
    if (failed.exchange(true)) return;
    why = "an ask through the group failed: " + e.message();
    left = unserved;
    left.notify_one();
  }
  /// Until each caller has been served.
  void wait() {
    while (const std::uint32_t n = left) {
      check(n <= callers, why);
      left.wait(n);
    }
  }
  static constexpr std::uint32_t unserved = ~std::uint32_t{0};
};

struct go_on {};

/// Asks again when it has the answer.
class caller : public actor<go_on> {
 public:
  caller(ref<look> to, std::size_t number, observations* seen)
      : to_(std::move(to)), number_(number), seen_(seen) {}
  void started() { next(); }
  void on(const go_on&) {}

 private:
  void next() {
    ask(to_, look{++asked_}, 5s).then([this](const result<found>& answer) {
      if (!answer) return seen_->fail(answer.error());
      if (const std::uint32_t now = seen_->round; now != round_) {
        round_ = now;
        seen_->first[number_] = clock::now();
        if (--seen_->left == 0) seen_->left.notify_one();
      }
      next();
    });
  }

  ref<look> to_;
  const std::size_t number_;
  observations* seen_;
  std::uint64_t asked_ = 0;
  std::uint32_t round_ = 0;
};

/// Asks again when it has the answer, and keeps the longest time that it has waited.
class timed_caller : public actor<go_on> {
 public:
  timed_caller(ref<look> to, std::atomic<double>* longest_ms)
      : to_(std::move(to)), longest_ms_(*longest_ms) {}
  void started() { on(go_on{}); }
  void on(const go_on&) {
    ask(to_, look{}, 100s).then([this, began = clock::now()](const result<found>& answer) {
      const std::chrono::duration<double, std::milli> took = clock::now() - began;
      longest_ms_ = answer ? std::max(longest_ms_.load(), took.count()) : failed;
      if (answer) on(go_on{});
    });
  }

  static constexpr double failed = -1;

 private:
  ref<look> to_;
  std::atomic<double>& longest_ms_;
};

}  // namespace

void failover_hang(std::chrono::seconds) {
  const std::vector<std::string> others{"beta", "gamma", "delta"};
  const cluster_on_loopback all{
      {.nodes = {"alpha", "beta", "gamma", "delta"}, .others_role = "work"}};
  std::deque<far_node> hosts;
  for (const std::string& name : others)
    hosts.emplace_back(all, name, [](children& c) { c.replicas<counter>(counters); });
  std::array<std::atomic<double>, callers> longest_ms{};
  node alpha{all.options("alpha"), [&](children& c) {
               const ref<look> to = c.replicas<counter>(counters);
               for (std::size_t i = 0; i < callers; ++i)
                 c.add<timed_caller>("caller-" + std::to_string(i), to, &longest_ms.at(i));
             }};
  alpha.start().value();
  for (const std::string& name : others) alpha.find<look>(name + ":/bench/counters", 30s).value();
  std::vector<double> ms;
  for (const far_node& host : hosts) {
    std::this_thread::sleep_for(1s);
    for (std::atomic<double>& each : longest_ms)
      check(each.exchange(0) != timed_caller::failed, "a request has failed");
    host.signal(SIGSTOP);
    std::this_thread::sleep_for(7s);  // until it is unreachable
    check(std::ranges::min_element(longest_ms)->load() > 0, "a caller was not served");
    ms.push_back(*std::ranges::max_element(longest_ms));
    host.signal(SIGCONT);
  }
  report("failover_hang", percentile(ms, 50), "ms");
}

void failover(std::chrono::seconds) {
  const std::vector<std::string> others{"beta", "gamma", "delta"};
  const cluster_on_loopback all{
      {.profile = "loopback", .nodes = {"alpha", "beta", "gamma", "delta"}, .others_role = "work"}};
  const nursery nodes{all, others};
  observations seen;
  node alpha{all.options("alpha"), [&](children& c) {
               const ref<look> to = c.replicas<counter>(counters);
               for (std::size_t i = 0; i < callers; ++i)
                 c.add<caller>("caller-" + std::to_string(i), to, i, &seen);
             }};
  alpha.start().value();
  const auto all_there = [&] {
    for (const std::string& n : others) alpha.find<look>(n + ":/bench/counters", 30s).value();
    std::this_thread::sleep_for(50ms);  // until its group is known to run there, and is asked
  };
  all_there();
  std::vector<double> ms;
  for (std::size_t i = 0; i < losses; ++i) {
    const auto begin = nodes.kill(i % others.size());
    seen.left = callers;
    ++seen.round;
    seen.wait();
    const auto last = *std::max_element(seen.first.begin(), seen.first.end());
    ms.push_back(std::chrono::duration<double, std::milli>(last - begin).count());
    nodes.start_again();
    all_there();
  }
  report("failover_p50", percentile(ms, 50), "ms");
  report("failover_p99", percentile(ms, 99), "ms");
}

}  // namespace coppice::bench
