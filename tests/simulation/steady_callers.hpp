// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "placed_groups.hpp"

#include <memory>

/// A cluster in which every node keeps calling every group, and a record of how long it waits.
namespace steady_callers {

using namespace placed_groups;

/// What a caller sends. The first five are the kinds of `placed_groups`.
enum target : std::uint8_t {
  to_replicas,
  to_plain_keys,
  to_durable_keys,
  to_plain_singleton,
  to_durable_singleton,
  to_idempotent_replicas,
  to_queue,
  to_consumer,  ///< from the call of the enqueue to the message's first handler
};

struct finding {
  std::string payload;
};
struct lookup {
  static constexpr std::string_view name = "test.lookup";
  static constexpr bool idempotent = true;
  int takes_ms = 0;
  std::string payload{};
  std::size_t reply_bytes = 0;
  using reply = finding;
};
struct chore {
  static constexpr std::string_view name = "test.chore";
  std::size_t call = 0;  ///< its position in `calls`
  int takes_ms = 0;
  std::string id{};
  static constexpr auto key = &chore::id;
  using reply = done;
};

struct call {
  target to;
  std::size_t from;
  millis began, ended = millis::max();
  std::optional<errc> failure{};
  int runs = 0;  ///< only for `to_consumer`
  std::string key{};
  int count = 0;  ///< in the receipt
  bool is_finished = false;  ///< a consumer's handler has returned
};

struct load {
  std::uint64_t seed = 1;
  std::size_t nodes = 4;  ///< node 0 only calls
  std::vector<target> targets{to_replicas, to_durable_keys, to_durable_singleton,
                              to_idempotent_replicas, to_queue};
  millis interval{20};  ///< between a node's calls to one target
  std::uint64_t keys = 24;
  int takes_ms = 0;  ///< for which each handler awaits
  millis settling{0};  ///< between the start of the nodes and the first call
  millis store_latency{2};  ///< at most, in each direction
  std::function<void(testing::simulation_options&)> adjust{};
};

class busy_cluster {
 public:
  explicit busy_cluster(load given)
      : settings(std::move(given)),
        groups{{.seed = settings.seed,
                .nodes = settings.nodes,
                .add = [this](testing::simulated_node& n, children& top) { build(n, top); },
                .adjust = [this](testing::simulation_options& o) { adjust(o); },
                .store = {.max_latency = settings.store_latency,
                          .batching = testing::store_batching{.max_in_flight = 1}}}} {
    groups.start();
    run.advance(settings.settling);
    is_on = true;
    run.advance(500ms);
  }
  busy_cluster(const busy_cluster&) = delete;
  busy_cluster& operator=(const busy_cluster&) = delete;
  ~busy_cluster() = default;

  /// Ends the load, and waits for what is in flight.
  void finish() {
    is_on = false;
    run.mend();
    const auto has_ended = [](const call& each) { return each.ended != millis::max(); };
    for (int i = 0; i < 300 && !std::ranges::all_of(calls, has_ended); ++i) run.advance(100ms);
  }
  /// Of the calls that the nodes other than `except` have made.
  millis longest_wait(target to, std::optional<std::size_t> except = {}) const {
    millis longest{0};
    for (const call& each : calls)
      if (each.to == to && each.from != except)
        longest = std::max(longest, std::min(each.ended, groups.now()) - each.began);
    return longest;
  }
  std::size_t failures(target to, std::optional<std::size_t> except = {}) const {
    return static_cast<std::size_t>(std::ranges::count_if(calls, [&](const call& each) {
      return each.to == to && each.from != except && each.failure;
    }));
  }
  /// Of the calls that the nodes other than `except` have made, those that took over 100 ms.
  double share_of_slow(target to, std::size_t except) const {
    double all = 0, slow = 0;
    for (const call& each : calls) {
      if (each.to != to || each.from == except) continue;
      ++all;
      if (std::min(each.ended, groups.now()) - each.began > 100ms) ++slow;
    }
    return slow / all;
  }
  /// How many handlers of that kind of group have run for a message that had been handled.
  std::size_t repeats(kind of) const {
    std::set<int> seen;
    return static_cast<std::size_t>(std::ranges::count_if(groups.deeds, [&](const deed& each) {
      return each.sender != 0 &&
             groups.instances[static_cast<std::size_t>(each.instance)].of == of &&
             !seen.insert(each.number).second;
    }));
  }
  /// Whether each change was applied once, and each node's changes of a key in order.
  bool is_consistent(target to) const;
  /// The node's registry and groups take no messages, while its network thread keeps running.
  void set_stuck(std::size_t node, bool is_stuck) {
    run.run_on(node, [&](testing::simulated_node& n) {
      const auto what = is_stuck ? detail::control::suspend : detail::control::resume;
      detail::spawned(n.system(), "coppice.groups")->tell(what);
      for (const ref<job>& each : groups.refs[node]) detail_ref::get(each)->tell(what);
      detail_ref::get(lookups[node])->tell(what);
      detail_ref::get(queues[node])->tell(what);
    });
  }
  member view(std::size_t from, std::size_t of) { return run[from].cluster().members().at(of); }

