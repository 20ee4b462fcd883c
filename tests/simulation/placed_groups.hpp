// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "planted_fault.hpp"
#include "seeds.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstdio>
#include <cstdlib>
#include <deque>
#include <functional>
#include <map>
#include <numeric>
#include <optional>
#include <set>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

/// A simulated cluster with one group of each kind, and a record of what their actors have done.
namespace placed_groups {

using namespace coppice;
using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

enum kind : std::uint8_t { replicas, plain_keys, durable_keys, plain_singleton, durable_singleton };
inline constexpr std::array all_kinds{replicas, plain_keys, durable_keys, plain_singleton,
                                      durable_singleton};
inline constexpr std::array group_ids{"workers", "carts", "accounts", "leader", "keeper"};
inline bool is_singleton(kind of) { return of >= plain_singleton; }

inline std::vector<int> numbers_below(int end) {
  std::vector<int> all(static_cast<std::size_t>(end));
  std::iota(all.begin(), all.end(), 0);
  return all;
}

/// What an actor does after it has handled a message.
enum class habit : std::uint8_t {
  none,
  polls,  ///< it always has a request with a continuation open
  polls_in_handler,  ///< it always awaits, in the handler of a message to itself
  chats,  ///< it keeps asking the key `partner`, with a continuation
  relays,  ///< it asks the key `partner` once, with a continuation, and that calls it back
  calls_back,  ///< it asks the key `partner` before it answers
};

struct receipt {
  int instance = 0;
  std::uint32_t node = 0;
  int count = 0;  ///< of the messages that this instance has handled
};
struct job {
  static constexpr std::string_view name = "test.job";
  std::string id;
  int sender = 0, number = 0;
  int takes_ms = 0;
  habit then = habit::none;
  std::string partner{};
  static constexpr auto key = &job::id;
  using reply = receipt;
};
struct next_poll {};
struct slow_answer {
  using reply = done;
};

struct instance {
  kind of;
  std::string key;
  std::uint32_t node;
  millis began, ended = millis::max();

  bool is_running() const { return ended == millis::max(); }
};
struct deed {
  int instance;
  int sender, number;
};
struct outcome {
  std::optional<result<receipt>> reply{};
  millis asked_at{0}, took{0};
};

struct place;

struct options {
  std::uint64_t seed = 1;
  std::size_t nodes = 4;  ///< node 0 lacks the groups' role
  std::set<std::size_t> optional{};
  millis stopping{0};  ///< how long that hook of a plain actor takes
  bool has_only_plain_keys = false;  ///< other groups make a node's stop slower
  /// Adds to a node's tree, after the groups.
  std::function<void(testing::simulated_node&, children&)> add{};
  std::function<void(testing::simulation_options&)> adjust{};
  testing::memory_store_options store{.max_latency = 2ms};  ///< its seed is ignored
  /// Adds a group of other actors than `plain_worker`.
  std::function<ref<job>(children&, const group_options&, const place&)> add_plain_group{};
  std::map<std::size_t, std::uint32_t> ranks{};  ///< by node, for all groups but the replicas
};

/// For `options::adjust`.
inline void without_relays(testing::simulation_options& all) { all.network.has_relays = false; }

class cluster_of_groups {
 public:
  explicit cluster_of_groups(options given);
  ~cluster_of_groups() { is_ending_ = true; }
  cluster_of_groups(const cluster_of_groups&) = delete;
  cluster_of_groups& operator=(const cluster_of_groups&) = delete;

  millis now() const { return is_ending_ ? 0ms : std::chrono::duration_cast<millis>(run.now()); }
  /// Starts the required nodes, and lets them settle.
  void start() {
    run.start();
    REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
    run.advance(1500ms);
  }
  void drain(std::size_t node, bool on = true) { on ? run.drain(node) : run.undrain(node); }
  void cut(std::size_t a, std::size_t b) {
    run.cut(a, b);
    run.cut(b, a);
  }

  void send(std::size_t from, kind to, const job& what) {
    REQUIRE(run.run_on(from, [&](auto& n) { n.run().send(refs[from][to], what); }));
  }
  const outcome& begin(std::size_t from, kind to, const job& what, millis deadline = 30s);
  result<receipt> await(const outcome& asked) {
    REQUIRE(run.advance_until([&asked] { return asked.reply.has_value(); }, 120s));
    return asked.reply.value_or(error{errc::timeout, "no outcome"});
  }
  result<receipt> ask(std::size_t from, kind to, const job& what, millis deadline = 30s) {
    return await(begin(from, to, what, deadline));
  }
  std::uint32_t host_of(kind of, const std::string& key = "x") {
    return ask(0, of, {key}).value().node;
  }
  std::uint32_t rank_of(std::size_t node) const {
    return settings.ranks.contains(node) ? settings.ranks.at(node) : 0;
  }
  std::vector<std::string> keys_on(std::size_t node, kind of, std::size_t count) {
    std::vector<std::string> keys;
    for (int i = 0; keys.size() < count; ++i)
      if (std::string key = "k" + std::to_string(i); host_of(of, key) == node) keys.push_back(key);
    return keys;
  }

