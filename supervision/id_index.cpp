// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/detail/id_index.hpp>

namespace coppice::detail {

void id_index::grow() {
  std::size_t size = 8;
  while ((size_ + 1) * 8 > size * 5) size *= 2;
  std::vector<slot> old(size);
  old.swap(slots_);
  used_ = 0;
  for (const slot& s : old)
    if (s.index < erased) put(s);
}

}  // namespace coppice::detail
