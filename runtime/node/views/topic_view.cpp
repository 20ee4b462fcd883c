// SPDX-License-Identifier: BSD-3-Clause
// Topics and their stored subscriptions, for the admin API.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/detail/topic_context.hpp>

#include <chrono>
#include <map>
#include <optional>
#include <utility>

namespace coppice {

namespace {

/// Nothing: this node's tree does not have the topic.
std::optional<detail::topic_context::subscriptions> declared_subscriptions(
    coppice::system& home, const std::string& topic) {
  const auto own = detail::queue_registry::of(detail::core_of(home)).find_topic(topic);
  if (!own) return std::nullopt;
  detail::topic_context::subscriptions all;
  std::uint64_t version = 0;
  own->copy_declared(version, all);
  return all;
}

bool declares_subscription(coppice::system& home, const detail::subscription_name& name) {
  const auto own = declared_subscriptions(home, name.topic);
  return own && own->contains(name.queue);
}

}  // namespace

detail::topic_admin::access api_view::topic_access() {
  return {[this](store::look question) { return read_store(std::move(question)); },
          [this](store::change what) -> result<store::written> {
            const auto engine = of_.store->engine();
            auto outcome = outside{*of_.home}.ask(engine, std::move(what), std::chrono::seconds{4});
            if (!outcome) return detail::naming_silent_shards(outcome.error(), silent_shards());
            return outcome;
          },
          [] {
            return std::chrono::duration_cast<std::chrono::milliseconds>(
                std::chrono::steady_clock::now().time_since_epoch());
          }};
}

/// A tree that is starting may not have declared its subscriptions yet.
result<void> api_view::check_tree_is_up() const {
  if (of_.tree_now() && of_.tree->up()) return {};
  return error{errc::later, "the node is starting or stopping; try again later"};
}

result<std::vector<http::topic_row>> api_view::topics() {
  if (const auto up = check_tree_is_up(); !up) return up.error();
  if (!of_.store->is_open()) return std::vector<http::topic_row>{};
  const auto stored = topic_admin_.list();
  if (!stored) return stored.error();
  std::map<std::string, std::map<std::string, http::topic_row::subscription>> found;
  for (const detail::topic_admin::listed& s : *stored)
    found[s.name.topic][s.name.queue] = {
        .removing = s.is_being_removed, .waiting = s.waiting, .more = s.has_more};
  const detail::served_ids served = of_.audit.served();
  for (const std::string& id : served.groups)
    if (declared_subscriptions(*of_.home, id)) found[id];
  std::vector<http::topic_row> all;
  for (auto& [topic, subscriptions] : found) {
    if (const auto own = declared_subscriptions(*of_.home, topic))
      for (const auto& [queue, most] : *own) subscriptions[queue].declared = true;
    all.push_back({topic});
    for (auto& [queue, row] : subscriptions) {
      row.name = queue;
      row.served = served.queues.contains(queue);
      all.back().subscriptions.push_back(std::move(row));
    }
  }
  return all;
}

result<http::removal_step> api_view::unsubscribe(const std::string& topic,
                                                 const std::string& subscription) {
  if (const auto up = check_tree_is_up(); !up) return up.error();
  if (!of_.store->is_open()) return error{errc::not_found, "this node does not use the store"};
  const detail::subscription_name name{topic, subscription};
  const std::string which = "the subscription '" + subscription + "' of '" + topic + "'";
  const char* const advice =
      ": remove its `subscribe` from the program, restart the nodes, and "
      "try again";
  if (declares_subscription(*of_.home, name))
    return error{errc::running, "this node still declares " + which + advice};
  // A peer announces only its queues. If this node has the queue too, it is a plain one by now.
  const bool is_own =
      detail::durable_registry::of(detail::core_of(*of_.home)).receiver_named(subscription) !=
      nullptr;
  if (!is_own && of_.audit.served().has_receiver(subscription))
    return error{errc::running, "a running node still serves '" + subscription +
                                    "'; if it is a subscription of '" + topic + "'" + advice};
  if (const auto usable = check_shards_answer(all_shards); !usable) return usable.error();
  const auto step = topic_admin_.remove(name, is_own);
  if (!step) return step.error();
  return http::removal_step{step->is_done, step->wait, step->discarded, step->keeps_rows};
}

}  // namespace coppice
