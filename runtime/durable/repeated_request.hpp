// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Recognising a request that an earlier run of the handler has made with other content.

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/result.hpp>

namespace coppice {

/// Whether a request has failed because an earlier run of its handler has already applied it with
/// other field values, such as an earlier time. That first request stays applied, and this one has
/// had no effect. The error's code is `invalid`, and its message shows both requests and the first
/// reply. See docs/concepts/idempotency.md.
inline bool is_changed_repeat(const error& e) noexcept {
  return e.code() == errc::invalid && e.why() &&
         e.why()->kind == static_cast<std::uint8_t>(detail::cause_kind::changed_repeat);
}

}  // namespace coppice
