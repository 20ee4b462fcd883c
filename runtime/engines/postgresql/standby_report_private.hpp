// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/postgresql/dial_private.hpp>
#include <coppice/runtime/engines/postgresql/values_private.hpp>

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::store::pg {

/// How far the primary and its synchronous standbys have flushed the write-ahead log.
///
/// A successful COMMIT does not prove that a standby has it. The server skips or ends the wait
/// without a warning whenever its checkpointer sees an empty `synchronous_standby_names`, and that
/// process reloads the setting at another time than a backend. Only these positions are proof.
struct standby_report {
  std::uint64_t server_start = 0;
  std::uint64_t on_primary = 0;
  std::uint64_t on_standby = 0;  ///< the highest
};

/// Converts a result of `read_standbys`. Fails if no standby is synchronous.
inline result<standby_report> standby_report_in(const rows& found) {
  const auto refusal = [](const std::string& why) {
    return failure(
        "store.require_standby is on, as it is by default for a URL with several hosts, but " +
        why);
  };
  standby_report report;
  for (int i = 0; i < found.count(); ++i) {
    const std::string_view state = found.bytes(i, 3);
    if (state.empty())
      return refusal(
          "this role may not see how far the standbys are; run GRANT pg_read_all_stats TO <role> "
          "as an administrator");
    if (state == "sync" || state == "quorum")
      report = {found.number(i, 0), found.number(i, 1),
                std::max(report.on_standby, found.number(i, 2))};
  }
  if (report.server_start != 0) return report;
  return refusal(found.count() == 0
                     ? "the primary has no synchronous standby; start one"
                     : "the primary has no synchronous standby; a connected one is still catching "
                       "up, or synchronous_standby_names does not list it");
}

}  // namespace coppice::store::pg
