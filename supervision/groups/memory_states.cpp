// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <array>
#include <utility>

namespace coppice::detail {

namespace {

constexpr const char* no_state_codec = "this actor system is not a node";

bool has_object(memory_place& place) {
  const std::lock_guard lock{place.mutex};
  return place.waiting ? place.waiting->object != nullptr : place.is_changed;
}

}  // namespace

kept_state::~kept_state() {
  for (const moving_timer& each : timers) destroy(each.event);
}

void kept_state::swap(kept_state& other) noexcept {
  object.swap(other.object);
  preserved.swap(other.preserved);
  std::swap(recoveries, other.recoveries);
  timers.swap(other.timers);
}

memory_place::memory_place(std::string its_key, memory_states& in)
    : key(std::move(its_key)),
      of(in.setup_.of),
      group(in.group_),
      states(&in),
      has_checkpoints(in.setup_.checkpoint_ms != 0),
      starts_empty(!has_checkpoints && !in.setup_.is_singleton) {}

memory_states::memory_states(memory_setup from)
    : setup_(std::move(from)),
      group_(setup_.group),
      stranded_(key_problems::open(group_, "stranded_state", "cannot hand over the state of")) {}

memory_states::~memory_states() {
  const auto lost = std::ranges::count_if(places_, [](const auto& each) {
    return !each.second->has_checkpoints && has_object(*each.second);
  });
  const std::array fields{log_field{"keys", lost}};
  if (lost > 0 && listens(group_, log_level::warning))
    log(group_, log_level::warning,
        "the group has ended, and its in-memory state is lost; give it a `checkpoint`, or keep "
        "another host running and allow enough `cluster.stop_deadline_ms`",
        fields);
}

void memory_states::log_error(std::string_view text, const std::string& key,
                              std::string_view why) const {
  const std::string id = id_of_key(key);
  const std::array fields{log_field{"key", id}, log_field{"why", why}};
  if (listens(group_, log_level::error)) log(group_, log_level::error, text, fields);
}

memory_place* memory_states::find(const std::string& key) const {
  const auto found = places_.find(key);
  return found == places_.end() ? nullptr : found->second.get();
}

std::shared_ptr<memory_place> memory_states::place_of(const std::string& key) {
  std::shared_ptr<memory_place>& place = places_[key];
  if (place) return place;
  place = std::make_shared<memory_place>(key, *this);
  place->self = place;
  return place;
}

std::shared_ptr<memory_place> memory_states::place_for_actor(const std::string& key) {
  std::shared_ptr<memory_place> place = place_of(key);
  place->is_abandoned = false;
  if (place->is_sent) on_unsent(key);
  return place;
}

bool memory_states::has_state(const std::string& key) const {
  memory_place* const place = find(key);
  return place && has_object(*place);
}

bool memory_states::holds(const std::string& key) const { return has_state(key) || is_stored(key); }

bool memory_states::has_cargo(const std::string& key) const {
  if (holds(key)) return true;
  memory_place* const place = find(key);
  if (!place) return false;
  const std::lock_guard lock{place->mutex};
  return place->waiting && !place->waiting->timers.empty();
}

void memory_states::drop(const std::string& key) {
  const auto dropped = places_.extract(key);
  if (!dropped) return;
  memory_place& place = *dropped.mapped();
  if (!place.has_checkpoints && !place.is_sent && !place.is_abandoned && has_object(place))
    log_error("the state of a key is lost", key, "no node has taken it");
  stranded_->remove(key);
  on_dropped(place);
}

// ---- starts -------------------------------------------------------------------------------------

void memory_states::await_predecessor(bool on) {
  if (!std::exchange(awaits_predecessor_, on) || on) return;
  for (const auto& [key, place] : places_)
    if (place->is_awaited) on_awaited(*place);
}

void memory_states::on_awaited(memory_place& place) {
  {
    // An offer may have crossed the request.
    const std::lock_guard lock{place.mutex};
    place.is_awaited = place.keeper && !place.is_taken && !place.waiting;
  }
  if (place.is_awaited && !awaits_predecessor_ && find(place.key) == &place) provide(place);
}

void memory_states::provide(memory_place& place) { offer(place, std::make_unique<kept_state>()); }

void memory_states::offer(memory_place& place, std::unique_ptr<kept_state> state) {
  place.is_awaited = false;
  const std::lock_guard lock{place.mutex};
  place.waiting.swap(state);
  ++place.generation;
  place.post_to_keeper([](memory_keeper& keeper) { keeper.on_replaced(); });
}

void memory_states::refuse(memory_place& place, const cause_ptr& why) {
  place.is_awaited = false;
  const std::lock_guard lock{place.mutex};
  place.post_to_keeper([why](memory_keeper& keeper) { keeper.on_refused(why); });
}

// ---- transfers ----------------------------------------------------------------------------------

result<std::vector<std::byte>> memory_states::encode(memory_place&, const state_view&, ref_port&) {
  return error{errc::invalid, no_state_codec};
}

result<void> memory_states::decode(const std::string&, std::span<const std::byte>, ref_port&,
                                   bool) {
  return error{errc::invalid, no_state_codec};
}

/// The successor's node learns of a failure too, because this one may be about to stop.
void memory_states::pack(transfer_item& start, ref_port& refs) {
  memory_place* const place = find(start.key);
  if (!place || place->is_abandoned) return;
  if (std::exchange(place->is_too_large, false)) {
    start.name =
        "it is too large for one message; raise `message_bytes` in [limits], or split the state";
    return;
  }
  const std::lock_guard lock{place->mutex};
  if (!place->waiting) return;
  auto bytes = encode(*place, place->waiting->view(), refs);
  place->is_sent = bytes.has_value();
  if (bytes) start.fields = std::move(*bytes);
  else start.name = bytes.error().why()->what;
}

result<void> memory_states::unpack(const transfer_item& start, ref_port& refs) {
  memory_place* const place = find(start.key);
  bool is_taken = false;
  if (place) {
    const std::lock_guard lock{place->mutex};
    is_taken = place->is_taken;
  }
  const result<void> taken = !start.name.empty() ? error{errc::limit, start.name}
                             : start.fields.empty()
                                 ? result<void>{}
                                 : decode(start.key, start.fields, refs, is_taken);
  if (taken) return taken;
  const std::string& why = taken.error().why()->what;
  log_error("the state of a key cannot move to this node", start.key, why);
  group_.home()
      .metrics
      .own(metric_kind::counter, "coppice_refused_states_total",
           "In-memory states that could not move to this node.", {{"group", group_.path()}})
      .add(1);
  if (place)
    refuse(*place, make_cause("its state cannot move to this node: " + why, group_.path()));
  return taken;
}

void memory_states::on_unsent(const std::string& key, bool is_too_large) {
  memory_place* const place = find(key);
  if (!place) return;
  place->is_too_large = is_too_large;
  if (std::exchange(place->is_sent, false)) on_back(*place);
}

void memory_states::on_refused(const std::string& key, const std::string& why, bool must_go) {
  memory_place* const place = find(key);
  if (!place) return;
  place->is_abandoned = must_go;
  if (must_go) log_error("a key has to leave this node without its state", key, why);
  else if (stranded_->add(key, group_.now(), why))
    log_error("the state of a key cannot move, and stays on this node", key, why);
}

}  // namespace coppice::detail
