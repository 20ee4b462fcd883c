// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace coppice::detail {

/// The handlers that a replica's process has yet to finish, and how long they take. One that has
/// not begun counts only the time in which the process gives no sign of life. Pure.
class open_turns {
 public:
  /// See `replica_status`.
  struct progress {
    std::uint64_t begun = 0;
    tick begun_at = 0, alive_at = 0;
  };

  void open(std::uint64_t id, tick now) { all_.push_back({id, now}); }
  void close(std::uint64_t id) {
    std::erase_if(all_, [id](const entry& e) { return e.id == id; });
  }
  bool contains(std::uint64_t id) const {
    return std::any_of(all_.begin(), all_.end(), [id](const entry& e) { return e.id == id; });
  }
  std::size_t size() const noexcept { return all_.size(); }

  /// 0: there are none or several.
  std::uint64_t only() const noexcept { return all_.size() == 1 ? all_.front().id : 0; }

  /// Leaves out time in which the node was paused, as the process may have been too.
  void skip(tick paused) {
    for (entry& e : all_) e.since += paused;
  }

  tick longest(const progress& seen, tick now) {
    constexpr tick max_lag = 1'000;  // of a sign of life; a time further ahead is damaged
    tick earliest = now;
    for (entry& e : all_) {
      const bool waits = e.id > seen.begun;
      const tick at = waits ? seen.alive_at : seen.begun_at;
      if (e.id >= seen.begun && at <= now + max_lag) e.since = std::max(e.since, at);
      earliest = std::min(earliest, e.since + (waits ? max_lag : 0));
    }
    return now - earliest;
  }

 private:
  struct entry {
    std::uint64_t id;
    tick since;
  };
  std::vector<entry> all_;
};

}  // namespace coppice::detail
