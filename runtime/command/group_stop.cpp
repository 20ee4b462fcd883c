// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/group_stop.hpp>

namespace coppice::command {

std::vector<pid_t> group_stop::next(const process_parents& members, pid_t leader, pid_t node,
                                    const std::set<pid_t>& spared) {
  std::erase_if(signalled_, [&](pid_t id) { return id != leader && !members.contains(id); });
  std::vector<pid_t> due;
  const auto prepend = [&](pid_t id) {
    const bool is_new = signalled_.insert(id).second;
    if (is_new) due.insert(due.begin(), id);
    return is_new;
  };
  // Wrappers precede the node, so that none of them starts it again.
  for (pid_t id = node; members.contains(id) && prepend(id);) id = members.at(id);
  if (leader != 0) prepend(leader);
  if (leader == 0 && node == 0)
    for (const auto& [id, parent] : members)
      if (!members.contains(parent) && !spared.contains(id)) prepend(id);
  return due;
}

}  // namespace coppice::command
