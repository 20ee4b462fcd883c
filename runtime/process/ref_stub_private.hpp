// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/replica_guest_private.hpp>

namespace coppice::detail {

/// What a cell in a replica's process knows of the address in the node that it represents.
struct stub_target {
  std::shared_ptr<replica_guest> guest;
  std::uint64_t handle = 0;
  std::string path;
};

cell_ptr make_stub(core& home, stub_target target);
/// Null: `x` is no stub.
const stub_target* target_of_stub(const cell& x) noexcept;

}  // namespace coppice::detail
