// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

/// Why an incarnation ended. OTP's reasons under their own names, and the chain of causes.
namespace coppice {

namespace detail {
struct delivery_crash;
}

class exit_reason {
 public:
  /// The numbers travel between nodes: none ever changes, and a new kind stands at the end.
  enum class kind : std::uint8_t {
    normal = 0,        ///< it had done its work
    shutdown = 1,      ///< it was asked to stop; `shutdown(x)` carries a text
    killed = 2,        ///< it received an explicit, untrappable kill
    kill = 3,          ///< `kill` that came through a link: an ordinary reason
    noproc = 4,        ///< what it was linked to or watched did not exist
    crashed = 5,       ///< a handler threw
    failed = 6,        ///< it stopped itself with a reason of its own
    start_failed = 7,  ///< construction or `started()` threw, or missed its deadline
    exhausted = 8,     ///< a supervisor that has used up its restart budget
    unreachable = 9,   ///< its node cannot be reached: nobody knows whether it still runs
    renewed = 10,      ///< it begins anew on what another one has written: no failure
  };

  /// The kind with the largest number: a larger one comes from a newer build.
  static constexpr kind last_kind = kind::renewed;

  static exit_reason normal() { return exit_reason{kind::normal}; }
  static exit_reason shutdown() { return exit_reason{kind::shutdown}; }
  static exit_reason shutdown(std::string detail) {
    return exit_reason{kind::shutdown, make_cause(std::move(detail))};
  }
  static exit_reason killed() { return exit_reason{kind::killed}; }
  static exit_reason kill() { return exit_reason{kind::kill}; }
  static exit_reason failed(std::string why) {
    return exit_reason{kind::failed, make_cause(std::move(why))};
  }

  exit_reason() noexcept = default;
  explicit exit_reason(kind what, cause_ptr why = nullptr) noexcept
      : kind_(what), why_(std::move(why)) {}

  kind what() const noexcept { return kind_; }
  const cause_ptr& why() const noexcept { return why_; }

  /// `normal`, `shutdown` or `shutdown(x)`: a transient child is not restarted after these.
  bool clean() const noexcept { return kind_ <= kind::shutdown; }

  /// One line, e.g. `crashed: std::runtime_error: no paper (at /shop/printer#3)`.
  std::string text() const;

 private:
  friend detail::delivery_crash;

  kind kind_ = kind::normal;
  bool is_in_delivery_ = false;
  cause_ptr why_;
};

/// Marks a crash that a queue's delivery has caused. The queue counts an attempt and delays the
/// message, so a supervisor does not count the crash a second time. The mark stays on its node.
struct detail::delivery_crash {
  static void mark(exit_reason& why) noexcept { why.is_in_delivery_ = true; }
  static bool is(const exit_reason& why) noexcept { return why.is_in_delivery_; }
};

/// The kind's name as it stands in logs and snapshots, e.g. `start_failed`.
std::string_view name(exit_reason::kind what) noexcept;

}  // namespace coppice
