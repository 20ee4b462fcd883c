// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/system.hpp>
#include <coppice/runtime/base/clock_rules_private.hpp>

#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::detail {

class metric_series;

/// Applies `clock_rules` to the clocks of one actor system, and publishes the result in the log
/// and the metrics. Thread-safe. Each call reads the clocks, so no caller acts on a jump that the
/// monitor has not seen.
class clock_monitor {
 public:
  static clock_monitor& of(core& home);
  /// Spawns the actor `/coppice.clock`, which writes the log and checks periodically. Until then,
  /// the clock is trusted. Call it before the tree starts; further calls do nothing.
  static clock_monitor& start(coppice::system& home);

  // See `clock_rules`.
  void join(std::string node, const std::vector<std::string>& peers);
  clock_question question();
  clock_answer answer(const clock_question& asked);
  void compare(std::size_t peer, const clock_answer& theirs);
  clock_trust trust();
  std::int64_t oldest_deletable();
  std::int64_t lag();
  std::vector<std::string> warnings();

 private:
  // These require the mutex.
  void observe();
  void publish();

  std::mutex mutex_;
  clock_rules rules_;
  core* home_ = nullptr;
  cell_ptr reporter_;
  metric_series *suspect_ = nullptr, *difference_ = nullptr, *jumps_ = nullptr;
};

inline clock_trust check_clock(core& home) { return clock_monitor::of(home).trust(); }
/// Whether the node may delete or ignore stored data because of its age by the wall clock.
inline bool may_expire(core& home) { return check_clock(home) == clock_trust::trusted; }
/// In milliseconds since 1970; see `clock_rules::oldest_deletable`. Check `may_expire` as well.
inline std::int64_t oldest_deletable(core& home) {
  return clock_monitor::of(home).oldest_deletable();
}
/// The milliseconds to add to an expiry time that this node writes, because its clock is behind.
inline std::int64_t clock_lag_ms(core& home) { return clock_monitor::of(home).lag(); }

}  // namespace coppice::detail
