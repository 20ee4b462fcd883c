// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/command/launcher.hpp>

#include <string>
#include <vector>

/// Runs processes until all have ended or somebody interrupts: the shell around `launcher`.
namespace coppice::command {

class pid_file;
class up_config;

struct up_process {
  std::string name;
  std::string program;  ///< a path, or a name to be looked for in PATH
  std::vector<std::string> arguments{};
  std::string folder{};  ///< that it is started in, made if need be; empty: the caller's
  /// A socket that it inherits: it is started when somebody connects there, and ends behind all
  /// others. Negative: an ordinary process.
  int listening = -1;
  std::string socket{};  ///< its path, which goes with the caller
  std::string executable{};  ///< is run under the name `program`; empty: that itself
  bool is_member = false;  ///< of a store with `replicas`
  bool ends_with_nodes = false;  ///< it is stopped after the nodes, and when none is left

  bool is_node() const noexcept { return listening < 0 && !is_member; }
};

/// Prints what the processes print, each line with the process's name in front, to standard output.
/// SIGINT, SIGTERM and SIGHUP stop them, the last one unless it is ignored; a SIGINT kills them
/// once all are stopping. A terminal cannot suspend the caller. The processes die with the calling
/// thread, however it ends. Meanwhile every child of this process is waited for here, and so is
/// what the processes leave behind. Returns the exit code. `pids` may be null.
/// A process counts as running until its `process_group` is empty.
/// With `config`, later starts use the current cluster file, and nodes can be added.
int run_processes(const std::vector<up_process>& processes, const launch_options& options,
                  pid_file* pids, up_config* config = nullptr);

}  // namespace coppice::command
