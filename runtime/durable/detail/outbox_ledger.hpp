// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace coppice::detail {

/// What an actor's record holds about its outbox and its reminders.
struct outbox_ledger {
  struct reminder {
    std::int64_t due = 0;  ///< in milliseconds since 1970
    std::uint64_t nonce = 0;
    std::uint64_t fingerprint = 0;  ///< of its period and its event
    std::string schema{};  ///< see `reminder_hashes`; empty: an earlier release wrote it
  };

  /// The number of the last row. It is at least the wall time in microseconds, so it still rises
  /// after the record's tombstone has expired. 0: the actor has written none.
  std::uint64_t counter = 0;
  std::map<std::string, reminder, std::less<>> reminders{};  ///< by name
};

}  // namespace coppice::detail
