// SPDX-License-Identifier: BSD-3-Clause
// The file descriptors that TCP connections leave to the rest of the node.
#pragma once

#include <sys/resource.h>

#include <algorithm>

namespace coppice::tcp {

/// How many of `limit` descriptors are reserved.
inline rlim_t descriptor_reserve(rlim_t limit) { return std::min<rlim_t>(limit / 4, 2'048); }

/// The kernel assigns the lowest free number, so all lower ones are in use. The soft limit is
/// raised only when connections need it, because a program may rely on it for `select`.
inline bool is_reserved_descriptor(int descriptor) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const auto is_reserved = [number = static_cast<rlim_t>(descriptor)](rlim_t of) {
    return number >= of - descriptor_reserve(of);
  };
  if (!is_reserved(limit.rlim_cur)) return false;
  limit.rlim_cur = std::min(2 * limit.rlim_cur, limit.rlim_max);
  return ::setrlimit(RLIMIT_NOFILE, &limit) != 0 || is_reserved(limit.rlim_cur);
}

}  // namespace coppice::tcp
