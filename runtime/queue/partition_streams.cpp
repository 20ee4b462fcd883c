// SPDX-License-Identifier: BSD-3-Clause
// How a partition holds the records of a partitioned broker. They keep their offsets, so durable
// consumers recognise them whether they come from the store or from the broker.
#include <coppice/runtime/queue/partition_private.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>

namespace coppice::detail {

stream_state partition::sync(const stream_sync& request) {
  record_.will_change();
  const stream_table::stream stream = streams_->ledgers.try_emplace(request.stream).first;
  stream_ledger& ledger = stream->second;
  ledger.update(request);
  streams_->changed.insert(request.stream);
  std::uint32_t accepted = 0;
  for (const moved_record& r : request.records) {
    if (!ledger.has(r.offset)) {
      if (is_congested() || !take_room()) break;
      const std::uint64_t number = append_record(request.stream, r);
      ledger.open(r.offset, r.key);
      streams_->positions[number] = {stream, r.offset, r.key};
      write(names_.row_key('p', number), position_row{request.stream, r.offset, r.key});
    }
    ++accepted;
  }
  watch_quota();
  stream_state state = ledger.state(state_.last - schedule_.size());
  state.accepted = accepted;
  return state;
}

std::uint64_t partition::append_record(const std::string& stream, const moved_record& r) {
  constexpr std::size_t excerpt_bytes = 1'000;
  if (r.fields.size() <= max_foreign_bytes())
    return append(r.key, schemas_.number_of({r.shape, r.names, r.event}), r.fields, r.trace);
  log(actor_, log_level::error,
      "a record is too large for the store, and becomes a dead letter with only its first bytes",
      {{"queue", limiter_->spec.id},
       {"stream", stream},
       {"offset", r.offset},
       {"bytes", r.fields.size()}});
  return append(r.key, schemas_.number_of({}), row_value(r.fields.substr(0, excerpt_bytes)),
                r.trace);
}

void partition::write_streams() {
  for (const std::string& name : std::exchange(streams_->changed, {}))
    record_.add_row_to_commit(
        {names_.prefix() + "q/" + name, row_value(streams_->ledgers[name].row())});
}

/// Requires the messages and the origins of the dead letters.
void partition::load_streams(std::vector<store::piece>& rows) {
  for (const store::piece& row : rows)
    if (stream_row stored; names_.kind_in(row.key) == 'q' && read_value(row.value, stored))
      streams_->ledgers.emplace(row.key.substr(names_.prefix().size() + 2), stored);
  for (store::piece& row : rows) {
    if (names_.kind_in(row.key) != 'p') continue;
    const std::uint64_t number = names_.number_in(row.key);
    position_row stored;
    // An older release leaves the row behind when it removes the message.
    if (!ledger_.is_open(number) || !read_value(row.value, stored)) {
      if (!is_commit_full()) erase(std::move(row.key));  // otherwise when it next opens
      continue;
    }
    const stream_table::stream stream = streams_->ledgers.try_emplace(stored.stream).first;
    stream->second.open(stored.offset, stored.key);
    streams_->positions[number] = {stream, stored.offset, stored.key};
  }
}

bool partition::has_position(std::uint64_t number) const {
  return streams_->positions.contains(ledger_.first_number(number));
}

void partition::settle_position(std::uint64_t number) {
  const auto found = streams_->positions.extract(ledger_.first_number(number));
  if (!found) return;
  found.mapped().of->second.settle(found.mapped().offset, found.mapped().key);
  erase(names_.row_key('p', found.key()));
}

void partition::rekey_position(std::uint64_t number, std::uint32_t key) {
  const auto found = streams_->positions.find(ledger_.first_number(number));
  if (found == streams_->positions.end()) return;
  stream_table::position& own = found->second;
  own.of->second.rekey(std::exchange(own.key, key), key);
  write(names_.row_key('p', found->first), position_row{own.of->first, own.offset, key});
}

void partition::mark_position(call_mark& mark, delivery_progress& told) {
  const auto& positions = streams_->positions;
  const auto found = positions.find(ledger_.first_number(mark.event));
  if (found == positions.end()) return;
  const stream_table::position& own = found->second;
  mark.lane = own.of->first;
  mark.event = delivery_number(own.offset);
  delivery_progress by_offset = own.of->second.progress(told.epoch);
  if (told.origin != 0) by_offset.origin = mark.event;
  if (told.previous != 0) {
    const auto letter = positions.find(told.previous);
    const bool is_known = letter != positions.end() && letter->second.of == own.of;
    by_offset.previous = is_known ? delivery_number(letter->second.offset) : mark.event - 1;
  }
  told = std::move(by_offset);
}

}  // namespace coppice::detail
