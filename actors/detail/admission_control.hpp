// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/load_shedder.hpp>
#include <coppice/actors/detail/overload_log.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// The event's priority, or `never_shed` for the repeat of a request that may have been executed.
priority_level shedding_priority(const request& x) noexcept;

/// Who sends a receiver's requests. Those of clients are new work, which a node under critical
/// memory pressure refuses. Those of actors may belong to work that has begun.
enum class request_source : std::uint8_t { clients, actors };

/// The shell around the `load_shedder` of one mailbox or wait queue: it supplies the time, and
/// reports each refusal. The caller answers the refused request. Not thread-safe.
class admission_control {
 public:
  /// `max_wait`: in milliseconds; zero: unlimited.
  admission_control(cell& receiver, tick max_wait,
                    request_source source = request_source::clients) noexcept
      : receiver_(receiver),
        source_(source),
        max_wait_(max_wait),
        rules_(static_cast<double>(max_wait)) {}

  /// While false, only `on_wait`, `on_backlog`, `on_miss` and `on_max_wait` have an effect.
  bool is_active() const noexcept { return rules_.is_active(); }
  tick max_wait() const noexcept { return max_wait_; }

  // See `load_shedder`. `until` is the request's deadline.
  void on_wait() noexcept {
    if (!is_active()) rules_.on_wait(now());
  }
  void on_backlog() noexcept { rules_.on_backlog(now()); }
  void on_miss() noexcept { rules_.on_miss(now()); }
  void on_start(std::uint32_t concurrency) noexcept {
    if (is_active()) rules_.on_start(now(), concurrency);
  }
  void on_idle() noexcept {
    if (is_active()) rules_.on_idle(now());
  }
  void on_down() noexcept { rules_.on_down(); }
  bool tighten() noexcept { return is_active() && rules_.tighten(now()); }
  void relax(tick until, std::size_t behind) {
    if (is_active()) rules_.relax(now(), describe(priority_level::normal, until, behind));
  }
  bool admit(priority_level priority, tick until, std::size_t ahead);
  bool may_start(priority_level priority, tick until, std::size_t behind);
  /// A request is refused because it has waited too long, as for `max_wait`.
  void on_max_wait(priority_level priority);
  /// Counts a request that the caller sheds for a reason of its own.
  bool report_refusal(priority_level priority);

  /// The cause for the error `overloaded`, after `admit` or `may_start`.
  const cause_ptr& shed_cause();
  cause_ptr max_wait_cause() const;

 private:
  bool is_short_of_memory() const noexcept;
  double now() const noexcept;
  load_shedder::request describe(priority_level priority, tick until, std::size_t others) const;

  cell& receiver_;
  const request_source source_;
  const tick max_wait_;
  load_shedder rules_;
  overload_log::entry* entry_ = nullptr;
  cause_ptr shed_cause_;
};

}  // namespace coppice::detail
