// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/detail/process_id.hpp>

#include <atomic>
#include <random>

namespace coppice::detail {

std::uint64_t new_incarnation_id(const core& home) {
  // Runs in virtual time must be reproducible.
  static std::atomic<std::uint64_t> last{0};
  if (!home.clock.rouse) return ++last;
  std::random_device entropy;
  return (std::uint64_t{entropy()} << 32 | entropy()) | 1;
}

}  // namespace coppice::detail
