// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Retries: their options, and a handler's way to ask for one.
///
/// Programs of earlier releases may use these names themselves, so the headers of those releases
/// must not include this one.

#include <coppice/actors/backoff.hpp>
#include <coppice/actors/result.hpp>

#include <string>
#include <utility>

namespace coppice {

/// The options of retries with exponential backoff: `initial_delay`, `max_delay` and
/// `max_attempts`. Each delay is twice the previous one, up to `max_delay`. Jitter then shortens
/// it by up to half. Converts to and from `backoff`.
using retry_options = detail::retry_options;

/// A handler's reply that it has done nothing and wants the request again later. A guard retries
/// the request. A queue delivers the message again, and does not count the attempt. The text
/// is logged; see docs/concepts/monitoring.md#failed-work.
///
///     return coppice::retry_later("the bank is closed");
inline error retry_later(std::string why) { return not_now(std::move(why)); }

}  // namespace coppice
