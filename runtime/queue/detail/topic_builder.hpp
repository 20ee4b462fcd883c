// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/builder.hpp>
#include <coppice/runtime/queue/detail/topic_partition.hpp>

#include <concepts>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::detail {

/// Registers the topic with its node.
std::shared_ptr<topic_context> declare_topic(const cell& parent, const group_spec& spec,
                                             const event_type& event, const schema& fields);
/// Null unless `address` is a topic's.
std::shared_ptr<topic_context> find_topic(core& home, const cell* address);
/// Throws `bad_result` unless `address` is a topic's.
std::shared_ptr<topic_context> topic_at(const cell& parent, const cell* address,
                                        std::string_view subscription);
/// Adds the actor that stores a subscription.
void add_subscription(children& to, topic_context& topic, const queue_spec& spec);
/// Tells the other nodes whether this feed has listeners, or that it is ready for a drain.
void announce_feed(cell& feed, bool has_listeners);
void release_feed(cell& feed);

/// Sends a topic's messages to the volatile subscriptions of its node. The nodes know each other's
/// feeds as they know the replicas of a group.
template <request_event E>
class topic_feed final : public actor<E, listener_added, group_peers, get_group_state> {
 public:
  explicit topic_feed(std::shared_ptr<topic_context> topic) : topic_(std::move(topic)) {}

  void started() { on(listener_added{}); }
  void on(const listener_added&) {
    listeners_ = topic_->listeners();
    observers_ = topic_->observers();
    announce_feed(*this->cell_, is_needed());
  }
  done on(const E& event) {
    for (const cell_ptr& listener : listeners_) listener->send(new event_node<E>(E(event)));
    for (const topic_context::observer& call : observers_) call(&event);
    return {};
  }
  done on(const group_peers& elsewhere) {
    topic_->set_remote_feeds(elsewhere.all);
    if (elsewhere.leaving) release_feed(*this->cell_);
    return {};
  }
  group_state on(const get_group_state&) const {
    const std::uint32_t count = is_needed() ? 1 : 0;
    return {count, count};
  }

 private:
  bool is_needed() const noexcept { return !listeners_.empty() || !observers_.empty(); }

  const std::shared_ptr<topic_context> topic_;
  std::vector<cell_ptr> listeners_;
  std::vector<topic_context::observer> observers_;
};

/// The bodies of `children::topic` and `children::subscribe`.
template <class E>
struct topic_builder {
  static ref<E> add(children& to, const group_spec& spec) {
    constexpr bool replies_done = requires { requires std::same_as<typename E::reply, done>; };
    constexpr bool has_name = !wire_name<E>().empty();
    static_assert(replies_done,
                  "coppice: a topic acknowledges an event when it is stored, not when it is "
                  "handled: give the event `using reply = coppice::done;`");
    static_assert(has_name || !replies_done,
                  "coppice: a published event outlives this program: give it a `static constexpr "
                  "std::string_view name`");
    if constexpr (replies_done && has_name) {
      const auto topic =
          declare_topic(*detail_ref::get(to.self()), spec, event_type_of<E>, schema_of<E>());
      const auto feed = to.add<topic_feed<E>>(
          {.id = derived_id(spec.id, ".feed"), .capacity = lane::max_capacity}, topic);
      topic->set_feed(cell_ptr{detail_ref::get(feed)});
      const auto partitions = to.keyed<topic_partition<E>>(spec, topic);
      return detail_ref::make<ref<E>>(detail_ref::get(partitions));
    } else {
      return {};
    }
  }

  static void subscribe(children& to, const queue_spec& spec, const ref<E>& address,
                        const ref<E>& consumer) {
    const auto topic = topic_at(*detail_ref::get(to.self()), detail_ref::get(address), spec.id);
    to.queue<E>(spec, consumer);
    declare_subscription(detail_ref::get(to.self())->home(), spec.id, topic->id);
    add_subscription(to, *topic, spec);
  }

  static void subscribe_volatile(children& to, std::string_view id, const ref<E>& address,
                                 const ref<E>& listener) {
    const auto topic = topic_at(*detail_ref::get(to.self()), detail_ref::get(address), id);
    if (listener) topic->add_listener(std::string{id}, cell_ptr{detail_ref::get(listener)});
  }
};

}  // namespace coppice::detail
