// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/up.hpp>
#include <coppice/runtime/command/up_state.hpp>
#include <coppice/runtime/config/config.hpp>

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

namespace coppice {
class unique_fd;
}

/// The cluster file as `coppice up` uses it: read again whenever a node is started again.
namespace coppice::command {

/// The context of an `up` in this process.
up_context current_context(const std::string& config_path, std::vector<std::string> selection);

/// Whether an `up` with this context is responsible for the node.
bool selects(const up_context& context, const node_config& node);

/// The process that an `up` with this context starts for the node. Fails if its program is missing
/// or not executable, or if its directory cannot be created.
result<up_process> checked_process(const up_context& context, const node_config& node);

/// The file that is executed for the process; empty if there is none.
std::string program_file(const up_context& context, const up_process& process);

/// Parses `text` as the content of the context's cluster file.
result<cluster_config> parse_in(const up_context& context, const std::string& text);

class up_config {
 public:
  /// `initial`: the file that `up` starts with.
  up_config(up_context context, cluster_config initial);
  ~up_config();
  up_config(const up_config&) = delete;
  up_config& operator=(const up_config&) = delete;

  struct launch {
    up_process process;
    std::string warning{};  ///< why the current file is not used
  };
  /// How to start the node now. If the file is unusable, a start that an operator `requested`
  /// fails, whereas a crashed node gets a copy of the file that it last started with.
  result<launch> prepare(const std::string& node, bool requested);

  /// Keeps the binary that has just been started, even if its file is replaced or deleted.
  void keep_build(const up_process& process);
  /// See `pid_file::pin_build`. False: there is no such build.
  bool pin_build(const std::string& node, bool reverts);
  bool can_revert(const std::string& node) const;

  /// The file of the node's last start.
  const std::string& text_of(const std::string& node) const;
  const up_context& context() const noexcept { return context_; }

 private:
  struct kept_build {
    std::shared_ptr<const unique_fd> binary{};  ///< null: there is none
    std::string config_text{};
    /// The cluster file and the store file, with the symbolic links of that start resolved.
    std::string config_path{}, store_file{};
  };
  struct node_builds {
    kept_build current{}, previous{};
    bool is_pinned = false;
  };

  bool has_store_moved(const kept_build& kept) const;
  /// `why` completes the warning.
  result<launch> from_kept_build(const up_context& context, const std::string& node,
                                 const std::string& why);
  result<std::string> copy_previous_file(const up_context& context, const std::string& node);
  result<up_process> from_current_file(const std::string& node, bool requested);
  result<up_process> from_previous_file(const std::string& node);
  result<up_process> with_previous_command(const std::string& node) const;

  const up_context context_;
  const cluster_config initial_;
  const std::string initial_text_;
  std::map<std::string, std::string> texts_;  ///< of nodes that were started again
  std::map<std::string, node_builds> builds_;
  std::set<std::string> copies_;  ///< files to delete on exit
};

}  // namespace coppice::command
