// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/time.hpp>

#include <coppice/actors/detail/cell_of.hpp>
#include <coppice/actors/detail/core.hpp>

namespace coppice {

std::chrono::steady_clock::time_point now(const actor_base& here) noexcept {
  return detail::cell_of::get(here).home().time();
}

std::chrono::system_clock::time_point wall_time(const actor_base& here) noexcept {
  return detail::wall_time_of(detail::cell_of::get(here));
}

std::chrono::system_clock::time_point detail::wall_time_of(const cell& here) noexcept {
  return here.home().wall_time();
}

}  // namespace coppice
