// SPDX-License-Identifier: BSD-3-Clause
// A library for LD_PRELOAD that reports four processors, so that an actor system has four workers
// by default on any machine without a CPU quota.
#include <sched.h>

#include <cstddef>

// NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
extern "C" [[gnu::visibility("default")]] int sched_getaffinity(pid_t, std::size_t size,
                                                                cpu_set_t* set) noexcept {
  CPU_ZERO_S(size, set);
  for (std::size_t processor = 0; processor < 4; ++processor) CPU_SET_S(processor, size, set);
  return 0;
}
