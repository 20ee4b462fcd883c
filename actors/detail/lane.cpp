// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/lane.hpp>

#include <coppice/actors/detail/busy_wait_private.hpp>

namespace coppice::detail {

std::uint64_t lane::back_off() const noexcept {
  for (int i = 0; i < 32; ++i) spin_pause();
  return word_.load(std::memory_order_relaxed);
}

}  // namespace coppice::detail
