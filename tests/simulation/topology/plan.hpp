// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/spec.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <sstream>
#include <string>
#include <vector>

/// The description of one run: its topology, options, workload and fault schedule.
namespace topology {

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

enum class part : std::uint8_t {
  plain,
  replicas,
  singleton,
  durable_singleton,
  keyed,
  durable_keyed,
  guard,
  queue,
  topic
};
inline const char* name_of(part kind) {
  constexpr const char* names[] = {"plain", "replicas",      "singleton", "durable_singleton",
                                   "keyed", "durable_keyed", "guard",     "queue",
                                   "topic"};
  return names[static_cast<int>(kind)];
}

/// How a relay passes a message on. All but `ask` need a durable relay, and end with `deliver`.
enum class hand_off : std::uint8_t {
  ask,
  deliver,
  own_group,  ///< it first delivers to an actor of its own group
  reminder,  ///< it first sets a reminder
};
inline const char* name_of(hand_off how) {
  constexpr const char* names[] = {"ask", "deliver", "own_group", "reminder"};
  return names[static_cast<int>(how)];
}

/// One link of the chain. The last stage is the consumer; earlier stages with a handler are relays.
struct stage {
  part kind = part::plain;
  std::string id{};
  group_spec group{};  ///< used by stages with a handler
  guard_spec guard{};
  queue_spec queue{};  ///< of a topic: the subscription that leads to the next stage
  hand_off forwards = hand_off::ask;
  std::size_t broker_partitions = 0;  ///< of a queue; 0: it is kept in the store

  bool has_queue() const { return kind == part::queue || kind == part::topic; }
  bool has_handler() const { return kind != part::guard && !has_queue(); }
  bool delivers() const { return forwards != hand_off::ask; }
  bool is_group() const { return kind != part::guard && kind != part::plain; }
  bool is_keyed() const { return kind == part::keyed || kind == part::durable_keyed; }
  bool is_durable() const { return kind == part::durable_keyed || kind == part::durable_singleton; }
};

/// The kinds up to `rolling_restart` are graceful.
enum class fault_kind : std::uint8_t {
  drain,
  clock_step,
  restart,
  rolling_restart,
  kill,
  kill_all,
  power_off,
  pause,
  store_outage,
  store_partition,
  partition,
  one_way_partition,
  link_reset,
  broker_outage,
  session_loss,  ///< the broker expels all consumers, which notice that late
  lost_commits  ///< the broker drops offset commits, and then expels all consumers
};
inline const char* name_of(fault_kind kind) {
  constexpr const char* names[] = {
      "drain",        "clock_step",      "restart",      "rolling_restart",
      "kill",         "kill_all",        "power_off",    "pause",
      "store_outage", "store_partition", "partition",    "one_way_partition",
      "link_reset",   "broker_outage",   "session_loss", "lost_commits"};
  return names[static_cast<int>(kind)];
}

struct fault {
  fault_kind kind = fault_kind::kill;
  std::size_t node = 0;
  milliseconds delay{0};  ///< since the previous fault was injected
  milliseconds duration{0};
};

/// What the handlers do with some of the messages, besides applying them.
struct handler_plan {
  milliseconds work{0};  ///< how long the consumer takes for every message
  bool fails = false, defers = false, throws = false;
  bool overruns = false;  ///< succeeds only after the attempt timeout
  bool erases = false, saves = false;  ///< durable handlers call `erase()`, `save_so_far()`
  bool has_poison = false;  ///< the consumer fails `poison_message` until the rest has drained
};
inline constexpr std::size_t poison_message = 4;

/// A further subscription of the chain's topic. Its consumer is a durable singleton.
struct subscription_plan {
  queue_spec queue{};
  std::size_t first_node = 0;  ///< the nodes before this one do not declare it
  milliseconds work{0};
  bool is_stuck = false;  ///< its consumer fails every message until the rest has drained
};

inline std::string node_name(std::size_t node) { return "node" + std::to_string(node); }

struct plan {
  std::uint64_t seed = 0;
  std::size_t nodes = 1;
  std::size_t keys = 0;  ///< 0: messages have no key
  bool small_limits = false;
  bool fast_detection = true;  ///< the `loopback` liveness profile instead of the default one
  milliseconds attempt_timeout = queue_spec{}.each;
  std::vector<stage> stages{};
  handler_plan handlers{};
  /// Producers send a burst at the start, and around the beginning and the end of each fault.
  std::size_t burst_size = 0;
  milliseconds burst_duration{0};
  milliseconds request_timeout{0};
  milliseconds dead_letter_age{0};  ///< how long dead letters wait before they are retried
  std::vector<fault> faults{};
  std::vector<subscription_plan> subscriptions{};
  bool repeats_requests = false;  ///< producers use idempotency keys, and repeat each request
  bool is_quiet_after_faults = false;  ///< no burst activates the senders when a fault heals
  milliseconds longest_reminder{0};
  milliseconds clock_skew{0};  ///< each process's wall clock is wrong by up to this

