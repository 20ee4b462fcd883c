// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

namespace coppice::detail {

/// The event with an idempotency key whose handler, or one of its continuations, is running. The
/// events that it sends with the same key are deferred; see docs/internals/idempotency.md.
struct keyed_request {
  std::uint64_t key = 0;  ///< a hash; 0: there is no such event
  std::int64_t requested_at = 0;  ///< see `deferral_tag`
  std::uint64_t id = 0;  ///< tells it from the key's other events; 0: it is the caller's request
  std::uint64_t content = 0;  ///< a hash; 0: it differs from the caller's request
  bool is_own_request = false;  ///< see `deferral_tag`
};

}  // namespace coppice::detail
