// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/command/pids.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// What `coppice up` publishes beside its pid file, so that other commands can check the outcome of
/// their requests.
namespace coppice::command {

struct process_state {
  bool kept = false;  ///< running, or waiting for its next start
  bool running = false;
  bool stopping = false;
  std::uint64_t starts = 0;  ///< including failed attempts
  std::uint64_t start_requests = 0;  ///< acknowledges `coppice start`
  std::string last_end{};  ///< how the last process ended, or why it could not be started
  std::string config_text{};  ///< the cluster file of its last start
  bool can_revert = false;  ///< `up` has kept the build that it ran before an operator started it
  /// Whether `last_end` describes an exit with code 0.
  bool is_clean_end = false;

  bool operator==(const process_state&) const = default;
};

/// By node name.
using process_states = std::map<std::string, process_state>;

/// What determines, besides the file's content, which programs `up` starts.
struct up_context {
  std::string config_path{};  ///< absolute
  std::vector<std::string> selection{};  ///< `--node`; empty: the nodes of this machine
  std::string search_path{};  ///< PATH
  std::string directory{};  ///< the working directory

  bool operator==(const up_context&) const = default;
};

struct up_state {
  process_id up{};
  up_context context{};
  process_states nodes{};
  std::optional<process_id> store{};  ///< while the store's process runs
  std::uint32_t protocol = detail::protocol_version;

  bool operator==(const up_state&) const = default;
};

std::string write_up_state(const up_state& state);
/// Returns nothing if the text is malformed.
std::optional<up_state> read_up_state(std::string_view text);

/// Why a start that was requested in state `before` has failed; empty while it may still succeed.
std::string start_failure(const process_state& before, const process_state& now);

}  // namespace coppice::command
