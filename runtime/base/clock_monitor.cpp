// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/clock_monitor_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>

namespace coppice::detail {

namespace {

std::int64_t time_including_suspension(const core& home) {
  if (!home.clock.rouse) return home.time().time_since_epoch() / std::chrono::milliseconds{1};
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::int64_t{now.tv_sec} * 1'000 + now.tv_nsec / 1'000'000;
}

/// Reads again if the process was paused between the two clocks, which would look like a jump.
clock_reading read_clocks(const core& home) {
  constexpr std::int64_t longest_reading = 100;
  for (;;) {
    const clock_reading now{time_including_suspension(home),
                            home.wall_time().time_since_epoch() / std::chrono::milliseconds{1}};
    if (time_including_suspension(home) - now.monotonic <= longest_reading) return now;
  }
}

}  // namespace

struct clock_report_due {};

class clock_reporter final : public actor<clock_report_due, clock_rules::report> {
 public:
  void started() { on(clock_report_due{}); }

  /// The checks slow down, so that a test can let years of virtual time pass.
  void on(const clock_report_due&) {
    constexpr tick shortest = 1'000, longest = 60'000, share_of_uptime = 16;
    check_clock(cell_->home());
    const tick delay = std::clamp((cell_->now() - born_) / share_of_uptime, shortest, longest);
    send_after(milliseconds{delay}, clock_report_due{});
  }

  void on(const clock_rules::report& report) {
    log(*this, report.is_warning ? log_level::warning : log_level::info, report.text);
  }

 private:
  const tick born_ = cell_->now();
};

clock_monitor& clock_monitor::of(core& home) {
  node_context& context = context_of(home);
  return context.get_or_create(context.clocks);
}

clock_monitor& clock_monitor::start(coppice::system& home) {
  clock_monitor& self = of(core_of(home));
  const std::lock_guard lock{self.mutex_};
  if (self.home_) return self;
  self.home_ = &core_of(home);
  metric_registry& metrics = self.home_->metrics;
  self.suspect_ = &metrics.own(
      metric_kind::gauge, "coppice_clock_suspect",
      "1 while the node expires no data, because its wall clock has jumped or differs.", {});
  self.difference_ = &metrics.own(metric_kind::gauge, "coppice_clock_difference_seconds",
                                  "The largest difference from the wall clock of a peer.", {});
  self.jumps_ = &metrics.own(metric_kind::counter, "coppice_clock_jumps_total",
                             "Jumps of the wall clock by more than 5 s.", {});
  self.reporter_ = cell_ptr{detail_ref::get(home.spawn<clock_reporter>({.id = "coppice.clock"}))};
  return self;
}

void clock_monitor::join(std::string node, const std::vector<std::string>& peers) {
  const std::lock_guard lock{mutex_};
  rules_.join(std::move(node), peers);
}

clock_question clock_monitor::question() {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.question();
}

clock_answer clock_monitor::answer(const clock_question& asked) {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.answer(asked);
}

void clock_monitor::compare(std::size_t peer, const clock_answer& theirs) {
  const std::lock_guard lock{mutex_};
  if (!home_) return;
  observe();
  rules_.compare(peer, theirs);
  publish();
}

clock_trust clock_monitor::trust() {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.trust();
}

std::int64_t clock_monitor::oldest_deletable() {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.oldest_deletable(home_ ? context_of(*home_).limits.background_interval_ms : 0);
}

std::int64_t clock_monitor::lag() {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.lag();
}

std::vector<std::string> clock_monitor::warnings() {
  const std::lock_guard lock{mutex_};
  observe();
  return rules_.warnings();
}

void clock_monitor::observe() {
  if (!home_) return;
  rules_.observe(read_clocks(*home_));
  publish();
}

void clock_monitor::publish() {
  constexpr auto relaxed = std::memory_order_relaxed;
  suspect_->value.store(rules_.trust() == clock_trust::suspect ? 1 : 0, relaxed);
  difference_->value.store(static_cast<double>(rules_.largest_difference()) / 1'000, relaxed);
  jumps_->value.store(static_cast<double>(rules_.jumps()), relaxed);
  for (clock_rules::report& report : rules_.take_reports())
    reporter_->send(new event_node<clock_rules::report>(std::move(report)));
}

}  // namespace coppice::detail
