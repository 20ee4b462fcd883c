// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

namespace coppice::detail {

/// Tells the processor that this thread spins.
inline void spin_pause() noexcept {
#if defined(__x86_64__) || defined(__i386__)
  __builtin_ia32_pause();
#elif defined(__aarch64__)
  __asm__ __volatile__("isb");  // `yield` takes no time on a core without hardware threads
#endif
}

/// Decides whether a waiting thread spins before it sleeps. A wake-up takes longer than a short
/// message, and several times as long on another core. The thread spins only if the previous wait
/// ended within the spin time, so an unsuccessful spin costs that time once, and a quiet or slower
/// connection costs nothing. (Competitive spinning: Karlin, Li, Manasse, Owicki 1991.)
class busy_wait {
 public:
  using duration = std::chrono::steady_clock::duration;

  /// Zero: the thread never spins.
  explicit busy_wait(duration longest) noexcept : longest_(longest) {}

  /// How long to spin this time.
  duration now() const noexcept { return pays_ ? longest_ : duration::zero(); }
  /// Records how long the last wait took.
  void came_after(duration waited) noexcept { pays_ = waited < longest_; }

 private:
  duration longest_;
  bool pays_ = false;
};

}  // namespace coppice::detail