  std::size_t running(kind of, const std::string& key = "") const {
    return static_cast<std::size_t>(std::ranges::count_if(instances, [&](const instance& each) {
      return each.of == of && each.key == key && each.is_running();
    }));
  }
  /// Whether two instances of one key have existed at the same time.
  bool has_overlap(kind of) const {
    std::map<std::string, millis> ends;
    return std::ranges::any_of(instances, [&](const instance& each) {
      return each.of == of && each.began < std::exchange(ends[each.key], each.ended);
    });
  }
  /// The numbers of the sender's messages, as they were handled.
  std::vector<int> handled(int sender) const {
    std::vector<int> numbers;
    for (const deed& each : deeds)
      if (each.sender == sender) numbers.push_back(each.number);
    return numbers;
  }
  bool has_logged(std::string_view text) const {
    return std::ranges::any_of(
        log, [text](const std::string& line) { return line.find(text) != std::string::npos; });
  }

  const options settings;
  std::set<std::size_t> unready;
  std::set<std::size_t> broken;  ///< the nodes on which no singleton can start
  std::deque<instance> instances;
  std::vector<deed> deeds;
  int failed_chats = 0;
  /// The next plain key to stop asks the plain singleton, or that one asks `called_key`.
  std::map<kind, bool> calls_in_stopping;
  std::string called_key;
  std::vector<std::string> log;
  std::map<std::size_t, std::array<ref<job>, all_kinds.size()>> refs;
  testing::memory_store store;

 private:
  struct question {
    kind to;
    job what;
    millis deadline;
    std::size_t number;  ///< in `outcomes_`
  };
  class asker;
  testing::simulation_options simulated();
  void build(testing::simulated_node& node, children& top);

  bool is_ending_ = false;
  std::deque<outcome> outcomes_;
  std::map<std::size_t, ref<question>> askers_;
  std::map<std::size_t, std::optional<supervised_tree>> trees_;

 public:
  testing::simulation run;  ///< last, because its nodes use the members above until they end
};

struct place {
  cluster_of_groups* in;
  kind of;
  std::uint32_t node;
  ref<slow_answer> source;
};

/// An actor's entry in the record.
class presence {
 public:
  presence(place where, const std::string& path)
      : at(std::move(where)), id_(static_cast<int>(at.in->instances.size())) {
    if (is_singleton(at.of) && at.in->broken.contains(at.node))
      throw std::runtime_error{"the device is missing"};
    const std::string key = is_singleton(at.of) ? "" : path.substr(path.rfind('/') + 1);
    at.in->instances.push_back({at.of, key, at.node, at.in->now()});
  }
  ~presence() { at.in->instances[static_cast<std::size_t>(id_)].ended = at.in->now(); }
  presence(const presence&) = delete;
  presence& operator=(const presence&) = delete;

  receipt note(const job& x) {
    at.in->deeds.push_back({id_, x.sender, x.number});
    return {id_, at.node, ++count_};
  }

  const place at;

 private:
  const int id_;
  int count_ = 0;
};

class slow_source : public actor<interleaved<slow_answer>> {
 public:
  task<done> on(const slow_answer&) {
    auto waiting = pause(1s);
    co_await waiting;
    co_return done{};
  }
};

class plain_worker : public actor<job, next_poll> {
 public:
  explicit plain_worker(const place& at) : me_(at, path()) {}
  task<> stopping(const exit_reason&) {
    if (std::exchange(me_.at.in->calls_in_stopping[me_.at.of], false)) {
      const kind other = me_.at.of == plain_keys ? plain_singleton : plain_keys;
      auto asked = ask(me_.at.in->refs[me_.at.node][other], job{me_.at.in->called_key}, 4s);
      const result<receipt> reply = co_await asked;
      me_.at.in->failed_chats += reply ? 0 : 1;
    }
    if (me_.at.in->settings.stopping == 0ms) co_return;
    auto saving = pause(me_.at.in->settings.stopping);
    co_await saving;
  }
  task<receipt> on(job x) {
    if (x.takes_ms > 0) {
      auto working = pause(millis{x.takes_ms});
      co_await working;
    }
    if (x.then == habit::polls) poll();
    if (x.then == habit::polls_in_handler) send(self(), next_poll{});
    if (x.then == habit::chats) chat(x.partner);
    if (x.then == habit::relays)
      ask(own_group(), job{x.partner, 0, 0, 200, habit::calls_back, x.id}, 20s)
          .then([this](const result<receipt>& reply) { me_.at.in->failed_chats += reply ? 0 : 1; });
    if (x.then == habit::calls_back) {
      auto asked = ask(own_group(), job{x.partner}, 20s);
      const result<receipt> reply = co_await asked;
      me_.at.in->failed_chats += reply ? 0 : 1;
    }
    co_return me_.note(x);
  }
  task<> on(const next_poll&) {
    auto asked = ask(me_.at.source, slow_answer{}, 30s);
    const result<done> ignored = co_await asked;
    send(self(), next_poll{});
  }

