// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/time.hpp>

#include <coppice/actors/caf/system_private.hpp>
#include <coppice/actors/detail/cell_of.hpp>

namespace coppice {

std::chrono::steady_clock::time_point now(const actor_base& here) noexcept {
  return detail::cell_of::get(here).home().time();
}

std::chrono::system_clock::time_point wall_time(const actor_base& here) noexcept {
  return detail::wall_time_of(detail::cell_of::get(here));
}

std::chrono::system_clock::time_point detail::wall_time_of(const cell& here) noexcept {
  const auto* const test = system_access::of(here.home()).steps();
  return test ? test->wall_time() : std::chrono::system_clock::now();
}

}  // namespace coppice
