// SPDX-License-Identifier: BSD-3-Clause
// What waits in a keyed group for a key's actor: the messages that arrive while that is paused or
// ending, and what a transfer brings.
#include <coppice/supervision/groups/key_buffer_private.hpp>

#include <coppice/actors/detail/admission_control.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/detail/ownership_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/supervision/groups/key_router_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// The system list is handled before the messages that follow the timer in its transfer.
void arm_moved_timer(cell& actor, moving_item timer, node* (*copy)(const node*)) {
  std::unique_ptr<node, decltype(&destroy)> event{timer.message, &destroy};
  incarnation_ref{actor}.post(
      [&actor, owned = std::move(event), x = std::move(timer), copy]() mutable {
        // A deadline is one tick later than its delay.
        actor.arm_timer(x.name, x.at - actor.now() - 1, static_cast<std::int64_t>(x.number),
                        owned.release(), x.number > 0 ? copy : nullptr);
      });
}

}  // namespace

key_buffer* keyed_group::find_buffer(const std::string& key) const {
  if (buffers_.empty()) [[likely]]
    return nullptr;
  const auto found = buffers_.find(key);
  return found == buffers_.end() ? nullptr : found->second.get();
}

key_buffer& keyed_group::buffer_of(const std::string& key) {
  std::unique_ptr<key_buffer>& held = buffers_[key];
  if (!held) held = std::make_unique<key_buffer>();
  return *held;
}

moving_items keyed_group::take_buffer(const std::string& key) {
  const auto held = buffers_.extract(key);
  return held ? held.mapped()->take_all() : moving_items{};
}

bool keyed_group::holds_messages(const entry& e) const {
  return e.leaving || e.is_paused || (limits_.alone && router_ && router_->spares_singleton());
}

/// False: the actor gets the message now.
bool keyed_group::hold(entry& e, node* x, bool was_held) {
  key_buffer* const earlier = find_buffer(*e.key);
  if (!earlier && !holds_messages(e)) [[likely]]
    return false;
  if (earlier && earlier->fill(x)) return flush(*e.key), true;
  // The actor cannot become idle, or end, without the reply.
  const bool is_awaited = is_callback(*x, *e.actor);
  if (is_awaited &&
      (!earlier || !e.is_paused || e.leaving || !earlier->may_precede(*static_cast<request*>(x))))
    return false;
  key_buffer& held = earlier ? *earlier : buffer_of(*e.key);
  const bool has_room = held.has_room(*x, e.actor->mailbox_kib());
  // A pause that is full ends instead, and the messages of a transfer do not count.
  if (!has_room && !was_held && !e.is_paused && !blocked_.contains(*e.key) &&
      !(weight_of(*x) == 0 && e.actor->has_elastic_mailbox() &&
        held.reserve.admits(*e.actor, *x))) {
    refuse(x, errc::overloaded,
           "too many events are already waiting for an actor that is starting or ending");
    return true;
  }
  // A pause must not build up the backlog for which a request is shed.
  const bool may_be_shed =
      has_caller(*x) && e.actor->depth() == 0 &&
      (children_have_max_wait() ||
       shedding_priority(*static_cast<request*>(x)) == priority_level::optional);
  if (e.is_paused) router_->on_held(*e.key, *x, is_awaited || !has_room || may_be_shed);
  held.add({.message = x});
  return true;
}

void keyed_group::flush(const std::string& key) {
  key_buffer* const held = find_buffer(key);
  if (!held || held->is_kept || cell_->state() != cell_state::running) return;
  entry& e = *find_or_make(std::string{key}, true);
  while (!held->empty() && !holds_messages(e)) {
    const moving_item& next = held->front();
    if (next.kind == moved_kind::placeholder &&
        cell_->now() < std::min(next.at, held->placeholders_due) && router_->is_member(next.name)) {
      if (blocked_.insert(key).second) router_->review_soon();
      return;
    }
    if (next.kind == moved_kind::timer &&
        (e.actor->incarnation() == 0 || e.actor->state() == cell_state::starting))
      return;
    moving_item x = held->take_first();
    if (x.kind == moved_kind::timer) {
      const auto copy = find_codec(timer_codecs_, name_of_event(*x.message->type->event)).copy;
      arm_moved_timer(*e.actor, std::move(x), copy);
    } else if (x.message) {
      // The buffer has kept the order, whatever the request was waiting for when it was sent.
      const bool is_request = x.message->type->kind == node_kind::request;
      if (const call_mark* const mark =
              is_request ? static_cast<request*>(x.message)->mark() : nullptr;
          mark && mark->is_sent_on())
        arrives_in_order(e, {.from = mark->from, .number = mark->number});
      give(e, x.message, true);
    }
  }
  blocked_.erase(key);
  if (held->empty()) buffers_.erase(key);
}

void keyed_group::expire_placeholders() {
  for (const std::string& key : std::exchange(blocked_, {})) flush(key);
}

// ---- transfers ----------------------------------------------------------------------------------

/// The caller flushes the key afterwards.
void keyed_group::receive(const std::string& key, moving_item x) {
  key_buffer& held = buffer_of(key);
  held.placeholders_due = cell_->now() + placement::patience_ms;
  if (x.kind != moved_kind::start || held.is_kept) return held.add(std::move(x));
  const bool is_new = !all_.contains(key);
  entry& e = *find_or_make(std::string{key}, true);
  // Moves must not prevent a passivation.
  if (is_new) e.asked_at = std::min(x.at, e.asked_at);
  if (e.asked_at < by_age_.front()->asked_at) by_age_.splice(by_age_.begin(), by_age_, e.place);
  alarm_.forget();
  set_alarm();
}

result<transfer_receipt> keyed_group::on(const transfer_page& page) {
  const placement_member* const from = router_ ? router_->placed().sender() : nullptr;
  const auto is_accepted = [this](const transfer_item& x) {
    return is_valid_key(x.key) && router_->accepts_transfer(x.key);
  };
  if (!from || !from->has_role || !std::ranges::all_of(page.items, is_accepted))
    return error_access::with(
        error{errc::moved, "this node does not take those keys from that one", path()},
        execution::refused);
  transfer_receipt receipt;
  ref_table refs{page.refs};
  for (auto next = page.items.begin(); next != page.items.end();) {
    const std::string& key = next->key;
    const bool has_state = memory_ && next->kind == moved_kind::start;
    if (const auto taken = has_state ? memory_->unpack(*next, refs) : result<void>{}; !taken) {
      receipt.refused.push_back({key, taken.error().why()->what});
      while (next != page.items.end() && next->key == key) ++next;
      continue;
    }
    // The first actor tells which events there are.
    if (actor_events_.empty() && next->kind != moved_kind::start)
      find_or_make(std::string{key}, true);
    for (; next != page.items.end() && next->key == key; ++next) {
      // A bypass has recalled the request, so its retry may have been answered already.
      const bool is_request = next->kind == moved_kind::placeholder ||
                              (next->kind == moved_kind::message && next->number != 0);
      if (is_request && cell_->type().durable && context_of(*cell_).may_have_two_owners) continue;
      moving_codec codec = find_codec(timer_codecs_, next->event);
      for (const event_type* const each : actor_events_)
        if (next->kind == moved_kind::message && each->wire_name == next->event)
          codec = codec_of(*each);
      if (auto x = unpack(*next, refs, codec, *cell_)) receive(key, std::move(*x));
    }
    flush(key);
    router_->note_forwarded(key);
  }
  return receipt;
}

}  // namespace coppice::detail
