// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/lane.hpp>

#include <coppice/actors/detail/busy_wait_private.hpp>
#include <coppice/actors/detail/envelope.hpp>

namespace coppice::detail {

lane::outcome lane::push_unlimited(node* x) noexcept {
  std::uint64_t seen = word_.load(std::memory_order_relaxed);
  std::uint64_t wanted = 0;
  do {
    if (seen & refusing) return refusal(seen);
    x->next = head(seen);
    wanted = address(x) | ((seen & count_bits) + (seen >> count_shift == saturated ? 0 : one)) |
             (seen & flag_bits & ~parked);
  } while (!word_.compare_exchange_weak(seen, wanted, std::memory_order_acq_rel,
                                        std::memory_order_relaxed));
  return seen & parked ? outcome::wake : outcome::put;
}

void lane::count_exactly(const node* taken) noexcept {
  std::uint32_t counted = 0;
  for (; taken; taken = taken->next) counted += taken->type->counted() ? 1 : 0;
  returned(counted - saturated);
}

std::uint64_t lane::back_off() const noexcept {
  for (int i = 0; i < 32; ++i) spin_pause();
  return word_.load(std::memory_order_relaxed);
}

}  // namespace coppice::detail
