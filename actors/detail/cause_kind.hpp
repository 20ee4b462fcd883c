// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/failure_kind.hpp>

#include <cstdint>
#include <string>
#include <utility>

/// Marks the causes that the runtime has to recognise again. A kind survives handlers that return
/// or throw the error, other nodes and stored replies. A text cannot serve that purpose, because a
/// handler's error may quote any text. See "Kinds of causes" in docs/internals/failures.md.
namespace coppice::detail {

/// Values of `cause::kind` below those of `lasting_limit`. They are stored and sent to other nodes.
enum class cause_kind : std::uint8_t {
  none = 0,
  unhandled_error = 128,  ///< the start of a range; see `kind_of_unhandled`
  evicted = 243,  ///< from a mailbox that drops its oldest messages
  other_delivery_crashed = 244,  ///< and has interrupted the handler of this one
  changed_repeat = 245,  ///< see `is_changed_repeat`
  long_chain = 246,  ///< of asks; the cause of a `lasting_limit::service`
  unreadable_event = 247,  ///< the receiver's build cannot decode it
  reused_key = 248,  ///< an invalid request, whose idempotency key was used for other content
  early_reminder = 249,
  erased_caller = 250,  ///< of an activity
  replaced_process = 251,
  low_memory = 252
};

/// The kind of a crash by a `bad_result` with this code.
constexpr cause_kind kind_of_unhandled(errc code) noexcept {
  return static_cast<cause_kind>(static_cast<int>(cause_kind::unhandled_error) +
                                 static_cast<int>(code));
}
static_assert(kind_of_unhandled(last_errc) < cause_kind::evicted);

inline cause_ptr cause_of_kind(cause_kind kind, std::string what, std::string where = {},
                               std::uint32_t incarnation = 0, cause_ptr because = nullptr) {
  return cause_of_kind(static_cast<std::uint8_t>(kind), std::move(what), std::move(where),
                       incarnation, std::move(because));
}

/// The first cause in the chain that has this kind; null if there is none.
inline const cause* find_cause(cause_kind kind, const cause_ptr& chain) noexcept {
  const cause* at = chain.get();
  while (at && at->kind != static_cast<std::uint8_t>(kind)) at = at->because.get();
  return at;
}

}  // namespace coppice::detail
