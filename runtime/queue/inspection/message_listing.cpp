// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/inspection/message_listing_private.hpp>

#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/queue/detail/partition.hpp>
#include <coppice/runtime/queue/detail/placement.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>
#include <coppice/runtime/queue/detail/schema_table.hpp>

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <set>
#include <utility>

namespace coppice::detail {

namespace {

/// Reads the rows of a page. Those of one partition and section are usually neighbours, so one scan
/// fetches many of them. It keeps only the latest scan of each partition.
class located_rows {
 public:
  using value_ptr = std::shared_ptr<const std::string>;

  located_rows(const inspection_access& cluster, const std::vector<message_location>& page)
      : cluster_(cluster) {
    for (const message_location& each : page) wanted_[range_of(each)].insert(each.row);
  }

  /// Null: the row no longer exists.
  result<value_ptr> value_at(const message_location& where) {
    std::map<std::string, value_ptr>& scanned = scanned_[range_of(where).second];
    if (const auto known = scanned.find(where.row); known != scanned.end()) return known->second;
    const std::set<std::string>& wanted = wanted_.at(range_of(where));
    const auto left = std::distance(wanted.find(where.row), wanted.end());
    auto found =
        cluster_.read({{}, static_cast<std::uint32_t>(left), where.row, *wanted.rbegin() + '\0'});
    if (!found) return found.error();
    scanned.clear();
    for (store::piece& row : found->rows)
      scanned[row.key] = std::make_shared<const std::string>(std::move(row.value));
    return scanned[where.row];
  }

 private:
  using range = std::pair<message_position::section, std::uint64_t>;
  static range range_of(const message_location& x) { return {x.at.in, x.at.number % queue_lanes}; }

  const inspection_access& cluster_;
  std::map<range, std::set<std::string>> wanted_;
  std::map<std::uint64_t, std::map<std::string, value_ptr>> scanned_;  ///< by partition
};

/// Copies the history from a retry record or a dead letter, and returns the block with the message.
std::string take_history(message_position::section in, const std::string& row,
                         listed_message& into) {
  if (in == message_position::section::dead) {
    dead_event letter;
    read_value(row, letter);
    into.is = listed_message::stage::dead_letter;
    into.attempts = letter.what.tries;
    into.causes = std::move(letter.what.causes);
    return std::move(letter.event);
  }
  retry_record record;
  read_value(row, record);
  into.is = listed_message::stage::awaiting_retry;
  into.failing_since = failing_since(record);
  into.attempts = record.tries;
  into.causes = std::move(record.causes);
  return std::move(record.event);
}

/// The partitions have compared only hashes, and have not filtered their dead letters.
bool matches_query(const message_query& query, const event_row& e, const message_content& content,
                   bool is_inbox) {
  if (query.sender && content.sender != *query.sender && e.sender != sender_hash(*query.sender))
    return false;
  if (!query.key || content.key == *query.key) return true;
  // The key that orders it may be a broker's, or that of another build.
  return !is_inbox && e.key == order_hash(*query.key) && e.key != order_hash(content.key);
}

/// The entries of the `schema_table` of the message's partition. Empty if they cannot be read.
std::vector<std::string> partition_schemas(const inspection_access& cluster,
                                           const listed_message& of) {
  const auto found =
      cluster.read({actor_record_key(of.queue, std::to_string(of.number % queue_lanes))});
  if (!found) return {};
  dedup_table unused;
  const auto record = parse_record(found->value, unused);
  if (!record || record->erased) return {};
  reader from = bounded_reader(record->state);
  partition_state state;
  if (!decode(from, state)) return {};
  return std::move(state.shapes);
}

std::string payload_of(const inspection_access& cluster, const listed_message& message,
                       queued_type type, const event_row& e) {
  std::vector<std::string> schemas = partition_schemas(cluster, message);
  const stored_schema stored =
      e.shape < schemas.size() ? schema_table{schemas, *type.fields}.at(e.shape) : stored_schema{};
  return message_as_json(cluster.home, message.queue, type, stored, e.body);
}

std::optional<listed_message> message_in_row(const inspection_access& cluster,
                                             const message_query& query,
                                             const message_location& where,
                                             located_rows::value_ptr row) {
  listed_message message{.queue = query.queue, .number = where.at.number};
  const bool is_in_block = where.at.in == message_position::section::untried;
  if (!is_in_block)
    row = std::make_shared<const std::string>(take_history(where.at.in, *row, message));
  block_reader block{std::move(row)};
  event_row e;
  const bool is_found = is_in_block ? block.find(where.at.number / queue_lanes, e) : block.next(e);
  if (!is_found) return std::nullopt;

  const queued_type type = queue_registry::of(cluster.home).type_of(query.queue);
  message.content = content_of(type, e);
  if (!matches_query(query, e, message.content,
                     is_same_event(type.event, *inbox_message_type().event)))
    return std::nullopt;
  message.enqueued = ms_of(e.born) + e.born_ms;
  if (where.is_in_flight) message.is = listed_message::stage::in_flight;
  if (message.is == listed_message::stage::awaiting_retry)
    message.next_attempt = cluster.wall_now + where.due_in;
  if (query.number != 0) message.payload = payload_of(cluster, message, type, e);
  return message;
}

}  // namespace

queue_question message_query::question(queue_call::verb what) const {
  const message_filter filter{.key = key ? order_hash(*key) : 0,
                              .sender = sender ? sender_hash(*sender) : 0,
                              .after = after,
                              .limit = limit + 1,  // to learn whether another page follows
                              .with_dead_letters = with_dead_letters};
  return {.queue = queue, .what = what, .number = number, .filter = filter};
}

std::string missing_partitions(const message_query& query, const queue_report& report) {
  const std::uint32_t asked = query.number == 0 ? queue_lanes : 1;
  const std::string of_queue = " of the partitions of '" + query.queue + "'";
  if (report.lanes < asked)
    return std::to_string(asked - report.lanes) + of_queue +
           " did not answer; check `coppice status` and try again";
  return {};
}

result<message_page> list_messages(const inspection_access& cluster, const message_query& query) {
  auto report = cluster.ask(query.question(queue_call::verb::locate));
  if (!report) return report.error();
  message_page page{.is_paused = report->paused, .gap = missing_partitions(query, *report)};
  std::vector<message_location>& located = report->located;
  if (located.size() > query.limit) {
    located.resize(query.limit);
    page.next = located.back().at;
  }
  located_rows rows{cluster, located};
  for (const message_location& where : located) {
    const auto row = rows.value_at(where);
    if (!row) return row.error();
    if (auto message = *row ? message_in_row(cluster, query, where, *row) : std::nullopt)
      page.messages.push_back(std::move(*message));
    if (cluster.is_out_of_time() && &where != &located.back()) {
      page.next = where.at;
      break;
    }
  }
  return page;
}

}  // namespace coppice::detail
