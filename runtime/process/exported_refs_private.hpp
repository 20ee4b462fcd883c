// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/frames_private.hpp>

#include <cstdint>
#include <unordered_map>
#include <vector>

namespace coppice::detail {

/// The refs that a node has given to a replica's process. Each is kept until the process has
/// released it as often as it was sent, so a release and a new copy may cross.
class exported_refs final : public ref_port {
 public:
  static constexpr std::size_t max_refs = 1'000'000;

  explicit exported_refs(cell& replica) noexcept : replica_(replica) {}

  void write(writer& to, cell* target) override;
  cell_ptr read(reader& from) override;
  /// Call with each frame that was written with this port. Forgets the refs of one that fails.
  result<frame_bytes> commit(result<frame_bytes> written);
  /// Null: the handle is unknown.
  cell* find(std::uint64_t handle) const;
  bool release(std::uint64_t handle, std::uint64_t times);

 private:
  struct entry {
    cell_ptr target;
    std::uint64_t times = 0;
  };

  cell& replica_;
  std::unordered_map<std::uint64_t, entry> all_;
  std::vector<std::uint64_t> uncommitted_;
};

}  // namespace coppice::detail
