// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/up.hpp>
#include <coppice/runtime/command/up_state.hpp>
#include <coppice/runtime/config/config.hpp>

#include <map>
#include <set>
#include <string>
#include <vector>

/// The cluster file as `coppice up` uses it: read again whenever a node is started again.
namespace coppice::command {

/// The context of an `up` in this process.
up_context current_context(const std::string& config_path, std::vector<std::string> selection);

/// Whether an `up` with this context is responsible for the node.
bool selects(const up_context& context, const node_config& node);

/// The process that an `up` with this context starts for the node. Fails if its program is missing
/// or not executable, or if its directory cannot be created.
result<up_process> checked_process(const up_context& context, const node_config& node);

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

  /// The file of the node's last start.
  const std::string& text_of(const std::string& node) const;
  const up_context& context() const noexcept { return context_; }

 private:
  result<up_process> from_current_file(const std::string& node, bool requested);
  result<up_process> from_previous_file(const std::string& node);
  result<up_process> with_previous_command(const std::string& node) const;

  const up_context context_;
  const cluster_config initial_;
  const std::string initial_text_;
  std::map<std::string, std::string> texts_;  ///< of nodes that were started again
  std::set<std::string> copies_;  ///< files to delete on exit
};

}  // namespace coppice::command
