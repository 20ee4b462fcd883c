// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/broker/ordered_window_private.hpp>

#include <utility>

namespace coppice::detail {

void ordered_window::attach_names(const std::string& names) {
  names_ = names;
  to_.attach_names(names_);
}

void ordered_window::add(message m) {
  m.number = ++last_;
  bytes_ += m.body.size();
  unsent_.push_back(std::move(m));
}

void ordered_window::fail(message& m, const error& why, broker_window::actions& to) {
  bytes_ -= m.body.size();
  to.failed.push_back({std::move(m.slot), as_publish_error(why)});
}

void ordered_window::receive(broker_window::actions& to) {
  const auto received = to_.poll();
  if (!received) return;  // `outage` has the reason, and each publish still gets its outcome
  to.warning = received->warning;
  for (const std::uint64_t number : received->kept)
    if (auto found = in_flight_.extract(number)) {
      bytes_ -= found.mapped().body.size();
      to.kept.push_back(std::move(found.mapped().slot));
    }
  for (const auto& [number, why] : received->failed)
    if (auto found = in_flight_.extract(number)) fail(found.mapped(), why, to);
}

std::optional<error> ordered_window::send(tick now, broker_window::actions& to) {
  constexpr tick confirm_timeout = 1'000;
  if (!open_) {
    if (const auto opened = to_.open(0); !opened) return opened.error();
    open_ = true;
  }
  if (auto outage = to_.outage()) return outage;
  for (; !unsent_.empty() && in_flight_.size() < broker_window::max_in_flight;
       unsent_.pop_front()) {
    message& m = unsent_.front();
    if (m.deadline <= now) {
      fail(m, error{errc::unreachable, "the broker has not accepted the event in time"}, to);
      continue;
    }
    if (m.names) to_.attach_names(*m.names);
    const auto sent = to_.publish(m.number, m.body, m.with);
    if (m.names) to_.attach_names(names_);
    if (in_flight_.empty()) last_progress_ = now;
    if (sent) in_flight_.emplace(m.number, std::move(m));
    else if (sent.error().code() == errc::invalid) fail(m, sent.error(), to);
    else return sent.error();
  }
  // One partition without a leader fills the window in the end.
  if (unsent_.empty() || now - last_progress_ < confirm_timeout) return std::nullopt;
  return error{errc::unreachable, "the broker has confirmed no publish for a second"};
}

/// Fails the messages whose deadlines come before the next call, so that callers learn the cause.
void ordered_window::expire(tick now, const error& why, broker_window::actions& to) {
  constexpr tick interval = 100, margin = 350;
  if (now < next_expiry_) return;
  next_expiry_ = now + interval;
  const error unsent{errc::unreachable, why.why()};
  std::deque<message> remaining;
  for (message& m : unsent_) {
    if (closes_at_ || m.deadline - margin <= now) fail(m, unsent, to);
    else remaining.push_back(std::move(m));
  }
  unsent_ = std::move(remaining);
}

broker_window::actions ordered_window::advance(tick now) {
  broker_window::actions next;
  if (open_) receive(next);
  if (!next.kept.empty()) last_progress_ = now;
  if (const auto outage = send(now, next)) {
    next.trouble = outage->why()->what;
    expire(now, *outage, next);
  }
  if (!closes_at_ || now < *closes_at_) return next;
  const std::string why = "the queue has stopped before the broker confirmed the event";
  for (auto& [number, m] : std::exchange(in_flight_, {})) fail(m, error{errc::timeout, why}, next);
  for (message& m : std::exchange(unsent_, {})) fail(m, error{errc::unreachable, why}, next);
  return next;
}

}  // namespace coppice::detail
