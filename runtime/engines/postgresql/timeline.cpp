// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/timeline_private.hpp>

#include <cstdint>
#include <string>

namespace coppice::store::pg {

namespace {

result<std::uint64_t> timeline_of(connection& server) {
  const auto found = server.transact({{read_timeline}});
  if (!found) return found.error();
  if (found->front().count() == 0)
    return server.close(failure("the server is a read-only standby, and not the primary"));
  return found->front().number(0, 0);
}

}  // namespace

result<void> check_timeline(connection& server, server_options& to) {
  const auto warn = [&to](const std::string& text) {
    if (to.warn) to.warn("PostgreSQL: " + text);
  };
  const auto timeline = timeline_of(server);
  if (!timeline) {
    if (to.timeline != 0 || !server.is_open()) return timeline.error();
    // Some compatible servers have no write-ahead log functions.
    if (to.id.empty())
      warn("the server does not report its timeline, so a former primary cannot be refused: " +
           timeline.error().why()->what);
    return {};
  }
  if (*timeline < to.timeline) {
    const std::string problem = "the primary is on timeline " + std::to_string(*timeline) +
                                ", but this node has used timeline " + std::to_string(to.timeline);
    const auto accepted = server.transact({{find_timeline_acceptance, {to.cluster}}});
    if (!accepted) return accepted.error();
    if (accepted->front().count() == 0)
      return server.close(failure(
          problem +
          ", so it may lack acknowledged commits and is refused. Make the newer server the primary "
          "again, or accept the loss: see 'A former primary' in docs/operating/postgresql.md"));
    warn(problem + "; an operator has accepted that");
  }
  to.timeline = *timeline;
  return {};
}

}  // namespace coppice::store::pg
