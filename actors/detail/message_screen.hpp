// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/running_message.hpp>

#include <cstdint>
#include <optional>
#include <string>

namespace coppice::detail {

/// What actors, groups and queues need to know about crashed processes. The node implements it; see
/// docs/concepts/crashes.md. Thread-safe.
class message_screen {
 public:
  virtual ~message_screen() = default;

  /// Why `receiver` must not handle the message. A final refusal is `declined`. May hash `x`.
  virtual std::optional<error> refusal_of(const cell& receiver, running_message& x) = 0;
  /// Why the actor must not start. `begins`: it starts now unless it is refused.
  virtual std::optional<error> refusal_of_start(const cell& actor, bool begins) = 0;

  virtual std::uint32_t process_id() const noexcept = 0;
  /// Whether the quarantine has a suspect for the death of the process with this id.
  virtual bool explains_death(std::uint32_t process) = 0;
  /// The same for any process that has died in the last seconds.
  virtual bool explains_recent_death() = 0;
  /// A clause about the handlers that were stalled in a recently killed process, or nothing.
  virtual std::string recent_stalls() = 0;
};

/// Asks the node's screen, unless the receiver does that later.
std::optional<error> refusal_on_arrival(const cell& receiver, running_message& x);

/// Fails a request with a screen's refusal. A one-way message becomes a dead letter.
void refuse_screened(const cell& receiver, node* x, const error& why) noexcept;

}  // namespace coppice::detail
