// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/thread_run_clock_private.hpp>

#include <sys/resource.h>

#include <algorithm>
#include <ctime>

namespace coppice::detail {

std::chrono::nanoseconds thread_run_clock::now() noexcept {
  using namespace std::chrono_literals;
  const std::chrono::nanoseconds steady = std::chrono::steady_clock::now().time_since_epoch();
  timespec cpu{};
  rusage usage{};
  if (steady - last_.steady >= 500us && clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu) == 0 &&
      getrusage(RUSAGE_THREAD, &usage) == 0) {
    const sample next{steady, cpu.tv_sec * 1s + cpu.tv_nsec * 1ns, usage.ru_nvcsw};
    if (next.waits == last_.waits && next.cpu >= last_.cpu)
      left_out_ += (next.steady - last_.steady) - (next.cpu - last_.cpu);
    last_ = next;
  }
  left_out_ = std::min(left_out_, steady - latest_);
  return latest_ = steady - left_out_;
}

}  // namespace coppice::detail
