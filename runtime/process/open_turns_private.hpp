// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace coppice::detail {

/// The messages whose handlers a replica's process has yet to finish, and how long they take. Time
/// behind other handlers, such as a timer's, does not count while those keep ending. Pure.
class open_turns {
 public:
  /// See `replica_status`.
  struct progress {
    std::uint64_t begun = 0;
    tick begun_at = 0, any_begun_at = 0;
  };

  void open(std::uint64_t id, tick now) { all_.push_back({id, now}); }
  void close(std::uint64_t id) {
    std::erase_if(all_, [id](const entry& e) { return e.id == id; });
  }
  std::size_t size() const noexcept { return all_.size(); }

  tick longest(const progress& seen, tick now) {
    constexpr tick max_clock_lag = 1'000;  // a later time is damaged
    tick earliest = now;
    for (entry& e : all_) {
      const tick at = e.id > seen.begun ? seen.any_begun_at : seen.begun_at;
      if (e.id >= seen.begun && at <= now + max_clock_lag) e.since = std::max(e.since, at);
      earliest = std::min(earliest, e.since);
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
