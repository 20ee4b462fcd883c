// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>
#include <vector>

namespace coppice::detail {

/// The reply to a request with an idempotency key. Stored: fields are appended.
struct reply_entry {
  std::string name{};  ///< the escaped key, which ends with a slash
  std::int64_t expiry = 0;  ///< in milliseconds since 1970
  std::string value{};  ///< an `idempotency_record`
};

/// The replies that an actor's record holds; see `reply_table`. Stored: fields are appended.
struct recent_replies {
  /// Identifies the row `x/` that leads the sweeper to the record. 0: there is none, and the record
  /// stores nothing of this struct.
  std::int64_t listed_at = 0;
  std::int64_t expiry = 0;  ///< the latest of the replies, or of the last ones if there are none
  std::vector<reply_entry> all{};  ///< oldest first
};

}  // namespace coppice::detail
