// SPDX-License-Identifier: BSD-3-Clause
// The file descriptors that client connections leave to the rest of the node.
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>

#include <sys/eventfd.h>
#include <sys/resource.h>

#include <algorithm>
#include <cstdint>

namespace coppice::tcp {

/// How many of `limit` descriptors are reserved.
inline rlim_t descriptor_reserve(rlim_t limit) { return std::min<rlim_t>(limit / 4, 2'048); }

/// Whether connections will soon reach the reserve.
inline bool are_descriptors_short() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const unique_fd lowest{::eventfd(0, EFD_CLOEXEC)};
  const rlim_t used = lowest.get() < 0 ? limit.rlim_cur : static_cast<rlim_t>(lowest.get());
  return used >= limit.rlim_max - descriptor_reserve(limit.rlim_max) * 3 / 2;
}

/// A TCP listener leaves the whole reserve, and `connect` a quarter. An HTTP listener leaves only
/// enough for health checks, because its default `connections` need nearly all of a limit of 1,024.
enum class reserve : std::uint8_t { whole, quarter, health_checks };

/// The kernel assigns the lowest free number, so all lower ones are in use. The soft limit is
/// raised only when connections need it, because a program may rely on it for `select`.
inline bool is_reserved_descriptor(int descriptor, reserve kept) {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const auto number = static_cast<rlim_t>(descriptor);
  if (number < limit.rlim_cur - descriptor_reserve(limit.rlim_cur)) return false;
  const rlimit raised{std::min(2 * limit.rlim_cur, limit.rlim_max), limit.rlim_max};
  const rlim_t all = ::setrlimit(RLIMIT_NOFILE, &raised) == 0 ? raised.rlim_cur : limit.rlim_cur;
  if (kept == reserve::health_checks) return number + std::clamp<rlim_t>(all / 128, 8, 64) >= all;
  return number >= all - descriptor_reserve(all) / (kept == reserve::whole ? 1 : 4);
}

}  // namespace coppice::tcp
