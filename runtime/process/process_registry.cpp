// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/process_registry_private.hpp>

#include <coppice/runtime/process/spawn_private.hpp>
#include <coppice/runtime/process/testing.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

namespace coppice::detail {

process_registry& process_registry::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.processes);
}

process_usage process_registry::usage_of(const cell& owner) {
  process_registry& all = of(owner.home());
  std::unique_lock lock{all.mutex_};
  const auto found = all.pids_.find(&owner);
  const int pid = found == all.pids_.end() ? 0 : found->second;
  lock.unlock();
  return {static_cast<std::uint32_t>(pid), memory_of(pid, "VmRSS:")};
}

reactor& process_registry::io(core& home) {
  const std::lock_guard lock{mutex_};
  return reactor_ ? *reactor_ : reactor_.emplace(home);
}

void process_registry::add(cell& owner, int pid) {
  const std::lock_guard lock{mutex_};
  pids_[&owner] = pid;
}

void process_registry::remove(cell& owner) {
  const std::lock_guard lock{mutex_};
  pids_.erase(&owner);
}

cell_ptr process_registry::find(const cell& owner, std::string_view id) {
  const std::lock_guard lock{mutex_};
  for (const auto& [x, pid] : pids_)
    if (x == &owner || (x->parent() == &owner && x->id() == id)) return cell_ptr{x};
  return {};
}

}  // namespace coppice::detail

bool coppice::testing::crash_process(const ref<>& owner, std::uint32_t replica) {
  const detail::cell* const at = detail_ref::get(owner);
  if (!at) return false;
  const auto found = detail::process_registry::of(at->home()).find(*at, std::to_string(replica));
  if (found)
    found->kill(
        exit_reason{exit_reason::kind::crashed, make_cause("a test has crashed the process")});
  return static_cast<bool>(found);
}
