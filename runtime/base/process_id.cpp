// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/detail/process_id.hpp>

#include <atomic>
#include <random>

namespace coppice::detail {

std::uint64_t new_life(const core& home) {
  // Where time is virtual a run is to be repeated.
  static std::atomic<std::uint64_t> last{0};
  if (!home.clock.rouse) return ++last;
  std::random_device chance;
  return (std::uint64_t{chance()} << 32 | chance()) | 1;
}

}  // namespace coppice::detail
