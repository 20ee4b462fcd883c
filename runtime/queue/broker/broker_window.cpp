// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_window.hpp>

#include <coppice/actors/detail/lasting_limit_private.hpp>

#include <algorithm>

namespace coppice::detail {

using namespace std::chrono_literals;

namespace {

/// The time limit for a publisher confirm. The queue may have lost its leader or its majority.
constexpr std::chrono::milliseconds broker_timeout = 1'500ms;
/// The reconnect backoff. The first retry is immediate, and each later delay doubles.
constexpr std::chrono::milliseconds first_reconnect_delay = 100ms, max_reconnect_delay = 5s;

}  // namespace

error as_publish_error(const error& why) {
  // A message that is too large gets the same code as with the store.
  if (why.code() == errc::invalid) return exceeded(lasting_limit::service, to_string(why.why()));
  return why.code() == errc::unreachable ? error_access::refusal(why) : why;
}

void broker_window::add(std::string body, reply_slot<done> slot, event_broker::headers with) {
  bytes_ += body.size();
  all_.push_back({++last_, std::move(body), std::move(slot), std::move(with)});
}

void broker_window::lose(const std::string& why, actions& to) {
  open_ = proven_ = false;
  to.lost = true;
  to.trouble = why;
  next_try_ = clock_() + backoff_;
  backoff_ = std::clamp(2 * backoff_, first_reconnect_delay, max_reconnect_delay);
}

std::optional<broker_window::message> broker_window::remove_confirmed(std::uint64_t number) {
  // Confirms arrive roughly in publishing order, so the search is short.
  const auto at = std::find_if(all_.begin(), all_.end(),
                               [number](const message& p) { return p.number == number; });
  if (at == all_.end()) return std::nullopt;
  message found = std::move(*at);
  all_.erase(at);
  bytes_ -= found.body.size();
  --in_flight_;
  last_progress_ = clock_();
  return found;
}

void broker_window::receive(actions& to) {
  auto received = to_->poll();
  if (!received) return lose(received.error().why()->what, to);
  for (const std::uint64_t number : received->kept)
    if (auto p = remove_confirmed(number)) to.kept.push_back(std::move(p->slot));
  for (const auto& [number, why] : received->failed) {
    if (why.code() != errc::invalid) received->refused.push_back(number);
    else if (auto p = remove_confirmed(number))
      to.failed.push_back({std::move(p->slot), as_publish_error(why)});
  }
  for (const std::uint64_t number : received->refused)
    if (auto p = remove_confirmed(number)) {
      to.to_store.push_back(std::move(*p));
      refuses_ = true;
    }
  to.events = std::move(received->events);
  to.warning = std::move(received->warning);
  if (!refuses_ && (!to.kept.empty() || !to.events.empty())) {
    proven_ = true;
    backoff_ = 0ms;
  }
  // The queue is full, or the connection uses a lost leader and will be rejected indefinitely.
  if (refuses_ && in_flight_ == 0) lose("the broker rejects published messages", to);
  else if (in_flight_ > 0 && clock_() - last_progress_ > broker_timeout)
    lose("the broker has confirmed no publish for 1.5 s", to);
}

void broker_window::send(actions& to) {
  const std::size_t most = refuses_ ? 0 : proven_ ? max_in_flight : 1;
  while (in_flight_ < std::min(most, all_.size())) {
    if (in_flight_ == 0) last_progress_ = clock_();
    const message& next = all_[in_flight_++];
    const auto sent = to_->publish(next.number, next.body, next.with);
    if (sent) continue;
    if (sent.error().code() != errc::invalid) return lose(sent.error().why()->what, to);
    if (auto p = remove_confirmed(next.number))
      to.failed.push_back({std::move(p->slot), as_publish_error(sent.error())});
  }
}

broker_window::actions broker_window::advance(std::uint32_t prefetch) {
  actions next;
  if (!failed_.empty()) lose(std::exchange(failed_, {}), next);
  if (open_ && prefetch != prefetch_) {  // a planned reconnect, without backoff
    open_ = false;
    next.lost = true;
  }
  if (open_) receive(next);
  // Do not reconnect in the call that lost the connection: connecting may block, and the store can
  // take the messages now.
  if (!open_ && !next.lost && clock_() >= next_try_) {
    const auto opened = to_->open(prefetch_ = prefetch);
    open_ = opened.has_value();
    refuses_ = false;
    if (!open_) lose(opened.error().why()->what, next);
  }
  if (open_) send(next);
  if (!open_) in_flight_ = 0;  // their outcome is unknown
  if (!open_ || !proven_ || refuses_)
    while (all_.size() > in_flight_) {
      bytes_ -= all_.back().body.size();
      next.to_store.push_back(std::move(all_.back()));
      all_.pop_back();
    }
  if (next.lost) next.events.clear();
  return next;
}

void broker_window::acknowledge(std::uint64_t tag) {
  if (!open_) return;  // the broker redelivers the message
  if (const auto said = to_->acknowledge(tag); !said) failed_ = said.error().why()->what;
}

}  // namespace coppice::detail
