// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "environment.hpp"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <sstream>
#include <string>
#include <vector>

/// The description of one run: its topology, options, workload and fault schedule.
namespace topology {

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
  group_options group{};  ///< used by stages with a handler
  guard_options guard{};
  queue_options queue{};  ///< of a topic: the subscription that leads to the next stage
  hand_off forwards = hand_off::ask;
  std::size_t broker_partitions = 0;  ///< of a queue; 0: it is kept in the store

  bool has_queue() const { return kind == part::queue || kind == part::topic; }
  bool has_handler() const { return kind != part::guard && !has_queue(); }
  bool delivers() const { return forwards != hand_off::ask; }
  bool is_group() const { return kind != part::guard && kind != part::plain; }
  bool is_keyed() const { return kind == part::keyed || kind == part::durable_keyed; }
  bool is_durable() const { return kind == part::durable_keyed || kind == part::durable_singleton; }
};

/// What the handlers do with some of the messages, besides applying them.
struct handler_plan {
  milliseconds work{0};  ///< how long the consumer takes for every message
  bool fails = false, defers = false, throws = false;
  bool overruns = false;  ///< succeeds only after the attempt timeout
  bool erases = false, saves = false;  ///< durable handlers call `erase()`, `commit(*this)`
  bool has_poison = false;  ///< the consumer fails `poison_message` until the rest has drained
  bool segfaults = false;  ///< that message crashes the consumer's process instead
};
inline constexpr std::size_t poison_message = 4;

/// A further subscription of the chain's topic. Its consumer is a durable singleton.
struct subscription_plan {
  queue_options queue{};
  std::size_t first_node = 0;  ///< the nodes before this one do not declare it
  milliseconds work{0};
  bool is_stuck = false;  ///< its consumer fails every message until the rest has drained
};

struct plan : environment {
  std::size_t keys = 0;  ///< 0: messages have no key
  bool small_limits = false;
  std::uint64_t option_rarity = 0;  ///< see `vary`
  milliseconds attempt_timeout =
      queue_options{}.attempt_timeout;  ///< unless the stage's option is varied
  std::vector<stage> stages{};
  handler_plan handlers{};
  std::size_t burst_size = 0;
  milliseconds request_timeout{0};
  milliseconds dead_letter_age{0};  ///< how long dead letters wait before they are retried
  std::vector<subscription_plan> subscriptions{};
  bool repeats_requests = false;  ///< producers use idempotency keys, and repeat each request
  /// How the first stage passes some requests with an idempotency key to itself; `ask`: it does
  /// not.
  hand_off defers_requests = hand_off::ask;
  bool changes_deferred_events = false;
  milliseconds longest_reminder{0};

  bool is_deferred(std::size_t message) const {
    return defers_requests != hand_off::ask && message % 4 >= 2;
  }
  bool uses_reminders() const {
    return uses(hand_off::reminder) || defers_requests == hand_off::reminder;
  }
  bool uses(hand_off how) const {
    return std::any_of(stages.begin(), stages.end(),
                       [how](const stage& s) { return s.forwards == how; });
  }
  bool uses_rows() const { return seed % 8 < 2; }
  bool uses_outbox() const {
    return defers_requests != hand_off::ask ||
           std::any_of(stages.begin(), stages.end(),
                       [](const stage& s) { return s.delivers() || s.kind == part::topic; });
  }
  bool uses_broker() const {
    return std::any_of(stages.begin(), stages.end(),
                       [](const stage& s) { return s.broker_partitions > 0; });
  }
  /// Whether `deliver` may find a backlog full, which rolls its turn back.
  bool may_refuse_deliveries() const {
    return uses_outbox() && std::any_of(stages.begin(), stages.end(), [](const stage& s) {
             return s.queue.capacity < queue_options{}.capacity ||
                    s.group.inbox.capacity < inbox_options{}.capacity;
           });
  }
  /// A handler that takes this long may time out, or be killed by a graceful shutdown.
  milliseconds shortest_timeout() const {
    milliseconds shortest = attempt_timeout;
    for (const stage& s : stages) {
      shortest = std::min({shortest, s.queue.attempt_timeout, s.group.inbox.attempt_timeout});
      if (s.guard.attempt_timeout > 0ms) shortest = std::min(shortest, s.guard.attempt_timeout);
      if (s.group.child.shutdown != infinity)
        shortest = std::min(shortest, s.group.child.shutdown.deadline());
    }
    return shortest;
  }
  /// The attempt timeout of the queue whose consumer is this stage. Empty: there is no such queue.
  std::optional<milliseconds> queue_timeout_of(std::size_t at) const {
    while (at > 0 && !stages[--at].has_handler())
      if (stages[at].has_queue()) return stages[at].queue.attempt_timeout;
    return std::nullopt;
  }
};

inline void describe_options(std::ostream& out, const stage& s) {
  if (s.kind == part::guard) return describe_options(out, s.id, s.guard);
  if (s.kind != part::queue) describe_options(out, s.id, s.group);
  if (s.has_queue()) describe_options(out, s.queue.id, s.queue);
}

inline void describe_outbox(std::ostream& out, const plan& p) {
  for (const subscription_plan& s : p.subscriptions)
    out << "\nsubscription " << s.queue.id << ": from " << node_name(s.first_node) << " on, takes "
        << s.work.count() << " ms, capacity " << s.queue.capacity << (s.is_stuck ? ", stuck" : "");
  if (p.uses_reminders()) out << "\nreminders: up to " << p.longest_reminder.count() << " ms";
  if (p.repeats_requests) out << "\nproducers: repeat with idempotency keys";
  if (p.defers_requests != hand_off::ask) out << ", deferred by " << name_of(p.defers_requests);
  if (p.changes_deferred_events) out << " with changes";
}

inline std::string describe(const plan& p) {
  std::ostringstream out;
  out << "seed " << p.seed << ": " << p.keys << " key(s), bursts of " << p.burst_size << " in "
      << p.burst_duration.count() << " ms\ntopology: producer";
  for (const stage& s : p.stages) {
    out << " -> " << s.id;
    if (s.broker_partitions > 0) out << " [broker, " << s.broker_partitions << " partitions]";
    if (s.delivers()) out << " [" << name_of(s.forwards) << ']';
  }
  for (const stage& s : p.stages) describe_options(out, s);
  describe_outbox(out, p);
  const handler_plan& h = p.handlers;
  out << "\nhandlers: take " << h.work.count() << " ms" << (h.fails ? ", fail" : "")
      << (h.defers ? ", retry_later" : "") << (h.throws ? ", throw" : "")
      << (h.overruns ? ", overrun" : "") << (h.erases ? ", erase" : "")
      << (h.saves ? ", commit" : "") << (h.has_poison ? ", poison" : "")
      << (h.segfaults ? ", segfault" : "");
  describe_environment(out, p);
  return out.str();
}

}  // namespace topology
