// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/supervision/spec.hpp>

#include <array>
#include <cstdint>
#include <deque>

/// What a guard decides, see `children::guard`. Pure: times and chances are passed in.
namespace coppice::detail {

/// What an ask's outcome says.
struct outcome_verdict {
  bool well;  ///< the actor that was asked is there, and answers
  bool again;  ///< it may be asked the same again
};
/// `begun`: a handler had been given the ask, or nobody knows.
outcome_verdict judge_outcome(errc code, bool begun, bool idempotent) noexcept;

/// So that a guard never makes an outage worse: in 10 s at most a fifth of its asks are repeats,
/// and 100 more, for one that is seldom asked.
class repeat_budget {
 public:
  void note_ask(tick now) noexcept { ++at(now).asks; }
  /// False: there is none left for another repeat.
  bool take(tick now) noexcept;

 private:
  static constexpr std::size_t seconds = 10;
  struct second {
    tick number = -1;
    std::uint32_t asks = 0, repeats = 0;
  };
  second& at(tick now) noexcept;

  std::array<second, seconds> last_{};
};

class guard_rules {
 public:
  explicit guard_rules(const guard_spec& spec) noexcept : spec_(spec) {}

  enum class entry : std::uint8_t {
    open,
    probe,  ///< the breaker lets this one through, and goes by what becomes of it
    wait,  ///< as many are under way as may be
    shut  ///< the breaker is open
  };
  /// Somebody wants to be tried. What `open` or `probe` says is under way until `ended`.
  entry enter(tick now);
  void ended(tick now, bool well, bool probe, std::uint64_t chance) noexcept;
  /// When the next one can enter by the passing of time; zero: when one that is under way
  /// has ended.
  tick next_entry() const noexcept;

  /// An ask is there for the first time.
  void note_ask(tick now) noexcept { budget_.note_ask(now); }
  /// The pause before an ask is tried again that has failed so often, counted from 1. Zero: it is
  /// not, for that would be one too many, or there are too many repeats, or `until` would come
  /// before the end of a try that takes as long as the last one.
  tick pause_before_next(std::uint32_t failures, tick now, tick until, tick last_took,
                         std::uint64_t chance) noexcept;

  bool is_shut() const noexcept { return spec_.breaker.tries > 0 && row_ > spec_.breaker.tries; }
  std::uint32_t under_way() const noexcept { return under_way_; }
  std::uint32_t failures_in_a_row() const noexcept { return row_; }
  /// While it is shut: when the next probe may go.
  tick next_probe() const noexcept { return next_probe_; }

 private:
  const guard_spec spec_;
  repeat_budget budget_;
  std::uint32_t under_way_ = 0;
  std::deque<tick> entered_;  ///< within the last second; only with `per_second`
  std::uint32_t row_ = 0;  ///< tries that have failed since the last that went well
  std::uint32_t probes_ = 0;  ///< pauses since the breaker has opened
  tick next_probe_ = 0;
};

}  // namespace coppice::detail
