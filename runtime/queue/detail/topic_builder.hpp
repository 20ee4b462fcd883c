// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/builder.hpp>
#include <coppice/runtime/queue/detail/topic_feed.hpp>
#include <coppice/runtime/queue/detail/topic_partition.hpp>

#include <concepts>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::detail {

/// Registers the topic with its node.
std::shared_ptr<topic_context> declare_topic(const cell& parent, const group_options& spec);
/// Null unless `address` is a topic's.
std::shared_ptr<topic_context> find_topic(core& home, const cell* address);
/// Throws `bad_result` unless `address` is a topic's.
std::shared_ptr<topic_context> topic_at(const cell& parent, const cell* address,
                                        std::string_view subscription);
/// Adds the actor that stores a subscription.
void add_subscription(children& to, topic_context& topic, const queue_options& spec);

/// The bodies of `children::topic` and `children::subscribe`.
template <class E>
struct topic_builder {
  static ref<E> add(children& to, const group_options& spec) {
    constexpr bool replies_done = requires { requires std::same_as<typename E::reply, done>; };
    constexpr bool has_name = !wire_name<E>().empty();
    static_assert(replies_done,
                  "coppice: a topic acknowledges an event when it is stored, not when it is "
                  "handled: give the event `using reply = coppice::done;`");
    static_assert(has_name || !replies_done,
                  "coppice: a published event outlives this program: give it a `static constexpr "
                  "std::string_view name`");
    if constexpr (replies_done && has_name) {
      const auto topic = declare_topic(*detail_ref::get(to.self()), spec);
      const auto feed = to.add<topic_feed<E>>(
          {.id = derived_id(spec.id, ".feed"), .capacity = lane::max_capacity}, topic);
      topic->set_feed(cell_ptr{detail_ref::get(feed)});
      const auto partitions = to.keyed<topic_partition<E>>(spec, topic);
      return detail_ref::make<ref<E>>(detail_ref::get(partitions));
    } else {
      return {};
    }
  }

  static void subscribe(children& to, const queue_options& spec, const ref<E>& address,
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
