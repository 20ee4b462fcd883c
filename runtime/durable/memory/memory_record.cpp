// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/memory/memory_record_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/time.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/unknown_fields_private.hpp>
#include <coppice/supervision/groups/transfers_private.hpp>

#include <algorithm>
#include <chrono>
#include <utility>

namespace coppice::detail {

namespace {

/// What to add to a tick to get a timer's `due`.
std::int64_t offset_of_timers(const memory_codec& x) {
  const std::int64_t wall = wall_time_of(x.here).time_since_epoch() / std::chrono::milliseconds{1};
  return (x.refs ? 0 : wall) - x.here.now();
}

}  // namespace

memory_header memory_codec::header_of(const state_view& state, memory_header base) const {
  base.recoveries = state.recoveries;
  for (const moving_timer& each : state.timers) {
    const moving_codec codec = find_codec(of.events, name_of_event(*each.event->type->event));
    if (!codec.event) continue;  // the library's, whose feature ends with the actor
    stored_timer& stored = base.timers.emplace_back(stored_timer{
        each.name, each.at + offset_of_timers(*this), each.period,
        std::string{name_of_event(*codec.event)}, codec.fields().shape, codec.fields().names});
    writer to{stored.fields, refs};
    codec.encode(each.event, to);
  }
  return base;
}

result<std::string> memory_codec::record_of(const state_view& state, std::string header) const {
  state_codec codec = of.codec(state.object);
  codec.refs = refs;
  dedup_table table;
  table.checkpoint = std::move(header);
  std::vector<std::byte> buffer;
  return encode_record(table, codec, {.preserved = state.preserved}, buffer);
}

result<std::unique_ptr<kept_state>> memory_codec::decode(const stored_record& record,
                                                         const memory_header& header) const {
  auto state = std::make_unique<kept_state>();
  state->recoveries = header.recoveries;
  if (!record.erased) {
    state->object = of.create(nullptr);
    state_codec codec = of.codec(state->object.get());
    codec.refs = refs;
    auto preserved = decode_state(record, codec);
    if (!preserved) return preserved.error();
    state->preserved = std::move(*preserved);
  }
  constexpr std::int64_t longest = std::int64_t{1} << 50;
  for (const stored_timer& each : header.timers)
    if (node* const event = decode_moved(find_codec(of.events, each.event),
                                         {each.shape, each.names}, each.fields, refs, here))
      state->timers.push_back({each.name,
                               std::clamp(each.due, -longest, longest) - offset_of_timers(*this),
                               std::clamp<tick>(each.period, 0, longest_wait.count()), event});
  return state;
}

result<std::vector<std::byte>> packed_states::encode(memory_place& place, const state_view& state,
                                                     ref_port& refs) {
  const memory_codec codec{setup_.of, group_, &refs};
  result<std::string> record = state.object ? codec.record_of(state) : std::string{};
  if (!record) return record.error();
  removed_fields removed;
  if (state.preserved) removed.note_build(state.preserved->merged(), *setup_.of.type().own);
  std::vector<std::byte> bytes;
  writer to{bytes};
  detail::encode(to, packed_state{codec.header_of(state), std::move(*record),
                                  on_packed(place, state.object != nullptr), std::move(removed)});
  return bytes;
}

bool packed_states::prefers(const std::string& key, packed_state& other) {
  if (!other.record.empty())
    log_error("the state of a second instance is lost", key, "the instance on this node continues");
  return false;
}

result<void> packed_states::decode(const std::string& key, std::span<const std::byte> bytes,
                                   ref_port& refs, bool is_taken) {
  packed_state packed;
  if (reader from = bounded_reader(bytes); !detail::decode(from, packed))
    return error{errc::invalid, from.failure()};
  if (holds(key) ? !prefers(key, packed) : packed.record.empty() && is_taken) return {};
  dedup_table unused;
  const result<stored_record> record = parse_record(packed.record, unused);
  if (!record) return record.error();
  if (std::string why = packed.removed.reuse({record->shape, record->names}, *setup_.of.type().own);
      !why.empty())
    return error{errc::invalid, std::move(why)};
  auto state = memory_codec{setup_.of, group_, &refs}.decode(*record, packed.header);
  if (!state) return state.error();
  const std::shared_ptr<memory_place> place = place_of(key);
  offer(*place, std::move(*state));
  on_unpacked(place, std::move(packed));
  return {};
}

}  // namespace coppice::detail
