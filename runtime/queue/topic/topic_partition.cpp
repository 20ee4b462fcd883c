// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_partition.hpp>

#include <coppice/actors/detail/bounded_reader.hpp>
#include <coppice/actors/detail/deferral_scope.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/admission_private.hpp>
#include <coppice/runtime/queue/outbox/outgoing_private.hpp>
#include <coppice/runtime/queue/topic/subscription_private.hpp>

namespace coppice::detail {

std::optional<store::look> topic_publisher::question() {
  // Subscriptions that no build declares any more count until they are removed.
  constexpr std::uint32_t most_stored = 20 * max_subscriptions;
  if (read_at_ && here_.now() - *read_at_ < subscription_cache_ms) return std::nullopt;
  read_at_ = here_.now();
  const std::string all = subscription_key(topic_->id, {});
  return store::look{{}, most_stored, all, end_of_prefix(all)};
}

store::address topic_publisher::store_for_question() const {
  const auto& shards = durable_registry::of(here_.home()).sharded;
  return shards ? shards->whole : record_.store_address();
}

void topic_publisher::take(const store::record& found) {
  const std::size_t name_at = subscription_key(topic_->id, {}).size();
  stored_.clear();
  for (const store::piece& row : found.rows) {
    subscription_record stored{queue_options{}.capacity};
    read_value(row.value, stored);
    stored_[from_key_segment(std::string_view{row.key}.substr(name_at))] = stored.most;
  }
  merge_subscriptions();
}

/// One that this node declares counts before it is stored.
void topic_publisher::merge_subscriptions() {
  topic_context::subscriptions all = declared_;
  all.insert(stored_.begin(), stored_.end());
  subscribers_.clear();
  for (const auto& [queue, most] : all) {
    subscribers_.push_back(
        {durable_registry::of(here_.home()).backlog_of(here_.home(), queue), most});
    subscribers_.back().backlog->limit = most;
  }
}

result<done> topic_publisher::publish(const encoded_event& event) {
  if (topic_->copy_declared(declared_version_, declared_)) merge_subscriptions();
  // A message from a newer build keeps the fields that this build does not know.
  stored_schema schema = event.own.as_stored();
  std::string_view fields = event.text();
  if (const stored_message* const stored = record_.stored_in_turn()) {
    schema = {stored->shape, stored->names, schema.event};
    fields = stored->fields;
  } else if (const call_mark* const mark = record_.mark(); mark && mark->original) {
    schema = {mark->original->shape, names_of(*mark->original), schema.event};
    fields = mark->original->fields;
  }
  outbox_buffer& outbox = record_.outbox();
  result<void> fits = check_storable(event.type, event.own, fields, event.failure);
  if (fits) fits = check_turn_size(outbox, fields.size() * subscribers_.size());
  if (!fits) return fits.error();
  for (const subscriber& s : subscribers_)
    if (s.backlog->size() >= s.most) return backlog_is_full(*s.backlog, s.most);
  record_.will_add_rows();
  const deferral_scope forwarded;
  for (const subscriber& s : subscribers_) {
    if (schema == event.own.as_stored())
      record_.will_store(s.backlog->id, {data_role::message, &event.own});
    else record_.will_store_message(s.backlog->id, schema);
    outbox.add(message_for_queue(s.backlog, outbox.sender(), event.key, schema, fields));
  }
  send_to_feeds(event);
  return done{};
}

void topic_publisher::send_to_feeds(const encoded_event& event) {
  for (cell_ptr& feed : topic_->feeds()) {
    reader from = bounded_reader(event.fields);
    if (node* const copy = event.type.wire->decode_event(from))
      record_.defer(new deferred_send{std::move(feed), copy});
  }
}

}  // namespace coppice::detail