  bool uses(hand_off how) const {
    return std::any_of(stages.begin(), stages.end(),
                       [how](const stage& s) { return s.forwards == how; });
  }
  bool uses_outbox() const {
    return std::any_of(stages.begin(), stages.end(),
                       [](const stage& s) { return s.delivers() || s.kind == part::topic; });
  }
  bool uses_broker() const {
    return std::any_of(stages.begin(), stages.end(),
                       [](const stage& s) { return s.broker_partitions > 0; });
  }
  /// Whether `deliver` may find a backlog full, which rolls its turn back.
  bool may_refuse_deliveries() const {
    return uses_outbox() && std::any_of(stages.begin(), stages.end(), [](const stage& s) {
             return s.queue.most < queue_spec{}.most || s.group.inbox.most < inbox_spec{}.most;
           });
  }
  bool has_abrupt_faults() const {
    return std::any_of(faults.begin(), faults.end(),
                       [](const fault& f) { return f.kind > fault_kind::rolling_restart; });
  }
};

inline void describe_limits(std::ostream& out, const stage& s) {
  if (s.has_queue())
    out << "(in_hand " << s.queue.in_hand << ", tries " << s.queue.retry.tries << ", most "
        << s.queue.most << ')';
  else if (s.kind == part::guard)
    out << "(in_hand " << s.guard.in_hand << ", each " << s.guard.each.count() << " ms)";
  else if (s.is_keyed())
    out << "(capacity " << s.group.child.capacity << ", most " << s.group.most << ", idle "
        << s.group.idle.count() << " ms)";
  else out << "(capacity " << s.group.child.capacity << ", in_hand " << s.group.in_hand << ')';
}

inline void describe_outbox(std::ostream& out, const plan& p) {
  for (const stage& s : p.stages)
    if (p.small_limits && p.uses_outbox() && (s.is_durable() || s.kind == part::topic))
      out << "\ninbox of " << s.id << ": in_hand " << s.group.inbox.in_hand << ", tries "
          << s.group.inbox.retry.tries << ", most " << s.group.inbox.most;
  for (const subscription_plan& s : p.subscriptions)
    out << "\nsubscription " << s.queue.id << ": from " << node_name(s.first_node) << " on, takes "
        << s.work.count() << " ms, most " << s.queue.most << (s.is_stuck ? ", stuck" : "");
  if (p.uses(hand_off::reminder))
    out << "\nreminders: up to " << p.longest_reminder.count() << " ms";
  if (p.repeats_requests) out << "\nproducers: repeat with idempotency keys";
  if (p.clock_skew > 0ms) out << "\nclocks: wrong by up to " << p.clock_skew.count() << " ms";
}

inline std::string describe(const plan& p) {
  std::ostringstream out;
  out << "seed " << p.seed << ": " << p.nodes << " node(s), " << p.keys << " key(s), "
      << (p.small_limits ? "small limits, " : "default options, ")
      << (p.fast_detection ? "loopback" : "default") << " liveness, bursts of " << p.burst_size
      << " in " << p.burst_duration.count() << " ms\ntopology: producer";
  for (const stage& s : p.stages) {
    out << " -> " << s.id;
    if (p.small_limits) describe_limits(out, s);
    if (s.broker_partitions > 0) out << " [broker, " << s.broker_partitions << " partitions]";
    if (s.delivers()) out << " [" << name_of(s.forwards) << ']';
  }
  describe_outbox(out, p);
  const handler_plan& h = p.handlers;
  out << "\nhandlers: take " << h.work.count() << " ms of " << p.attempt_timeout.count()
      << (h.fails ? ", fail" : "") << (h.defers ? ", not_now" : "") << (h.throws ? ", throw" : "")
      << (h.overruns ? ", overrun" : "") << (h.erases ? ", erase" : "")
      << (h.saves ? ", save_so_far" : "") << (h.has_poison ? ", poison" : "")
      << "\nfaults:" << (p.faults.empty() ? " none\n" : "\n");
  for (const fault& f : p.faults)
    out << "  +" << f.delay.count() << " ms: " << name_of(f.kind) << ' ' << node_name(f.node)
        << " for " << f.duration.count() << " ms\n";
  return out.str();
}

}  // namespace topology
