// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/calls.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// What a queue's lane can be asked, by `coppice queue` on any node. Fields are appended.
namespace coppice::detail {

/// How many actors a queue is made of. Stored records are named after them: it never changes.
inline constexpr std::uint32_t queue_lanes = 32;

/// The number by which operators know a dead letter.
constexpr std::uint64_t letter_number(std::uint64_t in_lane, std::uint32_t lane) noexcept {
  return in_lane * queue_lanes + lane;
}

/// Why a try has failed; several in a row that say the same are one.
struct queue_cause {
  std::int64_t at = 0;  ///< the last of them, in milliseconds since 1970
  std::uint32_t times = 1;
  std::uint8_t code = 0;  ///< an `errc`
  bool begun = false;  ///< a consumer may have handled it
  std::string why{};
};

/// An event that is given up.
struct queue_letter {
  std::uint64_t number = 0;  ///< in its lane
  std::int64_t put = 0, died = 0;  ///< in milliseconds since 1970
  std::uint32_t tries = 0;
  std::vector<queue_cause> causes{};
  std::string event{};  ///< its fields, as JSON; only if one letter was asked for
};

struct queue_report {
  std::uint64_t waiting = 0, aside = 0, in_hand = 0, dead = 0;
  std::int64_t oldest = 0;  ///< when it was put, likewise; 0: there is none
  bool paused = false;
  std::uint64_t handled = 0;  ///< since the lane was opened here
  std::uint64_t lately = 0;  ///< those of them of ten seconds
  std::uint64_t changed = 0;  ///< letters that the call has put in again, or dropped
  std::vector<queue_letter> letters{};
  std::uint32_t lanes = 0;  ///< that have answered, of several
};

struct queue_call {
  enum class verb : std::uint8_t { look, letters, letter, retry, drop, pause, resume };

  static constexpr std::string_view name = "coppice.queue";
  std::uint32_t lane = 0;
  verb what = verb::look;
  std::uint64_t number = 0;  ///< of a letter; of `letters` the first one, and 0 means all of them
  using reply = queue_report;
  static constexpr auto key = &queue_call::lane;
};

/// A broker's message that this build cannot read.
struct queue_stray {
  static constexpr std::string_view name = "coppice.stray";
  std::string shape{};  ///< of its fields; empty: it is no event
  std::string fields{};  ///< as the message has them
  std::string names{};  ///< hashes of their names; may be empty
  using reply = done;
};

}  // namespace coppice::detail
