// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/address_numbers_private.hpp>

#include <coppice/actors/caf/interop.hpp>

namespace coppice::detail {

std::uint64_t last_address_number(system& home) noexcept {
  return caf_system(home).latest_actor_id();
}

}  // namespace coppice::detail
