// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/detail/event_feed.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// Whether the feed's mailbox may have refused messages. `kib`: the weight of the current message.
///
/// A mailbox does not tell its actor what it has refused. But if n messages have filled its bytes,
/// then one of them, times the number of messages from it on, has at least 1 / (1 + ln n) of those
/// bytes. That is more than a sixteenth at any capacity.
bool may_have_overflowed(const cell& feed, std::uint32_t kib) noexcept {
  const std::uint64_t messages = std::uint64_t{feed.depth()} + 1;
  return messages >= lane::max_capacity / 2 ||
         (messages > 1 && messages * kib * 1'024 >= feed.home().mailbox_bytes / 16);
}

}  // namespace

// Replaced addresses are released without the lock, because that may run a user's destructors.

void feed_context::set_feed(cell_ptr own) {
  const std::lock_guard lock{mutex_};
  std::swap(own_feed_, own);
}

cell_ptr feed_context::own_feed() const {
  const std::lock_guard lock{mutex_};
  return own_feed_;
}

void feed_context::set_peers(const group_peers& elsewhere) {
  std::vector<cell_ptr> all;
  all.reserve(elsewhere.all.size());
  for (const group_peer& peer : elsewhere.all) all.emplace_back(detail_ref::get(peer.group));
  {
    const std::lock_guard lock{mutex_};
    remote_feeds_.swap(all);
    ++version_;
  }
  is_drained_ = elsewhere.leaving;
  if (elsewhere.leaving) report_missed();
}

void feed_context::add_listener(const std::string& name, cell_ptr listener) {
  {
    const std::lock_guard lock{mutex_};
    std::swap(listeners_[name], listener);
    ++version_;
  }
  tell_feed();
}

void feed_context::set_observer(const std::string& name, observer call) {
  {
    const std::lock_guard lock{mutex_};
    if (call) observers_[name] = std::move(call);
    else observers_.erase(name);
    ++version_;
  }
  tell_feed();
}

void feed_context::tell_feed() const {
  const cell_ptr feed = own_feed();
  if (feed && feed->state() != cell_state::ended && feed->accepts(event_type_of<listener_added>))
    feed->send(new event_node<listener_added>({}));
}

void feed_context::refresh(receivers& copy) const {
  if (copy.version == version_) return;
  receivers now;
  const std::lock_guard lock{mutex_};
  for (const auto& [name, listener] : listeners_) now.listeners.push_back(listener);
  for (const auto& [name, call] : observers_) now.observers.push_back(call);
  now.version = version_;
  std::swap(copy, now);
}

std::vector<cell_ptr> feed_context::feeds() const {
  const std::lock_guard lock{mutex_};
  std::vector<cell_ptr> all = remote_feeds_;
  if (own_feed_ && !(listeners_.empty() && observers_.empty())) all.push_back(own_feed_);
  return all;
}

void feed_context::set_running(bool runs) {
  has_stopped_ = !runs;
  if (!runs) report_missed();
}

void feed_context::report_missed() const {
  receivers now;
  refresh(now);
  for (const observer& call : now.observers) call(nullptr);
}

void feed_context::release_addresses() {
  feed_context released;
  const std::lock_guard lock{mutex_};
  std::swap(own_feed_, released.own_feed_);
  remote_feeds_.swap(released.remote_feeds_);
  listeners_.swap(released.listeners_);
}

feed_fanout::feed_fanout(cell& here, feed_context& shared) : here_(here), shared_(shared) {
  shared_.set_running(true);
}

feed_fanout::~feed_fanout() { shared_.set_running(false); }

void feed_fanout::publish(const feed_event& event) {
  shared_.refresh(to_);
  if (may_have_overflowed(here_, event.kib))
    for (const feed_context::observer& call : to_.observers) call(nullptr);
  for (const cell_ptr& listener : to_.listeners) {
    const deferral_scope forwarded;
    listener->send(event.copy(event.value));
  }
  for (const feed_context::observer& call : to_.observers) call(event.value);
}

bool feed_fanout::has_receivers() {
  shared_.refresh(to_);
  return !to_.listeners.empty() || !to_.observers.empty();
}

}  // namespace coppice::detail
