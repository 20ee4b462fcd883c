// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::dashboard {

enum class event_kind : std::uint8_t {
  crash,
  restart,
  parked,
  gave_up,
  member,
  failover,
  overload,
  mode,
  action,
  dependency,
  process_crash,
  hang,
  failure,
  refusal
};
inline constexpr std::size_t event_kinds = 14;
std::string_view name_of(event_kind kind) noexcept;

struct timeline_event {
  event_kind kind = event_kind::crash;
  std::string subject{};  ///< a path or a name
  std::string text{};
  std::string trace{};  ///< 32 hexadecimal digits, or empty
  std::int64_t at_ms = 0;  ///< since 1970; of the last occurrence
  std::uint64_t count = 1;
  std::uint64_t id = 0;  ///< set by the timeline; later events have higher ones
};

/// A node's recent events. Each kind has its own limit, so that crashes do not push out the other
/// kinds. An event that repeats the last one of its subject only increases that one's count. Pure.
class timeline {
 public:
  static constexpr std::size_t max_events_per_kind = 50, max_text_bytes = 1'000;
  static constexpr std::int64_t repeat_within_ms = 60'000;

  void add(timeline_event event);
  std::vector<timeline_event> newest_first() const;

 private:
  std::array<std::deque<timeline_event>, event_kinds> by_kind_;  ///< the newest first
  std::uint64_t last_id_ = 0;
};

}  // namespace coppice::dashboard
