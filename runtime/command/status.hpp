// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/command/cluster.hpp>
#include <coppice/runtime/http/api.hpp>

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

/// `coppice status`: one line for each node, asked of all at the same time.
namespace coppice::command {

struct node_row {
  std::string name;
  std::string trouble{};  ///< why there is no answer; then the rest is empty
  bool ready = false;
  std::vector<std::string> reasons{};  ///< why not
  std::string incarnation{};
  std::chrono::milliseconds up{0};
  std::uint64_t actors = 0;
  std::uint64_t restarts = 0;
  std::uint64_t dead_letters = 0;
  std::vector<std::pair<std::string, std::string>> opinions{};  ///< of others: name, opinion
  std::vector<std::string> missing{};  ///< children that it is ready without
  std::vector<std::string> lives{};  ///< the incarnations that `opinions` are about
  std::vector<std::string> degraded{};  ///< outages that leave it ready
  std::vector<std::string> warnings{};
  /// See `http::dependency_row`. Empty for a node that needs no store.
  std::string store_location{}, store_state{}, store_reason{}, store_identity{};
  std::string program{}, config_digest{};  ///< see `launch_digest`
  http::mode_report modes{};
  std::optional<std::vector<std::string>> cut_from{};  ///< none: it does not allow faults
  bool optional = false;  ///< see `node_config::is_optional`
  bool absent = false;  ///< it is optional, and no process is known to run as it
  std::string service{}, build{};  ///< see `http::node_status`
  std::vector<std::string> unreadable{}, incidents{};
  bool has_problems = false;
  std::string store_members{};  ///< a line for each
  std::vector<http::recent_failure_row> failures{};
  std::vector<http::dependency_row> shards{};  ///< by number; empty: the store has none
  bool stopping = false, held_back = false;
  std::uint64_t store_commits = 0;  ///< see `http::dependency_row::commits`
  std::string store_writer{};
  bool has_no_launcher = false;  ///< it is optional, and nothing would start it again
  std::size_t quarantined_groups = 0;  ///< so many lines of `degraded` are about the quarantine
  std::string stranded_state{};  ///< the text of that problem; empty: the node has none
  std::vector<std::string> bypassed{};  ///< the peers that it routes around
  bool is_foreign = false;  ///< another cluster answers at its address, as `trouble` says
  std::uint32_t protocol = detail::protocol_version;

  /// Whether a rolling restart neither touches it nor waits for it.
  bool is_skipped() const noexcept { return absent || has_no_launcher; }
};

/// Whether any of these nodes has that opinion of the named one.
bool is_seen_as(const std::vector<node_row>& all, const std::string& name,
                std::string_view opinion);

/// Fails if any of these nodes speaks another protocol than this command.
result<void> check_protocols(const std::vector<node_row>& all);

/// Reads what /api/members answers. The error: it is something else.
result<node_row> read_members(std::string_view json);

/// For a terminal: as wide as need be, what is wrong below its node's line.
std::string status_table(const std::vector<node_row>& rows);

/// A line for the latest failure of each kind on any of these nodes, if it is at most `max_age`
/// old.
std::vector<std::string> latest_failures(const std::vector<node_row>& rows,
                                         std::chrono::milliseconds max_age);

/// `3 d 4 h`, `12 min`, `1.5 s`: two figures are enough for people.
std::string duration_text(std::chrono::milliseconds time);

/// What every node says at the moment.
std::vector<node_row> look_at_all(const cluster_config& config);

struct status_options {
  bool as_json = false;
  bool is_strict = false;  ///< any problem is a failure
};
/// 0: every node is ready.
int show_status(const cluster_config& config, const std::vector<std::string>& nodes,
                status_options how, const terminal& to);

}  // namespace coppice::command
