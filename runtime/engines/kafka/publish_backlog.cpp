// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/publish_backlog_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail::kafka {

namespace {

/// An estimate of the record's share of a batch.
std::size_t batch_bytes(const publish_backlog::record& r) {
  constexpr std::size_t framing = 64;
  return framing + r.body.size() + r.names.size() + (r.with.key ? r.with.key->size() : 0) +
         r.with.event.size() + r.with.traceparent.size() + r.with.deferral.size();
}

}  // namespace

void publish_backlog::add(record r) {
  const std::uint64_t number = r.number;
  waiting_.emplace_hint(waiting_.end(), number, std::move(r));
}

const publish_backlog::record* publish_backlog::next(time_point now) {
  if (waiting_.empty() || is_interrupted_) return nullptr;
  if (now >= limited_until_) window_ = ceiling_ = unlimited;
  const record& first = waiting_.begin()->second;
  const bool fits = bytes_in_flight_ + batch_bytes(first) <= std::min(window_, ceiling_);
  return fits || in_flight_.empty() ? &first : nullptr;
}

void publish_backlog::mark_sent() {
  bytes_in_flight_ += batch_bytes(waiting_.begin()->second);
  in_flight_.insert(in_flight_.end(), waiting_.extract(waiting_.begin()));
}

publish_backlog::by_number::node_type publish_backlog::land(std::uint64_t number) {
  auto found = in_flight_.extract(number);
  if (found) bytes_in_flight_ -= batch_bytes(found.mapped());
  return found;
}

void publish_backlog::remember_stored(const record& r) {
  if (!is_interrupted_ || !r.with.key) return;
  std::uint64_t& last = last_stored_[*r.with.key];
  last = std::max(last, r.number);
}

void publish_backlog::confirm(std::uint64_t number) {
  const auto found = land(number);
  if (!found) return;
  remember_stored(found.mapped());
  // A batch from before the refusal says nothing about the records that are sent again.
  if (!is_interrupted_) window_ = std::min(window_ + batch_bytes(found.mapped()), unlimited);
}

void publish_backlog::fail(std::uint64_t number, bool may_be_stored) {
  if (const auto found = land(number); found && may_be_stored) remember_stored(found.mapped());
}

void publish_backlog::take_back(std::uint64_t number) { waiting_.insert(land(number)); }

void publish_backlog::limit_after(const numbers& batch, bool was_too_large, time_point now) {
  std::size_t bytes = 0;
  for (const std::uint64_t number : batch)
    if (const auto found = in_flight_.find(number); found != in_flight_.end())
      bytes += batch_bytes(found->second);
  if (was_too_large) ceiling_ = std::min(ceiling_, bytes / 2);
  if (batch.size() > 1) window_ = 0;
  limited_until_ = now + limit_lifetime;
}

publish_backlog::numbers publish_backlog::resume() {
  numbers overtaken;
  if (!std::exchange(is_interrupted_, false)) return overtaken;
  for (const auto& [number, r] : waiting_) {
    const auto last = r.with.key ? last_stored_.find(*r.with.key) : last_stored_.end();
    if (last != last_stored_.end() && last->second > number) overtaken.push_back(number);
  }
  for (const std::uint64_t number : overtaken) waiting_.erase(number);
  last_stored_.clear();
  return overtaken;
}

publish_backlog::numbers publish_backlog::take_expired(time_point now) {
  numbers expired;
  while (!waiting_.empty() && waiting_.begin()->second.expires <= now)
    expired.push_back(waiting_.extract(waiting_.begin()).key());
  return expired;
}

void publish_backlog::expire_all() {
  for (by_number* const records : {&waiting_, &in_flight_})
    for (auto& [number, r] : *records) r.expires = time_point::min();
}

}  // namespace coppice::detail::kafka
