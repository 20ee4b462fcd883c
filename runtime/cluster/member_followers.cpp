// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/member_followers_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

member_followers::member_followers(const std::vector<coppice::member>& initial, bool is_retried)
    : backlog_limit_(is_retried ? max_backlog : 0) {
  for (const coppice::member& m : initial)
    current_.push_back({m.name, m.incarnation, opinion::unknown, m.opinion, m.reason});
}

bool member_followers::add(const ref<member_changed>& who) {
  cell* const address = detail_ref::get(who);
  const std::lock_guard lock{mutex_};
  remove_ended();
  auto known = std::ranges::find_if(
      followers_, [address](const follower& f) { return f.address.get() == address; });
  if (known == followers_.end()) {
    if (followers_.size() >= max_followers) return false;
    known = followers_.insert(known, follower{cell_ptr{address}});
  }
  known->backlog.insert(known->backlog.end(), current_.begin(), current_.end());
  flush(*known);
  return true;
}

void member_followers::publish(const member_changed& change) {
  const std::lock_guard lock{mutex_};
  for (member_changed& m : current_)
    if (m.node == change.node)
      m = {change.node, change.incarnation, opinion::unknown, change.to, change.reason};
  remove_ended();
  for (follower& f : followers_) {
    f.backlog.push_back(change);
    flush(f);
  }
}

void member_followers::retry() {
  const std::lock_guard lock{mutex_};
  if (!std::exchange(has_backlog_, false)) return;
  for (follower& f : followers_) flush(f);
}

/// A follower with a backlog stays until `flush` has counted those events as dead letters.
void member_followers::remove_ended() {
  std::erase_if(followers_, [](const follower& f) {
    return f.address->state() == cell_state::ended && f.backlog.empty();
  });
}

void member_followers::flush(follower& to) {
  for (; !to.backlog.empty(); to.backlog.pop_front()) {
    node* const event = new event_node<member_changed>(member_changed{to.backlog.front()});
    const lane::outcome outcome = to.address->push(event);
    if (outcome == lane::outcome::put) continue;
    const bool is_full = outcome == lane::outcome::full || outcome == lane::outcome::heavy;
    if (is_full && to.backlog.size() <= backlog_limit_) {
      destroy(event);
      has_backlog_ = true;
      return;
    }
    // `send` admits the event if the starting actor itself follows, and else counts a dead letter.
    to.address->send(event);
  }
}

}  // namespace coppice::detail
