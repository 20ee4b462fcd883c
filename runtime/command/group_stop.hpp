// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <sys/types.h>

#include <map>
#include <set>
#include <vector>

namespace coppice::command {

/// The parent of each process.
using process_parents = std::map<pid_t, pid_t>;

/// Decides which members of a node's process group get SIGTERM. Pure.
///
/// The node and its wrappers go first. Other processes, such as the node's helpers or a `tee` of
/// its output, must keep working while it stops. They follow when it has exited, parents before
/// their children. That order also reaches a node that was not recognised.
class group_stop {
 public:
  /// Returns the members to signal now, in order, and each only once. `leader` is the process that
  /// `up` started; it and `node` are 0 unless they are running. `spared` helpers wait.
  std::vector<pid_t> next(const process_parents& members, pid_t leader, pid_t node,
                          const std::set<pid_t>& spared = {});

 private:
  std::set<pid_t> signalled_;
};

}  // namespace coppice::command
