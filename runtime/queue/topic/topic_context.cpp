// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_context.hpp>

#include <coppice/runtime/queue/topic/subscription_private.hpp>

#include <utility>

namespace coppice::detail {

void topic_context::declare(const std::string& queue, std::uint64_t most) {
  const std::lock_guard lock{mutex_};
  if (declared_.size() >= max_subscriptions && !declared_.contains(queue))
    throw bad_result{error{errc::limit, "topic \"" + id + "\": it can have at most " +
                                            std::to_string(max_subscriptions) + " subscriptions"}};
  declared_[queue] = most;
  ++version_;
}

bool topic_context::copy_declared(std::uint64_t& version, subscriptions& to) const {
  const std::lock_guard lock{mutex_};
  if (std::exchange(version, version_) == version_) return false;
  to = declared_;
  return true;
}

void topic_context::set_feed(cell_ptr own) {
  const std::lock_guard lock{mutex_};
  std::swap(own_feed_, own);
}

void topic_context::set_remote_feeds(const std::vector<group_peer>& all) {
  std::vector<cell_ptr> feeds;
  feeds.reserve(all.size());
  for (const group_peer& peer : all) feeds.emplace_back(detail_ref::get(peer.group));
  const std::lock_guard lock{mutex_};
  remote_feeds_.swap(feeds);
}

void topic_context::add_listener(const std::string& name, cell_ptr listener) {
  std::unique_lock lock{mutex_};
  std::swap(listeners_[name], listener);
  const cell_ptr feed = own_feed_;
  lock.unlock();
  if (feed) feed->send(new event_node<listener_added>({}));
}

std::vector<cell_ptr> topic_context::listeners() const {
  const std::lock_guard lock{mutex_};
  std::vector<cell_ptr> all;
  all.reserve(listeners_.size());
  for (const auto& [name, listener] : listeners_) all.push_back(listener);
  return all;
}

void topic_context::set_observer(const std::string& name, observer call) {
  std::unique_lock lock{mutex_};
  if (call) observers_[name] = std::move(call);
  else observers_.erase(name);
  const cell_ptr feed = own_feed_;
  lock.unlock();
  if (feed && feed->state() != cell_state::ended) feed->send(new event_node<listener_added>({}));
}

std::vector<topic_context::observer> topic_context::observers() const {
  const std::lock_guard lock{mutex_};
  std::vector<observer> all;
  all.reserve(observers_.size());
  for (const auto& [name, call] : observers_) all.push_back(call);
  return all;
}

std::vector<cell_ptr> topic_context::feeds() const {
  const std::lock_guard lock{mutex_};
  std::vector<cell_ptr> all = remote_feeds_;
  if (own_feed_ && !(listeners_.empty() && observers_.empty())) all.push_back(own_feed_);
  return all;
}

void topic_context::release_addresses() {
  topic_context released{id};  // destroyed without the lock
  const std::lock_guard lock{mutex_};
  std::swap(own_feed_, released.own_feed_);
  remote_feeds_.swap(released.remote_feeds_);
  listeners_.swap(released.listeners_);
}

}  // namespace coppice::detail
