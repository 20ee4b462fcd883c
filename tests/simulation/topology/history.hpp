// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

/// What producers and handlers observed during a run. It lives outside the nodes and survives them.
namespace topology {

/// A producer's request. Its index in `history::requests` is the message id.
struct request_record {
  std::string key{};
  std::string producer{};  ///< node and incarnation
  bool acknowledged = false;
  std::size_t sent_before_ack = 0;  ///< messages from this id on were sent after the ack
  std::optional<coppice::error> failure{};
};

/// One call of a handler.
struct execution {
  std::size_t stage = 0, message = 0;
  std::size_t forward = 0;  ///< see `payload::forward`
  bool applied = false;  ///< it took effect; in a durable actor, it is known to be committed
  /// It called `erase()`, which leaves nothing in the state. Only a receipt proves the commit, and
  /// a fault can lose the receipt.
  bool erased = false;
};

struct dead_letter_record {
  std::size_t stage = 0, message = 0;
  coppice::detail::queue_letter letter{};
};

struct history {
  std::vector<request_record> requests;
  std::vector<execution> executions;  ///< in the order in which they began
  std::vector<dead_letter_record> dead_letters;
  bool handlers_healthy = true;  ///< none has failed or come close to a timeout
};

enum class violation_kind : std::uint8_t {
  lost,  ///< an acknowledged message was never applied
  duplicate,
  reordered,
  executed_but_refused,  ///< `not_executed()` was true of a request that was applied
  needless_dead_letter,
  needless_execution,  ///< a handler ran again although nothing had failed
  unreachable,  ///< after healing, a node cannot reach a key or a partition
  backlog,  ///< after healing, a queue does not drain
  in_flight,  ///< after healing, a request never ends
};
inline const char* name_of(violation_kind kind) {
  constexpr const char* names[] = {"lost",
                                   "duplicate",
                                   "reordered",
                                   "executed_but_refused",
                                   "needless_dead_letter",
                                   "needless_execution",
                                   "unreachable",
                                   "backlog",
                                   "in_flight"};
  return names[static_cast<int>(kind)];
}

struct violation {
  violation_kind kind;
  std::string text;
};
using violations = std::vector<violation>;

}  // namespace topology
