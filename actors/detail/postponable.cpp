// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/postponable.hpp>

#include <array>
#include <atomic>

namespace coppice::detail {

namespace {

constinit std::array<std::atomic<bool>, 4'096> postponable_hashes{};

std::atomic<bool>& postponable_flag(const event_type& event) noexcept {
  return postponable_hashes[event.id->hash % postponable_hashes.size()];
}

}  // namespace

bool mark_postponable(const event_type& event) noexcept {
  postponable_flag(event).store(true, std::memory_order_relaxed);
  return true;
}

bool is_postponable(const event_type& event) noexcept {
  return postponable_flag(event).load(std::memory_order_relaxed);
}

}  // namespace coppice::detail
