// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// Tells a plain singleton's group what has become of its lease.
struct lease_news final : control_node {
  static constexpr std::uint64_t wanted_elsewhere = 0;

  lease_news(cell& singleton, std::uint64_t acquired) noexcept
      : control_node{control::report}, term(acquired) {
    type = &type_record;
    from = cell_ptr{&singleton};
    index = singleton.index();
    incarnation = singleton.incarnation();
  }
  /// Any thread.
  static void tell_group_of(cell& singleton, std::uint64_t term) {
    auto* const news = new lease_news{singleton, term};
    if (!singleton.parent() || !singleton.parent()->push_system(news)) destroy(news);
  }
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }
  static void discard(node* x) noexcept { delete static_cast<lease_news*>(x); }
  static const node_type type_record;

  const std::uint64_t term;  ///< of the lease that this node has got, or `wanted_elsewhere`
};

}  // namespace coppice::detail
