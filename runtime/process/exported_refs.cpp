// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/exported_refs_private.hpp>

namespace coppice::detail {

void exported_refs::write(writer& to, cell* target) {
  const std::uint64_t handle = target == &replica_ ? own_handle : target->number();
  encode(to, std::pair{handle, target->path()});
  if (handle == own_handle) return;
  ++all_.try_emplace(handle, entry{cell_ptr{target}}).first->second.times;
  uncommitted_.push_back(handle);
}

cell_ptr exported_refs::read(reader& from) {
  std::uint64_t handle = 0;
  cell* const target = from.unsigned_integer(handle) ? find(handle) : nullptr;
  if (!target) from.fail("the ref is unknown");
  return cell_ptr{target};
}

result<frame_bytes> exported_refs::commit(result<frame_bytes> written) {
  if (all_.size() > max_refs && !uncommitted_.empty())
    written =
        error{errc::limit, "an isolated replica can hold at most 1,000,000 refs", replica_.path()};
  for (const std::uint64_t handle : std::exchange(uncommitted_, {}))
    if (!written) release(handle, 1);
  return written;
}

cell* exported_refs::find(std::uint64_t handle) const {
  if (handle == own_handle) return &replica_;
  const auto found = all_.find(handle);
  return found == all_.end() ? nullptr : found->second.target.get();
}

bool exported_refs::release(std::uint64_t handle, std::uint64_t times) {
  const auto found = all_.find(handle);
  if (found == all_.end() || found->second.times < times) return false;
  if ((found->second.times -= times) == 0) all_.erase(found);
  return true;
}

}  // namespace coppice::detail
