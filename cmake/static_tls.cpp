// SPDX-License-Identifier: BSD-3-Clause
// Part of the shared library only. If one object reaches a thread-local variable at a fixed offset,
// GNU ld rewrites all accesses to it that way. That saves ten calls of `__tls_get_addr` per
// message.
//
// `dlopen` must then fit all of the library's thread-local data into the loader's small reserve, so
// tests/install/symbols.sh limits its size. The static libraries have no such restriction.
#include <coppice/actors/detail/cell_private.hpp>
#include <coppice/actors/detail/slot_scope.hpp>

#include <array>

namespace coppice::detail {

[[gnu::used]] static std::array<const void*, 6> variables_of_each_message() {
  return {&this_worker,   &block_caches,        &current_span, &message_scope::current,
          &last_delivery, &slot_scope::deadline};
}

}  // namespace coppice::detail
