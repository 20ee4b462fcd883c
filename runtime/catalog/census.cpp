// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/catalog/census_private.hpp>

#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/durable/detail/receiver.hpp>
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/durable/reminder_cancellation_private.hpp>
#include <coppice/runtime/durable/reply_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/queue/detail/partition_actor.hpp>

#include <algorithm>
#include <memory>

namespace coppice::detail {

namespace {

constexpr std::size_t max_entries = 10'000;
constexpr std::string_view inbox_suffix = ".inbox";

std::string receiver_of_queue(const std::string& queue) {
  return queue.ends_with(inbox_suffix) ? queue.substr(0, queue.size() - inbox_suffix.size())
                                       : queue;
}

/// The id in a key `<root>/<id>/<rest>`, and the rest. The id is empty for any other key.
std::pair<std::string, std::string_view> split_row_key(std::string_view key) {
  const std::size_t end = key.find('/', 2);
  if (end == std::string_view::npos || key[1] != '/') return {};
  return {from_key_segment(key.substr(2, end - 2)), key.substr(end + 1)};
}

/// Later releases may append fields.
bool is_partition_record(const stored_record& record) {
  const schema& own = schema_of<partition_state>();
  return record.shape.starts_with("{i,i,b,[s],i,[{") && !shapes_differ(own.shape, record.shape);
}

/// The block in a row of a partition; empty if it has none.
std::string block_in(char kind, const std::string& value) {
  if (kind == 'e') return value;
  if (retry_record retry; kind == 't' && read_value(value, retry)) return std::move(retry.event);
  std::pair<std::tuple<>, std::string> letter;
  return kind == 'd' && read_value(value, letter) ? letter.second : std::string{};
}

}  // namespace

bool stored_schemas::has_records(const std::string& group) const {
  return std::ranges::any_of(entries, [&group](const catalog_entry& x) {
    return x.role == data_role::state && x.id == group;
  });
}

bool belongs_to(const std::string& stored, const std::string& declared) {
  return stored == declared || stored == receiver_of_queue(declared) ||
         stored == receiver_of_queue(derived_id(declared, inbox_suffix));
}

void schema_census::add(const store::piece& row) {
  const auto [id, rest] = split_row_key(row.key);
  if (id.empty()) return;
  switch (row.key.front()) {
    case 'm':
    case 's': return add_record(id, rest, row.value);
    case 'o':
    case 'w': return add_outbox_row(id, row.value);
    case 'q': return add_queue_row(id, rest, row.value);
    case 'i':
      if (!is_block_of_replies(row.key)) add_idempotency_row(id, row.value);
      else if (std::vector<reply_entry> block; read_value(row.value, block))
        for (const reply_entry& each : block) add_idempotency_row(id, each.value);
      return;
    case 'u': return note({from_key_segment(rest), data_role::subscription, id});
    case 'k':
      if (row.key == removed_fields_key(id)) add_removed_fields(id, row.value);
      else if (recorded_keys keys;
               row.key == recorded_keys::row_key(id) && read_value(row.value, keys))
        keys_[id].recorded = std::move(keys);
      else if (catalog_entry x; read_value(row.value, x) && x.id == id)
        registered_[x.identity()] = x;
      return;
    default: return;
  }
}

void schema_census::skip_range_of(std::string_view key) {
  const std::string id = split_row_key(key).first;
  const char root = key.front();
  if (root == 's' || root == 'm') skipped_.emplace(id, data_role::state);
  if (root == 'i' || root == 's')
    skipped_.insert({{id, data_role::request}, {id, data_role::reply}});
  if (root == 'o' || root == 'q') skipped_.emplace(receiver_of_queue(id), data_role::message);
  if (root == 'w' || root == 'q') skipped_.emplace(receiver_of_queue(id), data_role::reminder);
  if (root == 'q') skipped_.emplace(receiver_of_queue(id), data_role::dead_letter);
}

void schema_census::unskip_events_of(const std::string& id) {
  std::erase_if(skipped_, [&id](const auto& range) {
    return belongs_to(range.first, id) &&
           (range.second == data_role::message || range.second == data_role::reminder);
  });
}

void schema_census::note(const catalog_entry& entry) {
  const std::uint64_t identity = entry.identity();
  if (found_.size() < max_entries) found_.try_emplace(identity, entry);
  else has_overflowed_ = true;
}

/// The home is read first, and the copies on other shards may lag behind it.
void schema_census::add_removed_fields(const std::string& id, const std::string& value) {
  if (!removed_.contains(id)) read_value(value, removed_[id]);
}

void schema_census::add_record(const std::string& id, std::string_view key,
                               const std::string& value) {
  dedup_table table;
  const auto record = parse_record(value, table);
  if (!record || record->erased) return;
  for (const reply_entry& each : table.replies.all) add_idempotency_row(id, each.value);
  if (is_partition_record(*record)) {
    reader from = bounded_reader(record->state);
    if (partition_state state; key.size() <= 2 && decode(from, state))
      schema_tables_[{id, std::string{key}}] = std::move(state.shapes);
    return;
  }
  note({id, data_role::state, {}, std::string{record->shape}, record->names});
  if (!is_collection_id(id) && !has_overflowed_) keys_[id].add_record(from_key_segment(key));
  if (has_versions(record->shape) && has_outdated_forms(record->state) &&
      is_well_formed(record->shape)) {
    const schema_node first = first_version_of(parse_shape(record->shape));
    note({id, data_role::state, {}, shape_text(first), names_in(first, record->names)});
  }
}

void schema_census::add_outbox_row(const std::string& id, const std::string& value) {
  outbox_row row;
  if (!read_value(value, row)) return;
  if (!row.shape.empty()) return note({id, data_role::message, row.event, row.shape, row.names});
  for (const outbox_row::message& message : row.messages)
    add_wrapped(id, message.body, data_role::message);
}

void schema_census::add_queue_row(const std::string& queue, std::string_view rest,
                                  const std::string& value) {
  const std::size_t end = rest.find('/');
  if (end == std::string_view::npos || end + 1 == rest.size()) return;
  const char kind = rest[end + 1];
  const data_role role = kind == 'd' ? data_role::dead_letter : data_role::message;
  const std::string id = receiver_of_queue(queue);
  block_reader block{std::make_shared<const std::string>(block_in(kind, value))};
  for (event_row e; block.next(e);)
    if (id == queue || !add_wrapped(id, e.body, role))
      used_numbers_.emplace(partition_id{queue, rest.substr(0, end)}, e.shape, role);
}

bool schema_census::add_wrapped(const std::string& id, std::string_view body, data_role role) {
  stored_message x;
  if (!read_value(body, x) || !x.shape.starts_with('{')) return false;
  if (x.fields.empty()) return is_cancellation(x);  // which no build has to decode
  if (role == data_role::message && !x.reminder.empty()) role = data_role::reminder;
  note({id, role, x.event, x.shape, x.names});
  return true;
}

void schema_census::add_idempotency_row(const std::string& id, const std::string& value) {
  idempotency_record row;
  if (!read_value(value, row) || row.fingerprint.empty()) return;
  const std::string request = request_name(row.fingerprint.front());
  // Earlier releases stored no schemas. An empty struct still shows that version 1 is needed.
  if (row.event_shape.empty()) row.event_shape = row.reply_shape = "{}";
  note({id, data_role::request, request, row.event_shape, row.event_names});
  note({id, data_role::reply, request, row.reply_shape, row.reply_names});
}

schema_census::entry_map schema_census::found() const {
  entry_map all = found_;
  auto tables = schema_tables_;
  for (const auto& [of, number, role] : used_numbers_) {
    std::vector<std::string>& table = tables[of];
    if (number >= table.size() || table[number].empty()) continue;
    const stored_schema x = schema_table{table, schema_of<partition_state>()}.at(number);
    const catalog_entry entry{receiver_of_queue(of.first), role, std::string{x.event},
                              std::string{x.shape}, std::string{x.names}};
    all.try_emplace(entry.identity(), entry);
  }
  return all;
}

stored_schemas schema_census::summary() const {
  entry_map all = found();
  for (const auto& [identity, entry] : registered_) {
    const auto covers = [&x = entry](const auto& range) {
      return range.second == x.role && belongs_to(range.first, x.id);
    };
    // Only the catalog knows an event's key.
    if (all.contains(identity) || entry.role == data_role::broker_message ||
        std::ranges::any_of(skipped_, covers))
      all[identity] = entry;
  }
  stored_schemas sum{{}, removed_, skipped_.empty() && !has_overflowed_, keys_};
  for (auto& [identity, entry] : all) sum.entries.push_back(std::move(entry));
  return sum;
}

}  // namespace coppice::detail
