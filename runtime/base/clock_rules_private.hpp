// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Both clocks of a node at one moment, in milliseconds. The monotonic one keeps running while the
/// machine is suspended.
struct clock_reading {
  std::int64_t monotonic = 0, wall = 0;
};

/// Asks a peer for its wall clock. Fields may be appended.
struct clock_question {
  std::int64_t asked_at = 0;  ///< by the sender's monotonic clock
};
/// Fields may be appended.
struct clock_answer {
  std::int64_t asked_at = 0;  ///< of the question
  std::int64_t wall = 0;  ///< milliseconds since 1970
  bool has_jumped = false;  ///< so it cannot confirm the jump of another clock
};

enum class clock_trust : std::uint8_t {
  trusted,
  unverified,  ///< the node has just started, and has not compared its clock with a peer's
  suspect
};

/// Decides whether a node may expire stored data by its wall clock. Pure.
///
/// The clock is suspect while one of these holds:
/// - A peer's clock is behind it. The data that this peer writes looks older than it is.
/// - It agrees with no majority of the compared nodes.
/// - It has jumped against the monotonic clock. That ends when it jumps back, when a majority
///   agrees that includes a peer whose clock has not jumped, or after `memory`.
///
/// A peer reads its clock between the question and the answer, which bounds the difference from
/// both sides (Cristian 1989). The smallest possible difference counts, so a delay is never
/// mistaken for one.
class clock_rules {
 public:
  static constexpr std::int64_t tolerance = 5'000;
  /// A difference ends below this, so that one near `tolerance` is not reported over and over.
  static constexpr std::int64_t recovery = 4'000;
  /// How long a starting node waits for its first comparison.
  static constexpr std::int64_t first_comparison = 10'000;
  /// How long a jump counts, and the last comparison with a peer that no longer answers.
  static constexpr std::int64_t memory = 3'600'000;
  /// A machine may boot with its clock ahead. This is the time that NTP gets to correct it.
  static constexpr std::int64_t settling_time = 300'000;
  /// Until then, a greater age of stored data may be the clock's error.
  static constexpr std::int64_t plausible_age = 600'000;

  struct report {
    bool is_warning;
    std::string text;
  };

  /// Names this node and its peers. Without this call, the node has none.
  void join(std::string node, const std::vector<std::string>& peers);
  /// Call before each of the functions below.
  void observe(clock_reading now);

  clock_question question() const noexcept { return {now_.monotonic}; }
  clock_answer answer(const clock_question& asked) const noexcept {
    return {asked.asked_at, now_.wall, jump_.has_value()};
  }
  /// `peer`: an index into the list that `join` got. Ignores an answer that took too long.
  void compare(std::size_t peer, const clock_answer& theirs);

  clock_trust trust() const noexcept { return trust_; }
  /// Data that was written before this wall time must not be deleted for its age yet. That protects
  /// all earlier data from a clock that was ahead by over `plausible_age` at the start. The limit
  /// ends after `settling_time`, or after `max_wait` if that is shorter.
  std::int64_t oldest_deletable(std::int64_t max_wait) const noexcept;
  /// How far the latest clock that disagrees is ahead of this one, counting this one before a jump.
  std::int64_t lag() const noexcept;
  /// The largest absolute difference from a peer.
  std::int64_t largest_difference() const noexcept;
  std::uint64_t jumps() const noexcept { return jumps_; }
  /// What is wrong now, in sentences that name the nodes.
  std::vector<std::string> warnings() const;
  /// The changes since the last call, for the log.
  std::vector<report> take_reports() { return std::exchange(reports_, {}); }

 private:
  /// Offsets are relative to this node's monotonic clock, so they stay valid if its wall clock
  /// jumps.
  struct comparison {
    std::int64_t at, lowest_offset, highest_offset;
    bool has_jumped;
  };
  struct peer_clock {
    std::string name;
    std::optional<comparison> last{};
    std::int64_t ahead = 0;  ///< of this node's clock, at least; negative: behind
    bool differs = false;
  };
  struct jump {
    std::int64_t at, offset_before;
  };

  std::int64_t offset() const noexcept { return now_.wall - now_.monotonic; }
  void update(peer_clock& peer);
  void decide();
  std::string describe(const peer_clock& peer) const;
  std::string describe_jump(std::int64_t by) const;
  std::string describe_suspicion() const;

  std::string own_clock_ = "the wall clock of this node";
  std::vector<peer_clock> peers_;
  clock_reading now_;
  std::optional<std::int64_t> started_at_;
  std::optional<jump> jump_;
  std::uint64_t jumps_ = 0;
  clock_trust trust_ = clock_trust::trusted;
  std::vector<report> reports_;
};

}  // namespace coppice::detail
