// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/timeline_recorder_private.hpp>

#include <coppice/actors/detail/label_private.hpp>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <optional>
#include <utility>

namespace coppice::dashboard {

namespace {

std::int64_t wall_time_ms() {
  return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds{1};
}

std::optional<event_kind> kind_of_record(std::string_view text) {
  if (text == "overloaded: shedding requests" || text == "the overload has ended")
    return event_kind::overload;
  if (text == "the mode is on" || text == "the mode is off") return event_kind::mode;
  if (text == "failover: requests for a lost node were sent again") return event_kind::failover;
  return std::nullopt;
}

}  // namespace

void timeline_recorder::on_crash(const crash_report& c) noexcept {
  if (admit(event_kind::crash))
    keep({event_kind::crash, c.path(), c.reason.text() + detail::label_field(c.label()),
          detail::current_trace_id()});
}

void timeline_recorder::on_report(const supervisor_report& r) noexcept {
  switch (r.about) {
    case report_context::progress:
      if (r.incarnation > 1 && admit(event_kind::restart))
        keep({event_kind::restart, r.child(), "restarted by " + r.supervisor()});
      return;
    case report_context::child_terminated:
      if (admit(event_kind::crash))
        keep(
            {event_kind::crash, r.child(), r.reason.text() + detail::label_field(r.child_label())});
      return;
    case report_context::start_error:
      if (admit(event_kind::crash))
        keep({event_kind::crash, r.child(),
              "start error: " + r.reason.text() + detail::label_field(r.child_label())});
      return;
    case report_context::shutdown:
      if (admit(event_kind::gave_up)) keep({event_kind::gave_up, r.supervisor(), r.reason.text()});
      return;
    case report_context::shutdown_error: return;
  }
}

void timeline_recorder::on_failure(const detail::failed_work& failure) noexcept {
  using detail::failure_type;
  if (failure.type == failure_type::error_reply) return;  // it concerns only its caller
  // These come in floods during an overload, and must not push out the other failures.
  const bool is_refusal =
      failure.type == failure_type::refusal || failure.type == failure_type::quarantine ||
      failure.type == failure_type::response || failure.type == failure_type::frame ||
      failure.type == failure_type::connection;
  if (const event_kind kind = is_refusal ? event_kind::refusal : event_kind::failure; admit(kind))
    keep({kind, failure.where.path(),
          std::string{traits_of(failure.type).headline} + ": " + failure.cause_text(),
          detail::current_trace_id()});
}

void timeline_recorder::on_parked(const missing_child& child) noexcept {
  add(event_kind::parked, child.path, child.reason);
}

void timeline_recorder::on_log(const log_record& r) noexcept {
  if (const auto kind = kind_of_record(r.text); kind && admit(*kind))
    keep({*kind, r.path(), detail::to_string(detail::written(r))});
}

void timeline_recorder::on_death(const detail::death_report& r, const std::string& node) noexcept {
  constexpr std::size_t frames_shown = 5;
  if (r.node != node || r.signal.empty()) return;
  const std::lock_guard lock{mutex_};
  events_.add(
      {.kind = event_kind::process_crash,
       .subject = "crash report " + detail::report_name(r.id),
       .text = labelled_headline_of(r) + detail::short_stack(stack_of(r), "\n", frames_shown),
       .at_ms = r.at_ms});
}

void timeline_recorder::on_audit(const http::audit_record& a) noexcept {
  // Reads change nothing, and their records name keys to users who may not list them.
  if (!a.allowed || a.action.starts_with("state/") || a.action.starts_with("letters")) return;
  add(event_kind::action, a.target, a.action + " requested by " + a.peer + ": " + a.outcome);
}

void timeline_recorder::add(event_kind kind, const std::string& subject,
                            const std::string& text) noexcept {
  if (admit(kind)) keep({kind, subject, text});
}

std::vector<timeline_event> timeline_recorder::newest_first() {
  for (std::size_t i = 0; i < event_kinds; ++i) keep_suppressed(static_cast<event_kind>(i));
  const std::lock_guard lock{mutex_};
  return events_.newest_first();
}

/// Concurrent callers may exceed the limit by a few events.
bool timeline_recorder::admit(event_kind kind) {
  constexpr auto relaxed = std::memory_order_relaxed;
  gate& g = gates_[static_cast<std::size_t>(kind)];
  if (const std::int64_t second = std::time(nullptr); g.second.load(relaxed) != second) {
    keep_suppressed(kind);
    g.admitted.store(0, relaxed);
    g.second.store(second, relaxed);
  }
  const bool has_room = g.admitted.load(relaxed) < max_events_per_second;
  if (has_room) g.admitted.fetch_add(1, relaxed);
  else g.suppressed.fetch_add(1, relaxed);
  return has_room;
}

void timeline_recorder::keep(timeline_event event) {
  if (event.at_ms == 0) event.at_ms = wall_time_ms();
  const std::lock_guard lock{mutex_};
  events_.add(std::move(event));
}

void timeline_recorder::keep_suppressed(event_kind kind) {
  gate& g = gates_[static_cast<std::size_t>(kind)];
  if (const std::uint64_t count = g.suppressed.exchange(0))
    keep({.kind = kind,
          .text = "further events of this kind, which were only counted",
          .at_ms = std::min(wall_time_ms(), (g.second + 1) * 1'000),
          .count = count});
}

}  // namespace coppice::dashboard
