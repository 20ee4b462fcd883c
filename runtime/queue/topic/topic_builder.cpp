// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_builder.hpp>

#include <coppice/actors/readiness.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/topic/subscription_private.hpp>
#include <coppice/supervision/detail/owned_subtree.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

struct store_subscription {};
struct subscription_known {};

/// Stores a subscription. Its node is ready once the partitions on all nodes know about it.
class subscription_writer final : public actor<store_subscription, subscription_known> {
 public:
  subscription_writer(std::string key, std::uint64_t most, store::address at)
      : key_(std::move(key)), most_(most), store_(std::move(at)) {}

  void started() {
    ready(*this, false, "is storing its subscription");
    on(store_subscription{});
  }
  void on(const store_subscription&) {
    ask(store_, store::look{key_}, longest_wait).then([this](const result<store::record>& found) {
      if (found) update(*found);
      else send_after(retry_delay, store_subscription{});
    });
  }
  /// The store may go back in time, and nodes that do not declare the subscription need its record.
  void on(const subscription_known&) {
    if (!std::exchange(is_known_, true)) ready(*this);
    if (context_of(*cell_).nodes > 1) send_after(check_interval, store_subscription{});
  }

 private:
  static constexpr milliseconds retry_delay{100}, check_interval{5'000};

  void update(const store::record& found) {
    if (is_known_ && found.version != 0) return on(subscription_known{});  // keeps a newer capacity
    const std::int64_t now = wall_time(*this).time_since_epoch() / milliseconds{1};
    subscription_record stored{0, now};
    read_value(found.value, stored);
    if (std::exchange(stored.most, most_) == most_)
      return wait_for_caches(std::max<std::int64_t>(now - stored.since, 0));
    ask(store_, store::change{key_, found.version, row_value(stored)}, longest_wait)
        .then([this](const result<store::written>& outcome) {
          if (outcome && outcome->version != 0) wait_for_caches(0);
          else send_after(retry_delay, store_subscription{});
        });
  }

  /// `age`: of the record, in milliseconds.
  void wait_for_caches(std::int64_t age) {
    if (!durable_registry::has_other_writers(cell_->home()) || age > subscription_cache_ms)
      return on(subscription_known{});
    send_after(milliseconds{subscription_cache_ms + 1 - age}, subscription_known{});
  }

  const std::string key_;
  const std::uint64_t most_;
  const store::address store_;
  bool is_known_ = false;
};

std::shared_ptr<topic_context> declare_topic(const cell& parent, const group_options& spec) {
  refuse_in_subtree(parent, "topic", spec.id);
  if (const auto valid = validate(spec); !valid) throw bad_result{valid.error()};
  if (spec.rank != 0)
    throw bad_result{error{errc::invalid,
                           "topic \"" + spec.id + "\": `rank` is " + std::to_string(spec.rank) +
                               ", but only singletons and keyed groups have ranks: remove it, and "
                               "use `role` to choose the topic's nodes",
                           parent.path()}};
  auto topic = std::make_shared<topic_context>(spec.id);
  queue_registry::of(parent.home()).add_topic(spec.id, topic);
  return topic;
}

std::shared_ptr<topic_context> find_topic(core& home, const cell* address) {
  const receiver_ptr known = address ? durable_registry::of(home).receiver_at(*address) : nullptr;
  if (!known || known->what != receiver::kind::topic) return nullptr;
  return queue_registry::of(home).find_topic(known->backlog->id);
}

std::shared_ptr<topic_context> topic_at(const cell& parent, const cell* address,
                                        std::string_view subscription) {
  refuse_in_subtree(parent, "subscription", subscription);
  if (auto topic = find_topic(parent.home(), address)) return topic;
  throw bad_result{error{errc::invalid,
                         "subscription \"" + std::string{subscription} +
                             "\": its second argument must be the ref that `children::topic` "
                             "has returned, and its third the consumer",
                         parent.path()}};
}

void add_subscription(children& to, topic_context& topic, const queue_options& spec) {
  topic.declare(spec.id, spec.capacity);
  to.add<subscription_writer>(
      derived_id(spec.id, ".subscription"), subscription_key(topic.id, spec.id), spec.capacity,
      durable_registry::of(detail_ref::get(to.self())->home()).open_store());
}

}  // namespace coppice::detail
