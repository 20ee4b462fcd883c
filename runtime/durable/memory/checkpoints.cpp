// SPDX-License-Identifier: BSD-3-Clause
// When the checkpoints of a group are taken, and how they are written.
#include <coppice/runtime/durable/memory/checkpoints_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

using checkpoint_step = checkpoint_state::step;

/// For each shard, about 1,000 requests or 32 MiB are in flight.
constexpr std::size_t checkpoint_window = std::size_t{32} << 20;

}  // namespace

checkpointed_states::checkpointed_states(memory_setup from)
    : packed_states(std::move(from)),
      registry_(durable_registry::of(group_.home())),
      store_(registry_.shards()),
      id_(group_.id()),
      use_{data_role::state, setup_.of.type().own},
      failing_(key_problems::open(group_, "checkpoint", "cannot write or read the checkpoint of")) {
  for (const store::address& each : store_.each) shards_.push_back({each});
  alarm_.owner = this;
  alarm_.resume = [](waiting& w) { static_cast<alarm&>(w).owner->on_alarm(); };
}

checkpointed_states::~checkpointed_states() = default;

checkpointed_states::entry_ptr checkpointed_states::find(const memory_place& place) const {
  const auto found = entries_.find(place.key);
  return found != entries_.end() && found->second->place.get() == &place ? found->second : nullptr;
}

/// The replies for an earlier entry of the key are ignored from now on.
checkpointed_states::entry_ptr checkpointed_states::add(std::shared_ptr<memory_place> place) {
  entry_ptr& e = entries_[place->key];
  if (e) {
    e->is_dropped = true;
    e->rules.forget();
  }
  std::string record = actor_record_key(id_, place->key);
  const std::size_t index = store_.index_of(record);
  e = std::make_shared<entry>(
      entry{std::move(place), checkpoint_state{setup_.checkpoint_ms}, std::move(record), index});
  return e;
}

// ---- events -------------------------------------------------------------------------------------

void checkpointed_states::provide(memory_place& place) {
  entry_ptr e = find(place);
  if (!e) e = add(place.self.lock());
  e->rules.want_load();
  advance(e);
}

void checkpointed_states::on_changed(memory_place& place) {
  const entry_ptr e = find(place);
  if (!e) return;
  e->rules.on_change(group_.now());
  advance(e);
}

void checkpointed_states::on_released(memory_place& place, bool is_kept) {
  const entry_ptr e = find(place);
  if (!e) return;
  e->rules.on_release(is_kept, group_.now());
  if (e->rules.current() == checkpoint_step::none) finish(e);
}

void checkpointed_states::check(const std::string& key) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return;
  found->second->rules.want_check();
  advance(found->second);
}

void checkpointed_states::check_all() {
  for (const auto& [key, e] : entries_) {
    e->rules.want_check();
    advance(e);
  }
}

bool checkpointed_states::is_stored(const std::string& key) const {
  const auto found = entries_.find(key);
  return found != entries_.end() && found->second->rules.is_stored();
}

checkpoint_lineage checkpointed_states::on_packed(memory_place& place, bool has_object) {
  const entry_ptr e = find(place);
  if (!e) return {};
  return e->rules.hand_over(has_object ? e->rules.next_id(registry_.unique_id())
                                       : checkpoint_lineage::no_state);
}

bool checkpointed_states::prefers(const std::string& key, packed_state& other) {
  const auto found = entries_.find(key);
  if (found == entries_.end()) return true;
  const entry& own = *found->second;
  if (!own.rules.is_older_than(other.lineage, other.header.recoveries > own.recoveries)) {
    check(key);
    return false;
  }
  other.header.recoveries = std::max(other.header.recoveries, own.recoveries) + 1;
  return true;
}

void checkpointed_states::on_back(memory_place& place) {
  const entry_ptr e = find(place);
  if (!e) return;
  e->rules.resume();
  advance(e);
}

void checkpointed_states::on_unpacked(const std::shared_ptr<memory_place>& place,
                                      packed_state&& packed) {
  const entry_ptr e = add(place);
  e->recoveries = packed.header.recoveries;
  e->bytes = packed.record.size();
  e->rules.inherit(std::move(packed.lineage), group_.now());
  advance(e);
}

