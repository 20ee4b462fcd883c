// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>

namespace coppice::detail {

/// An idempotency key that travels beside a request's event. Groups, guards, proxies and `delegate`
/// pass it on, and only durable actors use it. See docs/internals/idempotency.md.
struct request_key {
  std::string text;
  bool is_derived = false;  ///< by the runtime; otherwise an HTTP client has chosen it
  /// Shortens the receiver's `idempotency_ttl`, in milliseconds, so that a derived key does not
  /// outlive the key that it comes from. 0: it does not.
  std::int64_t ttl = 0;
};

}  // namespace coppice::detail