 private:
  const ref<job>& own_group() const { return me_.at.in->refs[me_.at.node][me_.at.of]; }
  void poll() {
    ask(me_.at.source, slow_answer{}, 30s).then([this](const result<done>&) { poll(); });
  }
  void chat(const std::string& partner) {
    ask(own_group(), job{.id = partner, .takes_ms = 20}, 20s)
        .then([this, partner](const result<receipt>& reply) {
          me_.at.in->failed_chats += reply ? 0 : 1;
          chat(partner);
        });
  }

  presence me_;
};

struct tally {
  int count = 0;
};
class durable_worker : public durable<tally, job> {
 public:
  explicit durable_worker(const place& at) : me_(at, path()) {}
  task<receipt> on(const job& x) {
    if (x.takes_ms > 0) {
      auto working = pause(millis{x.takes_ms});
      co_await working;
    }
    receipt made = me_.note(x);
    made.count = ++change().count;
    co_return made;
  }

 private:
  presence me_;
};

class cluster_of_groups::asker : public actor<question> {
 public:
  asker(cluster_of_groups* in, std::size_t node) : in_(*in), node_(node) {}
  void on(const question& q) {
    ask(in_.refs[node_][q.to], q.what, q.deadline).then([this, q](const result<receipt>& reply) {
      outcome& into = in_.outcomes_[q.number];
      into.reply = reply;
      into.took = in_.now() - into.asked_at;
    });
  }

 private:
  cluster_of_groups& in_;
  const std::size_t node_;
};

inline cluster_of_groups::cluster_of_groups(options given)
    : settings(std::move(given)),
      store{{.seed = settings.seed,
             .max_latency = settings.store.max_latency,
             .batching = settings.store.batching}},
      run{simulated()} {}

inline testing::simulation_options cluster_of_groups::simulated() {
  testing::simulation_options all{.seed = settings.seed, .nodes = {}};
  all.network.has_relays = seeds::has_relays(settings.seed);
  for (std::size_t i = 0; i < settings.nodes; ++i) {
    const std::string& name = all.nodes.emplace_back("node-" + std::to_string(i));
    if (i > 0) all.roles[name] = {"host"};
    if (settings.optional.contains(i)) all.optional.insert(name);
  }
  all.is_ready = [this](testing::simulated_node& n) { return !unready.contains(n.index()); };
  all.on_log = [this](testing::simulated_node&, const std::string& line) { log.push_back(line); };
  if (std::getenv("COPPICE_SEED"))
    all.tell = [](const std::string& line) { std::puts(line.c_str()); };
  all.on_start = [this](testing::simulated_node& n) {
    planted_fault::apply_to(n.system());
    store.connect(n);
    const auto builder = [this, &n](children& top) { build(n, top); };
    n.plant(trees_[n.index()].emplace(n.system(), "app", builder).root());
  };
  all.on_end = [this](testing::simulated_node& n) {
    refs[n.index()] = {};
    askers_[n.index()] = {};
    trees_[n.index()].reset();
  };
  if (settings.adjust) settings.adjust(all);
  return all;
}

inline void cluster_of_groups::build(testing::simulated_node& node, children& top) {
  const ref<slow_answer> source = top.add<slow_source>("source");
  const auto at = [&](kind of) {
    return place{this, of, static_cast<std::uint32_t>(node.index()), source};
  };
  const auto spec = [&](kind of) {
    return group_options{
        .id = group_ids.at(of), .role = "host", .rank = of == replicas ? 0 : rank_of(node.index())};
  };
  const auto plain = [&](kind of) -> ref<job> {
    if (settings.add_plain_group) return settings.add_plain_group(top, spec(of), at(of));
    if (of == replicas) return top.replicas<plain_worker>(spec(of), at(of));
    if (of == plain_keys) return top.keyed<plain_worker>(spec(of), at(of));
    return top.singleton<plain_worker>(spec(of), at(of));
  };
  if (settings.has_only_plain_keys) refs[node.index()][plain_keys] = plain(plain_keys);
  else
    refs[node.index()] = {
        plain(replicas), plain(plain_keys),
        top.keyed<durable_worker>(spec(durable_keys), at(durable_keys)), plain(plain_singleton),
        top.singleton<durable_worker>(spec(durable_singleton), at(durable_singleton))};
  askers_[node.index()] = top.add<asker>("asker", this, node.index());
  if (settings.add) settings.add(node, top);
}

inline const outcome& cluster_of_groups::begin(std::size_t from, kind to, const job& what,
                                               millis deadline) {
  const outcome& into = outcomes_.emplace_back(outcome{.asked_at = now()});
  REQUIRE(run.run_on(from, [&](testing::simulated_node& n) {
    n.run().send(askers_[from], question{to, what, deadline, outcomes_.size() - 1});
  }));
  return into;
}

}  // namespace placed_groups
