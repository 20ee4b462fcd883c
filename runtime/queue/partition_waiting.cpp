// SPDX-License-Identifier: BSD-3-Clause
// What a partition does for operators about its waiting messages: it locates them, retries them
// before they are due, drops them, and reports one that keeps failing.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

namespace coppice::detail {

// ---- listing ------------------------------------------------------------------------------------

bool partition::is_selected(const queue_call& c, std::uint64_t number,
                            const partition_schedule::event& e) const {
  const std::uint32_t key = e.receiver == partition_schedule::no_receiver ? e.key : e.receiver;
  return (c.number == 0 || c.number == number) && (c.filter.key == 0 || c.filter.key == key) &&
         (c.filter.sender == 0 || static_cast<std::uint16_t>(c.filter.sender) == e.sender);
}

/// Uses only memory. The caller reads the rows, so that a listing does not suspend the partition.
std::vector<message_location> partition::locate_messages(const queue_call& c) const {
  using section = message_position::section;
  std::set<std::uint64_t> in_flight;
  for (const pending_delivery* const p : in_flight_) in_flight.insert(p->number);

  std::vector<message_location> found;
  const auto add = [&](section in, std::uint64_t number, std::string row, tick due) {
    const message_position at{in, letter_number(number, names_.index())};
    if (at <= c.filter.after) return;
    found.push_back(
        {at, std::move(row), in_flight.contains(number), std::max<tick>(due - here_.now(), 0)});
  };
  const auto visit_section = [&](section in, const auto& by_number, const auto& visit) {
    if (in < c.filter.after.in) return;
    const std::uint64_t from = in == c.filter.after.in ? c.filter.after.number / queue_lanes : 0;
    for (auto at = by_number.lower_bound(std::max(from, c.number));
         at != by_number.end() && found.size() < c.filter.limit; ++at) {
      visit(at->first, at->second);
      if (c.number != 0) return;
    }
  };

  visit_section(section::failed, failed_->all(), [&](std::uint64_t number, const auto&) {
    const partition_schedule::event& e = *schedule_.find(number);
    if (!is_selected(c, number, e)) return;
    add(section::failed, number, names_.row_key('t', number),
        failed_->is_requested(number) ? 0 : tick{e.due});
  });
  const bool lacks_key = c.filter.key != 0 && !policy_->schedules_by_receiver() &&
                         schedule_.last_of(c.filter.key) == 0;
  if (!lacks_key)
    visit_section(section::untried, schedule_.events(), [&](std::uint64_t number, const auto& e) {
      if (e.due == 0 && is_selected(c, number, e))
        add(section::untried, number, engine_.row_of(number), 0);
    });
  if (c.filter.with_dead_letters)
    visit_section(section::dead, letters_, [&](std::uint64_t number, std::uint32_t died) {
      add(section::dead, number, names_.letter_key(number, died), 0);
    });
  return found;
}

// ---- dropping -----------------------------------------------------------------------------------

std::string partition::row_of_message(std::uint64_t number) const {
  return schedule_.find(number)->due != 0 ? names_.row_key('t', number) : engine_.row_of(number);
}

/// The message becomes a dead letter, so that the operator can take the decision back.
void partition::drop_message(std::uint64_t number, const std::string& key, const std::string& row,
                             queue_report& to) {
  const partition_schedule::event* const known = schedule_.find(number);
  if (!known) return;
  pending_delivery p{*this, number, false};
  p.has_permit = false;
  if (known->due != 0) read_value(row, p.past);
  p.what.bytes = std::make_shared<const std::string>(known->due != 0 ? p.past.event : row);
  const bool is_read =
      key == row_of_message(number) && block_reader{p.what.bytes}.find(number, p.what.event);
  if (is_read && period_of(p) != 0) {
    to.refusal = "it is a periodic reminder, which only its actor can cancel";
  } else if (!is_read || !schedule_.take_out(number)) {
    to.refusal = "it is being delivered; repeat the command when that attempt has ended";
  } else {
    make_dead_letter(p, errc::stopped, false, "it was dropped by `coppice queue drop --waiting`");
    ++to.changed;
  }
}

// ---- extra retries ------------------------------------------------------------------------------

std::uint64_t partition::hasten_retries(const queue_call& c) {
  std::uint64_t count = 0;
  for (const auto& [number, history] : failed_->all()) {
    if (!is_selected(c, number, *schedule_.find(number))) continue;
    ++count;
    if (schedule_.is_delayed(number, here_.now())) failed_->request_for_operator(number);
  }
  if (count > 0) limiter_->allow_probe();
  return count;
}

void partition::pace_extra_retries(tick now) {
  constexpr tick build_poll_ms = 1'000;
  if (failed_->all().empty()) return;
  const node_context& context = context_of(here_);
  if (context.builds.own() != 0) {
    const std::uint64_t builds = context.builds.id();  // first, because it is published last
    if (context.builds.is_settled()) failed_->on_settled_builds(builds);
    if (context.nodes > 1) wake_at(now + build_poll_ms);
  }
  while (const auto next = failed_->next_requested()) {
    const std::uint64_t number = next->number;
    if (!schedule_.is_delayed(number, now)) {  // it is due or in flight
      failed_->cancel_request(number);
      continue;
    }
    if (!limiter_->extra_retries.try_begin(next->is_for_operator, now))
      return wake_at(now + extra_retry_pace::interval_ms);
    failed_->begin_extra(*next);
    schedule_.end_delay(number, now);
  }
}

void partition::end_extra_delivery(const pending_delivery& p, errc code, bool begun) {
  if (failed_->all().at(p.number).is_for_operator && (begun || code == errc::later))
    limiter_->extra_retries.on_answered(code == errc{}, here_.now());
}

void partition::fail_extra_retry(pending_delivery& p, retry_decision how, bool begun,
                                 std::string why) {
  end_extra_delivery(p, how.code, begun);
  record_failure({failure_type::extra_retry, here_, name(how.code), make_cause(why)});
  tick delay = record_extra_failure(
      limiter_->spec, p.past,
      {wall_now(), 1, static_cast<std::uint8_t>(how.code), begun, std::move(why)});
  if (failed_->continue_extra(p.number, how.code, begun))
    delay = failed_messages::extra_delivery_delay_ms;
  else p.past.builds = p.builds;
  store_retry(p, how, delay);
}

// ---- the report ---------------------------------------------------------------------------------

/// Keys and causes are not kept in memory, so the message's retry record is read.
void partition::report_failing(tick now) {
  constexpr tick read_interval_ms = 1'000;
  const auto oldest = failed_->oldest();
  if (!oldest || closed_ || state_.paused) return withdraw_failing_report();
  const tick since = oldest->first;
  const std::uint64_t number = oldest->second;
  if (const tick from = since + limiter_->spec.report_after.count(); now < from) {
    withdraw_failing_report();
    return wake_at(from);
  }
  if (report_.number == number && !report_.is_outdated) return;
  if (now < report_.next_read) return wake_at(report_.next_read);
  const bool is_new = report_.number != number;
  report_ = {.number = number, .next_read = now + read_interval_ms};
  look({names_.row_key('t', number)}, [this, number, since, is_new](const store::record& found) {
    retry_record stored;
    if (report_.number != number || !read_value(found.value, stored) || stored.causes.empty())
      return;
    block_reader block{std::make_shared<const std::string>(std::move(stored.event))};
    event_row e;
    block.next(e);
    message_content content = content_of(limiter_->message_type(), e);
    if (is_new)
      log(actor_, log_level::warning, "a message keeps failing",
          {{"queue", limiter_->spec.id},
           {"key", content.key},
           {"event", content.event},
           {"why", stored.causes.back().why}});
    limiter_->progress->set_failing(names_.index(),
                                    {since, std::move(content.key), std::move(content.event),
                                     std::move(stored.causes.back().why)});
  });
}

void partition::withdraw_failing_report() noexcept {
  if (std::exchange(report_.number, 0) != 0) limiter_->progress->clear_failing(names_.index());
}

}  // namespace coppice::detail