  const load settings;
  bool is_on = false;
  std::optional<std::size_t> only_from;  ///< the other nodes make no calls
  std::deque<call> calls;
  std::map<std::size_t, ref<lookup>> lookups;
  std::map<std::size_t, ref<chore>> queues;
  cluster_of_groups groups;
  testing::simulation& run = groups.run;

 private:
  class caller;
  class consumer;
  void build(testing::simulated_node& node, children& top);
  void adjust(testing::simulation_options& options) {
    options.on_end = [this, end = options.on_end](testing::simulated_node& n) {
      lookups.erase(n.index());
      queues.erase(n.index());
      end(n);
    };
    if (settings.adjust) settings.adjust(options);
  }
};

class finder : public actor<interleaved<lookup>> {
 public:
  task<finding> on(lookup x) {
    if (x.takes_ms > 0) {
      auto working = pause(millis{x.takes_ms});
      co_await working;
    }
    co_return finding{std::string(x.reply_bytes, 'x')};
  }
};

class busy_cluster::consumer : public actor<interleaved<chore>> {
 public:
  explicit consumer(busy_cluster* in) : in_(*in) {}
  task<done> on(chore x) {
    call& delivered = in_.calls[x.call];
    if (delivered.runs++ == 0) delivered.ended = in_.groups.now();
    if (x.takes_ms > 0) {
      auto working = pause(millis{x.takes_ms});
      co_await working;
    }
    delivered.is_finished = true;
    co_return done{};
  }

 private:
  busy_cluster& in_;
};

class busy_cluster::caller : public actor<next_poll> {
 public:
  caller(busy_cluster* in, std::size_t node) : in_(*in), node_(node) {}
  void started() { send_every(in_.settings.interval, next_poll{}); }
  void on(const next_poll&) {
    // After a pause, the simulation fires all timers that were missed.
    if (!in_.is_on || std::exchange(called_at_, in_.groups.now()) == in_.groups.now()) return;
    if (in_.only_from.value_or(node_) != node_) return;
    for (const target to : in_.settings.targets) make_call(to);
  }

 private:
  void make_call(target to) {
    const int takes_ms = in_.settings.takes_ms;
    call& made = in_.calls.emplace_back(call{to, node_, in_.groups.now()});
    const auto note = [this, &made](const auto& reply) {
      made.ended = in_.groups.now();
      if (!reply) made.failure = reply.error().code();
    };
    if (to == to_idempotent_replicas) {
      ask(in_.lookups[node_], lookup{takes_ms}, 20s).then(note);
    } else if (to == to_queue) {
      in_.calls.push_back({to_consumer, node_, made.began});
      const std::string id = std::to_string(in_.run.any(in_.settings.keys));
      ask(in_.queues[node_], chore{in_.calls.size() - 1, takes_ms, id}, 20s).then(note);
    } else {
      if (!is_singleton(static_cast<kind>(to)))
        made.key = "k" + std::to_string(in_.run.any(in_.settings.keys));
      const job what{made.key.empty() ? "x" : made.key, static_cast<int>(node_) + 1,
                     static_cast<int>(in_.calls.size()), takes_ms};
      ask(in_.groups.refs[node_][to], what, 20s).then([note, &made](const result<receipt>& reply) {
        note(reply);
        if (reply) made.count = reply->count;
      });
    }
  }

  busy_cluster& in_;
  const std::size_t node_;
  millis called_at_{0};
};

inline void busy_cluster::build(testing::simulated_node& node, children& top) {
  const std::size_t i = node.index();
  lookups[i] = top.replicas<finder>({.id = "finders", .role = "host"});
  const ref<chore> work = top.add<consumer>("consumer", this);
  queues[i] = top.queue(queue_options{.id = "chores", .role = "host"}, work);
  top.add<caller>("caller", this, i);
}

inline bool busy_cluster::is_consistent(target to) const {
  std::set<std::pair<std::string, int>> counts;
  std::map<std::pair<std::string, std::size_t>, int> last_of_sender;
  std::map<std::string, int> sent;
  for (const call& each : calls) {
    if (each.to != to) continue;
    ++sent[each.key];
    if (each.count == 0) continue;
    if (!counts.emplace(each.key, each.count).second ||
        each.count < std::exchange(last_of_sender[{each.key, each.from}], each.count))
      return false;
  }
  for (const deed& each : groups.deeds) {  // the requests of `host_of`
    const instance& by = groups.instances[static_cast<std::size_t>(each.instance)];
    if (each.sender == 0 && by.of == static_cast<kind>(to)) ++sent[by.key];
  }
  return std::ranges::all_of(counts, [&](const auto& x) { return x.second <= sent[x.first]; });
}

}  // namespace steady_callers
