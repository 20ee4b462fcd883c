// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/storage/queue_survey_private.hpp>

#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <array>
#include <string_view>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::string_view queue_rows_root = "q/", reminder_rows_root = "w/";
/// In this order, because one cause should get one warning, and the most specific one.
constexpr std::array surveyed_roots{subscription_root, removal_root, queue_rows_root, outbox_root,
                                    reminder_rows_root};

}  // namespace

std::optional<std::string> owner_of_inbox(const std::string& queue) {
  constexpr std::string_view suffix = ".inbox";
  if (queue.size() <= suffix.size() || !queue.ends_with(suffix)) return std::nullopt;
  return queue.substr(0, queue.size() - suffix.size());
}

queue_survey::queue_survey(served_ids served)
    : served_(std::move(served)), cursor_(surveyed_roots.front()) {
  for (const std::set<std::string>* ids : {&served_.queues, &served_.groups})
    for (const std::string& id : *ids) inboxes_.insert(derived_id(id, ".inbox"));
}

std::optional<store::look> queue_survey::question() const {
  constexpr std::uint32_t rows_per_read = 100;
  if (root_ == surveyed_roots.size()) return std::nullopt;
  return store::look{
      {}, rows_per_read, cursor_, end_of_prefix(std::string{surveyed_roots[root_]}), true};
}

void queue_survey::take(const store::record& answer) {
  if (answer.rows.empty()) {
    if (++root_ < surveyed_roots.size()) cursor_ = surveyed_roots[root_];
    return;
  }
  const std::size_t id_at = surveyed_roots[root_].size();
  for (const store::piece& row : answer.rows) {
    if (row.key < cursor_) continue;
    cursor_ = row.key + '\0';
    const std::size_t end = row.key.find('/', id_at);
    if (end != std::string::npos &&
        examine(from_key_segment(row.key.substr(id_at, end - id_at)), row.key))
      cursor_ = end_of_prefix(row.key.substr(0, end + 1));
  }
}

bool queue_survey::examine(const std::string& id, const std::string& key) {
  const std::string_view root = surveyed_roots[root_];
  if (root == subscription_root || root == removal_root) {
    const auto name = subscription_in_key(key);
    if (!name || !stored_.insert(*name).second) return false;
    subscribed_.insert(name->queue);
    if (root == removal_root) found_.removals.insert(*name);
    else if (!served_.queues.contains(name->queue)) found_.subscriptions.insert(*name);
    return false;
  }
  if (root == queue_rows_root) {
    if (served_.queues.contains(id) || inboxes_.contains(id)) return true;
    if (!is_message_row(key)) return false;
    if (const auto owner = owner_of_inbox(id)) found_.receivers.insert(*owner);
    else found_.unserved.insert(id);
  } else if (!served_.has_receiver(id) && !subscribed_.contains(id) &&
             !found_.unserved.contains(id)) {
    found_.receivers.insert(id);
  }
  return true;
}

void queue_findings::erase_served(const served_ids& served) {
  for (const std::string& id : served.queues) unserved.erase(id);
  std::erase_if(receivers, [&](const std::string& id) { return served.has_receiver(id); });
  std::erase_if(subscriptions,
                [&](const subscription_name& s) { return served.queues.contains(s.queue); });
}

std::vector<std::string> queue_findings::sentences() const {
  std::vector<std::string> all;
  all.reserve(unserved.size() + unmatched.size() + subscriptions.size() + removals.size() +
              receivers.size());
  for (const std::string& id : unserved)
    all.push_back("the store holds messages or dead letters of the queue '" + id +
                  "', which no running node serves; run a node with that queue until it is empty");
  for (const std::string& id : unmatched)
    all.push_back("the [[queue]] entry '" + id +
                  "' matches no queue of a running node, so its broker is "
                  "not used; correct its name or remove it");
  for (const subscription_name& s : subscriptions)
    all.push_back("no running node serves the subscription '" + s.queue + "' of the topic '" +
                  s.topic + "', so publishers get `limit` once it is full; start a node that " +
                  "serves it, or remove it with " + removal_command(s));
  for (const subscription_name& s : removals)
    all.push_back("the removal of the subscription '" + s.queue + "' of the topic '" + s.topic +
                  "' has not finished; if it was interrupted, repeat " + removal_command(s));
  for (const std::string& id : receivers)
    all.push_back("the store holds messages, reminders or dead letters for '" + id +
                  "', which no running node serves; run a node with the durable group, topic or " +
                  "queue that had this id until they are handled");
  return all;
}

}  // namespace coppice::detail
