// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <fcntl.h>
#include <sys/resource.h>

namespace tools {

/// The `RLIMIT_NOFILE` under which this process can open exactly `count` more descriptors. The
/// limit bounds their numbers, and the numbers in use can have gaps. No other thread may open or
/// close a descriptor during the call.
inline rlim_t limit_with_free_descriptors(int count) {
  int limit = 0;
  for (; count > 0; ++limit)
    if (::fcntl(limit, F_GETFD) < 0) --count;
  return static_cast<rlim_t>(limit);
}

}  // namespace tools
