// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/timeline_private.hpp>

#include <coppice/actors/detail/clipped.hpp>

#include <algorithm>
#include <utility>

namespace coppice::dashboard {

namespace {

/// A cause ends in ` (at PATH#INCARNATION)`, and the number changes with each restart.
std::string without_incarnations(std::string text) {
  for (std::size_t at = text.find('#', text.find(" (at ")); at != std::string::npos;) {
    const std::size_t end = text.find_first_not_of("0123456789", at + 1);
    const bool is_incarnation = end != std::string::npos && text[end] == ')';
    if (is_incarnation) text.erase(at, end - at);
    at = text.find('#', is_incarnation ? text.find(" (at ", at) : at + 1);
  }
  return text;
}

}  // namespace

std::string_view name_of(event_kind kind) noexcept {
  constexpr std::array<std::string_view, event_kinds> names{
      "crash", "restart", "parked",     "gave_up",       "member", "failover", "overload",
      "mode",  "action",  "dependency", "process_crash", "hang",   "failure",  "refusal"};
  return names[static_cast<std::size_t>(kind)];
}

void timeline::add(timeline_event event) {
  event.subject = detail::clipped(event.subject, max_text_bytes);
  event.text = detail::clipped(event.text, max_text_bytes);
  event.id = ++last_id_;
  std::deque<timeline_event>& events = by_kind_[static_cast<std::size_t>(event.kind)];
  const auto last = std::find_if(events.begin(), events.end(),
                                 [&](const auto& e) { return e.subject == event.subject; });
  if (last != events.end() &&
      without_incarnations(last->text) == without_incarnations(event.text) &&
      event.at_ms - last->at_ms < repeat_within_ms) {
    event.count += last->count;
    if (event.trace.empty()) event.trace = std::move(last->trace);
    events.erase(last);
  }
  events.push_front(std::move(event));
  if (events.size() > max_events_per_kind) events.pop_back();
}

std::vector<timeline_event> timeline::newest_first() const {
  std::vector<timeline_event> all;
  for (const auto& events : by_kind_) all.insert(all.end(), events.begin(), events.end());
  std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.id > b.id; });
  return all;
}

}  // namespace coppice::dashboard
