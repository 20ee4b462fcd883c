// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/log_level.hpp>

#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>

namespace coppice::detail {

/// The ways in which work fails. See docs/concepts/monitoring.md.
enum class failure_type : std::uint8_t {
  crash,  ///< a handler has thrown, or a child has exited abnormally
  delivery_crash,  ///< the handler of a delivery or a reminder has thrown
  start,
  error_reply,
  retry_later,  ///< as the reply to a request
  delivery,  ///< an attempt has failed, as its queue sees it
  reminder,  ///< the same for a reminder
  postponed,  ///< a delivery or a reminder was answered with `retry_later`
  refusal,
  quarantine,
  response,  ///< with a 5xx status
  frame,  ///< answered with a 5xx status
  one_way_error,  ///< returned for a timer or a one-way message
  extra_retry,  ///< for an operator or a new build
  connection  ///< the actor of an accepted TCP connection could not start, or has crashed
};

struct failure_traits {
  std::string_view name;  ///< the `kind` in metrics and JSON, which must not change
  std::string_view headline;
  log_level level;  ///< `off`: the crash report or the supervisor's report is its log record
};

/// By `failure_type`.
inline constexpr std::array<failure_traits, 15> failure_types{{
    {"crash", "an actor has crashed", log_level::off},
    {"delivery_crash", "an actor has crashed in a delivery", log_level::off},
    {"start", "an actor has failed to start", log_level::off},
    {"error_reply", "a request was answered with an error", log_level::debug},
    {"retry_later", "a request was answered with retry_later", log_level::warning},
    {"delivery", "a delivery has failed", log_level::warning},
    {"reminder", "a reminder has failed", log_level::warning},
    {"postponed", "a delivery was answered with retry_later", log_level::warning},
    {"refusal", "a request was refused", log_level::debug},
    {"quarantine", "the quarantine has refused work", log_level::warning},
    {"response", "an HTTP request was answered with a server error", log_level::info},
    {"frame", "a WebSocket frame was answered with a server error", log_level::info},
    {"one_way_error", "a timer or one-way message has ended with an error", log_level::warning},
    {"extra_retry", "an extra retry has failed", log_level::info},
    {"connection", "a TCP connection has failed", log_level::info},
}};

constexpr const failure_traits& traits_of(failure_type type) noexcept {
  return failure_types[static_cast<std::size_t>(type)];
}

}  // namespace coppice::detail