void checkpointed_states::on_dropped(memory_place& place) {
  const entry_ptr e = find(place);
  if (!e) return;
  entries_.erase(place.key);
  failing_->remove(place.key);
  e->is_dropped = true;
  if (place.is_sent) e->rules.forget();
  e->rules.hurry(group_.now());
  advance(e);
}

// ---- the schedule -------------------------------------------------------------------------------

/// A start does not wait behind the writes of other keys.
void checkpointed_states::advance(const entry_ptr& e) {
  const checkpoint_step next = e->rules.next(group_.now());
  if (next == checkpoint_step::read && e->rules.wants_load()) return read(e);
  if (next != checkpoint_step::none) {
    if (!std::exchange(e->is_queued, true)) shards_[e->shard].ready.push_back(e);
    return wake_at(group_.now());
  }
  if (const tick due = e->rules.next_due(); due != 0 && std::exchange(e->wakes_at, due) != due) {
    wakes_.emplace_hint(wakes_.end(), due, e);
    wake_at(due);
  }
}

void checkpointed_states::wake_at(tick at) {
  at = std::max(at, group_.now() + 1);
  if (alarm_.previous && alarm_.until <= at) return;
  alarm_.forget();
  alarm_.complete = false;
  group_.expect(alarm_, at);
}

void checkpointed_states::on_alarm() {
  while (!wakes_.empty() && wakes_.begin()->first <= group_.now()) {
    const auto due = wakes_.extract(wakes_.begin());
    const entry_ptr e = due.mapped().lock();
    if (!e || e->wakes_at != due.key()) continue;
    e->wakes_at = 0;
    advance(e);
  }
  if (!wakes_.empty()) wake_at(wakes_.begin()->first);
  for (std::size_t i = 0; i < shards_.size(); ++i) pump(i);
  if (flushed_ && is_flushed()) group_.complete(*flushed_);
}

void checkpointed_states::pump(std::size_t index) {
  shard& on = shards_[index];
  while (!on.ready.empty() && on.in_flight < checkpoint_window) {
    const entry_ptr e = std::move(on.ready.front());
    on.ready.pop_front();
    e->is_queued = false;
    const checkpoint_step next = e->rules.next(group_.now());
    if (next == checkpoint_step::none) advance(e);
    else if (next == checkpoint_step::read) read(e);
    else if (next == checkpoint_step::snapshot) take_snapshot(e);
    else check_version(e);
  }
  if (on.in_flight < checkpoint_window) scan(index);
}

void checkpointed_states::set_weight(entry& e, std::size_t weight) {
  constexpr std::size_t least_weight = checkpoint_window / 1'024;
  shard& on = shards_[e.shard];
  on.in_flight -= std::exchange(e.weight, weight == 0 ? 0 : std::max(weight, least_weight));
  on.in_flight += e.weight;
  if (weight == 0 && (!on.ready.empty() || !on.scan_from.empty() || flushed_)) wake_at(0);
}

void checkpointed_states::finish(const entry_ptr& e) {
  ++finished_;
  set_weight(*e, 0);
  advance(e);
}

void checkpointed_states::fail(const entry_ptr& e, const error& why) {
  if (e->is_dropped || failing_->add(e->place->key, group_.now() + patience_ms, why.message()))
    log_error("a checkpoint has failed", e->place->key, why.message());
  e->rules.on_failure(group_.now());
  finish(e);
}

// ---- writes -------------------------------------------------------------------------------------

/// The group encodes a waiting state, and the actor its own. With neither, the actor has crashed.
void checkpointed_states::take_snapshot(const entry_ptr& e) {
  memory_place& place = *e->place;
  const memory_header base{.id = e->rules.next_id(registry_.unique_id()),
                           .reach = setup_.host->reach(),
                           .node = context_of(group_).node};
  const auto encode = [&of = setup_.of, &here = group_, base](const state_view& state) {
    const memory_codec codec{of, here};
    return state.object ? codec.record_of(state, row_value(codec.header_of(state, base)))
                        : std::string{};
  };
  e->rules.begin(checkpoint_step::snapshot);
  set_weight(*e, e->bytes + 1);
  std::unique_lock lock{place.mutex};
  if (place.waiting) {
    result<std::string> value = encode(place.waiting->view());
    lock.unlock();
    return write(e, base.id, std::move(value));
  }
  if (!place.is_taken) {
    lock.unlock();
    e->rules.on_release(false, group_.now());
    return finish(e);
  }
  const auto save = [this, e, encode, id = base.id](const state_view& state) {
    e->place->group.post(
        [this, e, id, value = encode(state)]() mutable { write(e, id, std::move(value)); });
  };
  place.post_to_keeper([this, e, save](memory_keeper& keeper) {
    if (!keeper.save_between_turns(save)) e->place->group.post([this, e] { set_weight(*e, 0); });
  });
}

