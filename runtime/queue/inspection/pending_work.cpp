// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/inspection/pending_work_private.hpp>

#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <algorithm>
#include <iterator>
#include <optional>
#include <utility>

namespace coppice::detail {

namespace {

/// Throws `bad_result` if the store does not answer.
class pending_work_search {
 public:
  pending_work_search(const inspection_access& cluster, receiver_ptr group, std::string key)
      : cluster_(cluster),
        group_(std::move(group)),
        key_(std::move(key)),
        sender_(key_segment(group_->backlog->id) + '/' + key_segment(key_)) {}

  /// Follows the way of a message, so one that moves on meanwhile is not missed.
  pending_work run() && {
    read_reminders();
    for (std::size_t shard = 0; shard < cluster_.shards; ++shard) search_outbox(shard);
    const std::vector<std::string> all = queues_.ids();
    for (const std::string& queue : all)
      if (leads_to_group(queue))
        search_queue({.queue = queue, .key = receiver_key()}, found_.incoming);
    for (const std::string& queue : all)
      if (may_have_delivered_) search_queue({.queue = queue, .sender = sender_}, found_.outgoing);
    join_due_reminders();
    limit(found_.incoming, "incoming messages");
    limit(found_.outgoing, "outgoing messages");
    return std::move(found_);
  }

 private:
  bool leads_to_group(const std::string& queue) const {
    return queue == group_->queue.id || queues_.consumer_of(queue) == group_->address->path();
  }
  /// A singleton receives the messages of all keys.
  std::optional<std::string> receiver_key() const {
    return group_->what == receiver::kind::singleton ? std::nullopt : std::optional{key_};
  }
  void add_gap(std::string text) {
    if (!text.empty() && std::ranges::count(found_.gaps, text) == 0)
      found_.gaps.push_back(std::move(text));
  }
  void limit(std::vector<listed_message>& list, const std::string& what) {
    if (list.size() <= pending_work::max_listed) return;
    std::stable_partition(list.begin(), list.end(),
                          [](const listed_message& x) { return !x.causes.empty(); });
    list.resize(pending_work::max_listed);
    add_gap("only " + std::to_string(list.size()) + " of the " + what + " are listed");
  }

  void read_reminders() {
    const std::string& id = group_->backlog->id;
    const store::record record = cluster_.read({actor_record_key(id, key_)}).value();
    dedup_table table;
    if (!parse_record(record.value, table))
      return add_gap("the reminders are missing, because the record cannot be read");
    may_have_delivered_ = record.value.empty() || table.outbox.counter != 0;
    for (const auto& [name, reminder] : table.outbox.reminders)
      found_.reminders.push_back(
          {.is = listed_message::stage::scheduled,
           .queue = group_->queue.id,
           .content = {.key = key_, .reminder = name, .nonce = reminder.nonce},
           .next_attempt = reminder.due,
           .due = reminder.due});
    std::ranges::stable_sort(found_.reminders, {}, &listed_message::due);
    limit(found_.reminders, "reminders");
    for (listed_message& each : found_.reminders) {
      if (cluster_.is_out_of_time()) return;
      const store::record stored =
          cluster_.read({reminder_key(id, each.due, each.content.nonce, sender_)}).value();
      if (outbox_row row; read_value(stored.value, row) && !row.messages.empty())
        each.content = content_of(inbox_message_type(), row.messages.front().body);
    }
  }

  /// A reminder that is due is a message in the inbox, which has its attempts and causes.
  void join_due_reminders() {
    for (listed_message& reminder : found_.reminders) {
      const auto message = std::ranges::find_if(found_.incoming, [&](const listed_message& x) {
        return x.content.reminder == reminder.content.reminder &&
               x.content.nonce == reminder.content.nonce;
      });
      if (message == found_.incoming.end()) continue;
      message->due = reminder.due;
      reminder = std::move(*message);
      found_.incoming.erase(message);
    }
  }

  /// The outbox is nearly empty unless a queue is full or not served.
  void search_outbox(std::size_t shard) {
    constexpr std::uint32_t rows_per_scan = 1'000, max_scans = 10;
    store::look scan{
        {}, rows_per_scan, std::string{outbox_root}, end_of_prefix(std::string{outbox_root})};
    for (std::uint32_t i = 0; i < max_scans && !cluster_.is_out_of_time(); ++i) {
      const auto found =
          cluster_.shards > 1 ? cluster_.read_shard(shard, scan) : cluster_.read(scan);
      if (!found && cluster_.shards > 1)
        return add_gap("the outbox was searched only in part: " + to_string(found.error().why()));
      const store::record& page = found.value();
      if (page.rows.empty()) return;
      for (const store::piece& row : page.rows) take_outbox_row(row);
      scan.from = page.rows.back().key + '\0';
    }
    add_gap("the outbox has a backlog, and only a part of it was searched");
  }

  void take_outbox_row(const store::piece& stored) {
    const auto key = parse_outbox_key(stored.key);
    if (!key) return;
    const receiver_ptr to = durable_registry::of(cluster_.home).receiver_named(key->receiver);
    const std::string queue = to ? to->queue.id : key->receiver;
    const bool is_outgoing = key->sender == sender_;
    const bool is_for_group = leads_to_group(queue);
    outbox_row row;
    if ((!is_outgoing && !is_for_group) || !read_value(stored.value, row)) return;
    const queued_type type =
        row.shape.empty() ? inbox_message_type() : queues_.type_of(key->receiver);
    for (const outbox_row::message& each : row.messages) {
      listed_message message{.is = listed_message::stage::in_outbox, .queue = queue};
      message.content =
          type.event ? content_of(type, each.body) : message_content{.event = row.event};
      message.content.sender = key->sender;
      const bool is_incoming = is_for_group && (!receiver_key() || message.content.key == key_);
      if (is_incoming && found_.incoming.size() <= pending_work::max_listed)
        found_.incoming.push_back(message);
      if (is_outgoing && found_.outgoing.size() <= pending_work::max_listed)
        found_.outgoing.push_back(message);
    }
  }

  void search_queue(message_query query, std::vector<listed_message>& into) {
    const std::string queue = "the queue '" + query.queue + "'";
    if (cluster_.is_out_of_time()) return add_gap("no time was left to search " + queue);
    query.limit = message_query::max_limit;
    query.with_dead_letters = true;
    auto page = list_messages(cluster_, query);
    if (!page) return add_gap(queue + " was not searched: " + page.error().message());
    add_gap(std::move(page->gap));
    if (page->next)
      add_gap(queue +
              " was searched only in part; see `coppice queue waiting` and `coppice queue dead`");
    std::ranges::move(page->messages, std::back_inserter(into));
  }

  const inspection_access& cluster_;
  const queue_registry& queues_ = queue_registry::of(cluster_.home);
  const receiver_ptr group_;
  const std::string key_, sender_;
  bool may_have_delivered_ = true;
  pending_work found_;
};

}  // namespace

result<pending_work> find_pending_work(const inspection_access& cluster, const std::string& group,
                                       const std::string& key) try {
  receiver_ptr declared = durable_registry::of(cluster.home).receiver_named(group);
  // A group with checkpoints has neither an outbox nor an inbox.
  if (!declared && durable_registry::of(cluster.home).rows_of(group)) return pending_work{};
  if (!declared) return error{errc::not_found, "this node has no durable group '" + group + "'"};
  return pending_work_search{cluster, std::move(declared), key}.run();
} catch (const bad_result& failure) {
  return failure.error();
}

}  // namespace coppice::detail
