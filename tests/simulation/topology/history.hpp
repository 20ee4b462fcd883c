// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

/// What producers and handlers observed during a run. It lives outside the nodes and survives them.
namespace topology {

/// The reply to a request with an idempotency key.
struct executed {
  std::size_t execution = 0;
};

/// A producer's request. Its index in `history::requests` is the message id.
struct request_record {
  std::string key{};
  std::string producer{};  ///< node and incarnation
  bool acknowledged = false;
  std::size_t sent_before_ack = 0;  ///< messages from this id on were sent after the ack
  std::optional<coppice::error> failure{};
  /// With an idempotency key, the replies to all attempts.
  std::vector<coppice::result<executed>> replies{};
};

/// One call of a handler.
struct execution {
  std::size_t stage = 0, message = 0;
  std::size_t forward = 0;  ///< see `payload::forward`
  std::size_t delivery = 0;  ///< see `payload::delivery`
  bool applied = false;  ///< it took effect; in a durable actor, it is known to be committed
  /// It called `erase()`, which leaves nothing in the state. Only a receipt proves the commit, and
  /// a fault can lose the receipt.
  bool erased = false;
};

/// One call of `deliver`. It counts if its execution is committed.
struct delivery_record {
  std::size_t execution = 0, message = 0;
  std::size_t stage = 0;  ///< that receives it
  std::string pair{};  ///< deliveries with the same sender and receiver keep their order; or empty
};

/// A message as the consumer of a further subscription has applied it.
struct received_message {
  std::size_t message = 0, forward = 0;
};

struct dead_letter_record {
  std::string queue{};
  std::size_t allowed_attempts = 0, message = 0;
  coppice::detail::queue_letter letter{};
};

enum class violation_kind : std::uint8_t {
  lost,  ///< an acknowledged message was never applied
  duplicate,
  reordered,
  executed_but_refused,  ///< `not_executed()` was true of a request that was applied
  needless_dead_letter,
  needless_execution,  ///< a handler ran again although nothing had failed
  uncommitted_delivery,  ///< a message from a turn that was rolled back has arrived
  early_reminder,
  stale_reminder,  ///< it had been cancelled or replaced, or had fired before
  different_reply,  ///< a repeat with an idempotency key did not get the first reply
  stranded_row,  ///< after healing, an outbox row or a due reminder stays in the store
  needless_refusal,  ///< a sender gets `limit` although the backlog is gone
  unreachable,  ///< after healing, a node cannot reach a key or a partition
  backlog,  ///< after healing, a queue does not drain
  in_flight,  ///< after healing, a request never ends
  wrong_trace,
  needless_death,  ///< one message has crashed more than two processes
  wrong_rows,  ///< a journal, table or index differs from the state
};
inline const char* name_of(violation_kind kind) {
  constexpr const char* names[] = {"lost",
                                   "duplicate",
                                   "reordered",
                                   "executed_but_refused",
                                   "needless_dead_letter",
                                   "needless_execution",
                                   "uncommitted_delivery",
                                   "early_reminder",
                                   "stale_reminder",
                                   "different_reply",
                                   "stranded_row",
                                   "needless_refusal",
                                   "unreachable",
                                   "backlog",
                                   "in_flight",
                                   "wrong_trace",
                                   "needless_death",
                                   "wrong_rows"};
  return names[static_cast<int>(kind)];
}

struct violation {
  violation_kind kind;
  std::string text;
};
using violations = std::vector<violation>;

struct history {
  std::vector<request_record> requests;
  std::vector<execution> executions;  ///< in the order in which they began
  std::vector<delivery_record> deliveries;
  std::vector<dead_letter_record> dead_letters;
  std::set<std::size_t> late_letters;  ///< messages that were dead letters until a late success
  std::map<std::string, std::vector<received_message>> received;  ///< by subscription
  std::map<std::string, std::set<std::string>> deaths;  ///< the processes, by payload
  violations seen_by_actors;
  std::size_t reminder_events = 0;  ///< how many were set, and how many have fired
  bool handlers_healthy = true;  ///< none has failed or come close to a timeout

  /// Rises whenever a handler of the chain begins, or uses its outbox.
  std::size_t activity() const { return executions.size() + deliveries.size() + reminder_events; }
};

}  // namespace topology