void checkpointed_states::write(const entry_ptr& e, std::uint64_t id, result<std::string> value) {
  // The snapshot was given up, but the actor counts its changes as saved.
  if (e->rules.current() != checkpoint_step::snapshot) {
    e->rules.on_change(group_.now());
    return advance(e);
  }
  if (!value) return fail(e, value.error());
  if (!e->rules.begin_write(value->empty() ? checkpoint_lineage::no_state : id)) {
    failing_->remove(e->place->key);
    return finish(e);
  }
  e->bytes = value->size();
  store::change change{e->record, e->rules.lineage().version, std::move(*value)};
  if (!change.value.empty() && !registry_.registered.contains(use_.identity(id_), e->shard))
    change.pieces.push_back(use_.entry_for(id_).as_row());
  // Deleting a record that does not exist would leave room for an earlier write to create it.
  if (std::vector<std::byte> buffer;
      change.value.empty() && (change.seen == 0 || e->rules.lineage().needs_tombstone))
    change.value = encode_record({}, {nullptr, nullptr, nullptr, nullptr, *use_.of, false},
                                 {record_content::kind::tombstone}, buffer)
                       .value();
  send(e, std::move(change));
}

void checkpointed_states::check_version(const entry_ptr& e) {
  e->rules.begin(checkpoint_step::check);
  send(e, {e->record, e->rules.lineage().version, {}, true});
}

void checkpointed_states::send(const entry_ptr& e, store::change change) {
  set_weight(*e, change.bytes() + 1);
  if (!e->is_dropped) failing_->add(e->place->key, group_.now() + patience_ms, {});
  auto on_reply = [this, e, is_deleted = change.value.empty(), is_check = change.confirms,
                   rows = change.pieces](const result<store::written>& written) {
    if (!written) return fail(e, written.error());
    e->rules.on_reply(written->version, is_deleted, group_.now());
    if (written->version != 0) {
      for (const store::piece& row : rows) registry_.registered.on_committed(row, e->shard);
      if (!e->is_dropped && !(is_check && e->rules.is_behind())) failing_->remove(e->place->key);
    }
    finish(e);
  };
  detail_asked::make(group_, detail_ref::get(shards_[e->shard].at), std::move(change),
                     longest_wait.count())
      .then(std::move(on_reply));
}

// ---- the end ------------------------------------------------------------------------------------

bool checkpointed_states::is_flushed() const {
  return std::ranges::all_of(shards_,
                             [](const shard& x) { return x.ready.empty() && x.in_flight == 0; });
}

/// It gives up when the store has answered nothing for the actors' `shutdown` time.
task<> checkpointed_states::flush() {
  for (const auto& [key, e] : entries_) {
    e->rules.hurry(group_.now());
    advance(e);
  }
  while (!is_flushed() && !is_flush_cancelled_) {
    const std::uint64_t finished_before = finished_;
    alarm flushed;
    flushed_ = &flushed;
    group_.expect(flushed, group_.deadline_in(setup_.shutdown_ms));
    co_await flushed;
    flushed_ = nullptr;
    if (finished_ == finished_before) break;
  }
  report_unsaved();
}

void checkpointed_states::report_unsaved() const {
  const auto is_unsaved = [](const auto& each) { return each.second->rules.is_behind(); };
  const auto first = std::ranges::find_if(entries_, is_unsaved);
  if (first == entries_.end()) return;
  log_error("the group has ended without its last checkpoints", first->first,
            "keys like this one: " + std::to_string(std::ranges::count_if(entries_, is_unsaved)));
}

void checkpointed_states::cancel_flush() {
  is_flush_cancelled_ = true;
  if (flushed_) group_.complete(*flushed_);
}

}  // namespace coppice::detail
