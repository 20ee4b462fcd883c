// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/topic/topic_admin_private.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

std::string removal_key(const subscription_name& name) {
  return std::string{removal_root} + key_segment(name.topic) + '/' + key_segment(name.queue);
}

std::uint32_t messages_in_row(const store::piece& row) {
  const auto key = row.key.starts_with(outbox_root) ? parse_outbox_key(row.key) : std::nullopt;
  return key ? key->messages : 0;
}

error stored_again(const subscription_name& name) {
  return error{errc::running, "a node has just stored the subscription '" + name.queue + "' of '" +
                                  name.topic + "' again; `coppice topic` shows its state"};
}

}  // namespace

std::optional<subscription_name> subscription_in_key(std::string_view key) {
  key.remove_prefix(key.find('/') + 1);
  const std::size_t end = key.find('/');
  if (end == std::string_view::npos) return std::nullopt;
  return subscription_name{from_key_segment(key.substr(0, end)),
                           from_key_segment(key.substr(end + 1))};
}

std::string removal_command(const subscription_name& name) {
  return "`coppice topic unsubscribe " + name.topic + ' ' + name.queue + " --yes`";
}

result<topic_admin::subscriptions> topic_admin::read_all() const {
  constexpr std::uint32_t rows_per_read = 1'000, most_stored = 100'000;
  subscriptions all;
  // A subscription that was stored again during its removal is an ordinary one.
  for (const std::string_view root : {subscription_root, removal_root}) {
    const std::string end = end_of_prefix(std::string{root});
    for (std::string from{root};;) {
      const auto page = to_.read({{}, rows_per_read, from, end});
      if (!page) return page.error();
      if (page->rows.empty()) break;
      for (const store::piece& row : page->rows)
        if (auto name = subscription_in_key(row.key))
          all.try_emplace(std::move(*name), stored{root == removal_root, row.value});
      if (all.size() > most_stored)
        return error{errc::failed, "the store has more than 100000 subscriptions"};
      from = page->rows.back().key + '\0';
    }
  }
  return all;
}

result<std::vector<topic_admin::listed>> topic_admin::list() const {
  const auto found = read_all();
  if (!found) return found.error();
  std::vector<listed> all;
  std::uint32_t rows_left = 5 * max_counted_rows;
  for (const auto& [name, what] : *found) {
    all.push_back({name, what.is_being_removed});
    if (const auto counted = count_waiting(all.back(), rows_left); !counted) return counted.error();
  }
  return all;
}

/// `rows_left` limits the whole listing, but every subscription gets one page.
result<void> topic_admin::count_waiting(listed& of, std::uint32_t& rows_left) const {
  constexpr std::uint32_t fewest_rows = 100;
  const std::string prefix = outbox_prefix(of.name.queue);
  std::uint32_t allowed = std::clamp(rows_left, fewest_rows, max_counted_rows);
  for (std::string from = prefix;;) {
    const auto page = to_.read({{}, allowed + 1, from, end_of_prefix(prefix), true});
    if (!page) return page.error();
    if (page->rows.empty()) return {};
    for (const store::piece& row : page->rows) {
      of.has_more = allowed == 0;
      if (of.has_more) return {};
      of.waiting += messages_in_row(row);
      --allowed;
      if (rows_left > 0) --rows_left;
    }
    from = page->rows.back().key + '\0';
  }
}

result<topic_admin::progress> topic_admin::remove(const subscription_name& name,
                                                  bool queue_is_used) {
  const auto all = read_all();
  if (!all) return all.error();
  std::erase_if(seen_, [&all](const auto& x) { return !all->contains(x.first); });
  const auto found = all->find(name);
  if (found == all->end())
    return error{errc::not_found, "the topic '" + name.topic + "' has no stored subscription '" +
                                      name.queue + "'; `coppice topic` shows them all"};
  if (!found->second.is_being_removed) {
    if (const auto begun = begin_removal(name); !begun) return begun.error();
    seen_.erase(name);
  }
  auto& [since, value] = seen_.try_emplace(name, to_.now(), found->second.value).first->second;
  if (std::exchange(value, found->second.value) != found->second.value) since = to_.now();
  if (const auto left = since + settle_time - to_.now(); left.count() > 0)
    return progress{.wait = left};

  // Rows do not name their topic, so they are deleted only if no other sender can have added any.
  const bool has_other_senders =
      queue_is_used || std::any_of(all->begin(), all->end(), [&name](const auto& other) {
        return other.first.queue == name.queue && !other.second.is_being_removed &&
               other.first.topic != name.topic;
      });
  const bool is_shared = has_other_senders && rules_.keep_shared_rows;
  auto step = is_shared ? result<progress>{progress{.is_done = true, .keeps_rows = true}}
                        : discard_rows(name, outbox_prefix(name.queue));
  // The partitions' records stay, so that numbers keep rising if the queue is added again.
  if (step && step->is_done && !is_shared)
    step = discard_rows(name, "q/" + key_segment(name.queue) + '/');
  if (!step || !step->is_done) return step;
  if (const auto ended = delete_rows(name, {{removal_key(name), {}}}); !ended) return ended.error();
  seen_.erase(name);
  return step;
}

result<void> topic_admin::begin_removal(const subscription_name& name) const {
  const std::string key = subscription_key(name.topic, name.queue);
  const auto record = to_.read({key});
  if (!record) return record.error();
  if (record->version == 0) return {};  // another node has begun it
  const auto outcome =
      to_.write({key, record->version, {}, false, {{removal_key(name), record->value}}});
  if (!outcome) return outcome.error();
  if (outcome->version == 0)
    return error{errc::running, "the subscription '" + name.queue + "' of '" + name.topic +
                                    "' has just changed; check `coppice topic` and try again"};
  return {};
}

result<void> topic_admin::delete_rows(const subscription_name& name,
                                      std::vector<store::piece> rows) const {
  const auto outcome =
      to_.write({subscription_key(name.topic, name.queue), 0, {}, false, std::move(rows)});
  if (!outcome) return outcome.error();
  if (outcome->version == 0) return stored_again(name);
  return {};
}

/// It is done only if it finds no row, so that a failure of the last step loses no count.
result<topic_admin::progress> topic_admin::discard_rows(const subscription_name& name,
                                                        const std::string& prefix) const {
  constexpr std::uint32_t rows_per_change = 50;  // fits into one etcd transaction
  constexpr std::chrono::milliseconds longest_step{500};
  const auto until = to_.now() + longest_step;
  progress step;
  std::string from = prefix;
  do {
    auto page = to_.read({{}, rows_per_change, from, end_of_prefix(prefix), true});
    if (!page) return page.error();
    if (page->rows.empty()) {
      step.is_done = from == prefix;
      break;
    }
    from = page->rows.back().key + '\0';
    for (store::piece& row : page->rows) {
      step.discarded += messages_in_row(row);
      row.value.clear();
    }
    if (const auto deleted = delete_rows(name, std::move(page->rows)); !deleted)
      return deleted.error();
  } while (to_.now() < until);
  return step;
}

/// Rows are `q/<queue>/<partition>/<kind>/...`; see docs/internals/queues.md.
bool is_message_row(std::string_view key) {
  const std::size_t end = key.find('/', 2);
  const std::size_t kind_at = end == std::string_view::npos ? end : key.find('/', end + 1);
  if (kind_at == std::string_view::npos) return false;
  const std::string_view kind = key.substr(kind_at, 3);
  return kind == "/e/" || kind == "/t/" || kind == "/d/";
}

}  // namespace coppice::detail
