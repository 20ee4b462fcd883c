// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <memory>

namespace coppice::http {

/// Whether only `owner`, and the caller's own `weak_pointers`, can still reach the object. Others
/// may hold it by a `weak_ptr`, and the standard offers no count of those. This therefore reads
/// libstdc++'s control block, whose layout is part of its ABI. With another library it is false.
template <class T>
bool is_sole_owner([[maybe_unused]] const std::shared_ptr<T>& owner,
                   [[maybe_unused]] int weak_pointers) noexcept {
#ifdef __GLIBCXX__
  struct control_block {
    void* virtual_table;
    std::atomic<int> owners, weak_pointers_and_one;
  };
  struct [[gnu::may_alias]] layout {
    T* object;
    const control_block* counts;
  };
  static_assert(sizeof(layout) == sizeof owner);
  // A holder can turn either kind of pointer into the other between two reads.
  const auto is_unobserved = [&] {
    return reinterpret_cast<const layout&>(owner).counts->weak_pointers_and_one ==
           weak_pointers + 1;
  };
  return owner.use_count() == 1 && is_unobserved() && owner.use_count() == 1 && is_unobserved();
#else
  return false;
#endif
}

}  // namespace coppice::http
