// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/key_moves_private.hpp>

#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/key_id_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/actors/detail/workload_private.hpp>
#include <coppice/supervision/groups/key_buffer_private.hpp>
#include <coppice/supervision/groups/key_router_private.hpp>
#include <coppice/supervision/groups/memory_states_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// How often the moving actors are checked. Each hundred of them add a millisecond.
constexpr tick move_poll_ms = 10;

}  // namespace

// ---- events -------------------------------------------------------------------------------------

tick keyed_group::key_moves::shutdown_ms_of(const std::string& key) const {
  const entry& e = group_.all_.at(key);
  if (!group_.supervises(e)) return 0;
  const shutdown& how = group_.options_of(e.index).shutdown;
  if (how.what() == shutdown::kind::within) return how.deadline().count();
  return how.what() == shutdown::kind::brutal ? 0 : longest_wait.count();
}

keyed_group::key_moves::known_move& keyed_group::key_moves::add(const std::string& key) {
  if (const auto found = all_.find(key); found != all_.end()) return *found;
  ++actors_;
  poll_at_ = now();
  const tick shutdown_ms = shutdown_ms_of(key);
  known_move& added = *all_.emplace(key, move{{now(), shutdown_ms}}).first;
  // A singleton often runs a loop that never ends.
  if (group_.limits_.alone) added.second.due = now() + shutdown_ms;
  return added;
}

void keyed_group::key_moves::list(const std::string& key) {
  const bool is_new = !all_.contains(key);
  known_move& m = add(key);
  if (m.second.is_listed || !m.second.stages.is_running() || (!is_new && m.second.due != 0)) return;
  m.second.is_listed = true;
  m.second.from = 0;
  set_listing(m, key_listing::held);
}

void keyed_group::key_moves::add_unlisted(const std::string& key, tick from) {
  move& m = add(key).second;
  if (m.is_listed) return;
  m.from = from;
  if (group_.limits_.alone) m.due = std::max<tick>(from, 1);
}

void keyed_group::key_moves::on_duplicate(const std::string& key) {
  const auto found = all_.find(key);
  if (found == all_.end() || !found->second.is_listed || !found->second.stages.is_running()) return;
  set_listing(*found, key_listing::gone);
  found->second.is_listed = false;
  found->second.due = now() + (group_.limits_.always > 0 ? 0 : shutdown_ms_of(key));
}

void keyed_group::key_moves::set_listing(known_move& m, key_listing as) {
  const std::uint64_t version = rules().own_keys().set(m.first, as);
  m.second.is_held = as == key_listing::held;
  m.second.held_version = m.second.is_held ? version : 0;
  if (m.second.is_held) unconfirmed_.emplace_back(version, m.first);
}

void keyed_group::key_moves::on_held(const std::string& key, const node& x, bool must_end) {
  const auto found = all_.find(key);
  if (found == all_.end() || !found->second.stages.is_paused()) return;
  hand_over& stages = found->second.stages;
  const bool is_request = x.type->kind == node_kind::request;
  stages.on_held(now(), must_end ? now() : is_request ? static_cast<const request&>(x).until : 0);
  pause_ends_.emplace(stages.next_change(), key);
}

bool keyed_group::key_moves::is_transferring(const std::string& key) const {
  const auto found = all_.empty() ? all_.end() : all_.find(key);
  return found != all_.end() && found->second.stages.now_in() == hand_over::stage::transferring;
}

// ---- while the actor runs -----------------------------------------------------------------------

void keyed_group::key_moves::advance(bool may_end) {
  const auto visit = [this, may_end](const std::string& key) {
    if (const auto found = all_.find(key); found != all_.end() && !look_at(*found, may_end))
      all_.erase(found);
  };
  const bool waits_for_senders = context_of(*group_.cell_).rules.confirm_holds;
  for (; !unconfirmed_.empty(); unconfirmed_.pop_front()) {
    if (unconfirmed_.front().first > rules().own_keys().confirmed() && waits_for_senders) break;
    const auto found = all_.find(unconfirmed_.front().second);
    if (found == all_.end() || found->second.held_version != unconfirmed_.front().first) continue;
    found->second.held_version = 0;
    visit(unconfirmed_.front().second);
  }
  while (!pause_ends_.empty() && pause_ends_.begin()->first <= now())
    visit(pause_ends_.extract(pause_ends_.begin()).value().second);
  if (poll_at_ <= now()) {
    for (auto at = all_.begin(); at != all_.end();)
      at = look_at(*at, may_end) ? std::next(at) : all_.erase(at);
    poll_at_ = now() + move_poll_ms + static_cast<tick>(all_.size() / 100);
  }
  transfers_.advance();
}

tick keyed_group::key_moves::next_due() const {
  if (all_.empty()) return 0;
  return pause_ends_.empty() ? poll_at_ : std::min(poll_at_, pause_ends_.begin()->first);
}

/// Whether the actor should become idle now, and has somewhere to go.
bool keyed_group::key_moves::may_leave(const known_move& known) const {
  const auto& [key, m] = known;
  const placement& placed = placed_.rules();
  if (group_.router_->is_held_back()) return true;
  if (m.refused_in != 0 && m.refused_in == placed.view() && !is_out_of_time() &&
      group_.holds_state(key))
    return false;
  // A singleton may have to free its lease for a node that this one does not reach.
  if (now() < m.from || (!placed.has_successor() && !group_.limits_.alone)) return false;
  if (m.is_listed || m.due != 0 || group_.router_->is_durable()) return true;
  // A sender that cannot reach the owner uses this second instance.
  return group_.router_->is_drained();
}

/// Whether the node is stopping, and its time for the drain has passed.
bool keyed_group::key_moves::is_out_of_time() const {
  const tick must_leave_at = context_of(*group_.cell_).must_leave_at;
  return is_hurried_ || (must_leave_at != 0 && now() >= must_leave_at);
}

/// False: the key stays, and is no longer moving.
bool keyed_group::key_moves::look_at(known_move& known, bool may_end) {
  auto& [key, m] = known;
  if (m.has_ended && group_.router_->is_refusing()) transfers_.give_up(key);
  if (m.has_ended) return transfer_if_ready(known), true;
  entry& e = group_.all_.at(key);
  const node_context& context = context_of(*group_.cell_);
  if (!m.stages.is_running()) {
    if (const tick last = context.must_end_at;
        last != 0 && now() >= last && !std::exchange(m.is_killed, true))
      e.actor->kill(exit_reason::killed(), true);
    return true;
  }
  if (e.leaving || has_ended(e)) return stop(known, e, false), true;
  // Senders with an earlier view would start a second instance if the key were unlisted now.
  const bool is_foreign = m.must_go || rules().is_foreign(key, now());
  if (!is_foreign && (!m.is_listed || group_.limits_.alone || rules().own_keys().is_sealed())) {
    apply_pause(m, e, false);
    incarnation_ref::post_to_address(*e.actor,
                                     [actor = e.actor.get()]() noexcept { actor->thaw(); });
    if (m.is_listed) set_listing(known, key_listing::gone);
    if (group_.memory_) group_.memory_->forget_refusal(key);
    --actors_;
    return false;
  }
  const bool leaves = m.must_go || (is_foreign && may_leave(known));
  if (leaves &&
      (is_out_of_time() || group_.router_->is_held_back() || !context.rules.wait_until_idle ||
       (group_.limits_.alone && group_.router_->is_singleton_down())))
    return stop(known, e, true), true;
  const bool is_due = m.must_go || (m.due != 0 && now() >= m.due);
  const bool is_idle = group_.is_itself_idle(e) && !detail::is_busy(*e.actor);
  // A parked actor cannot be asked, and a plain second instance must end.
  if (leaves && ((is_idle && e.actor->state() == cell_state::down) ||
                 (is_due && !m.is_listed && !group_.router_->is_durable())))
    return stop(known, e, is_due), true;
  // Only a partition knows whether its waits are deliveries.
  const bool may_be_idle = is_idle || has_partitions();
  m.stages.on_time(now());
  if (leaves && may_be_idle) m.stages.pause(now());
  apply_pause(m, e, leaves && may_end);
  if (leaves && may_end && (may_be_idle || is_due)) ask_if_idle(known, e, is_due);
  else if (m.is_held && m.held_version == 0) set_listing(known, key_listing::serving);
  return true;
}

/// A partition only stops its deliveries. A substitute that is in use is not disturbed.
void keyed_group::key_moves::apply_pause(move& m, entry& e, bool may_pause) {
  const bool is_paused = may_pause && m.stages.is_paused() && (m.is_listed || m.due != 0);
  e.actor->hold_ticks(has_partitions() ? may_pause : is_paused);
  if (std::exchange(e.is_paused, is_paused && !has_partitions()) && !e.is_paused)
    group_.flush(*e.key);
}

void keyed_group::key_moves::ask_if_idle(known_move& m, entry& e, bool is_due) {
  if (std::exchange(m.second.is_asked, true)) return;
  m.second.must_go = is_due;
  incarnation_ref::post_to_address(
      *e.actor, [this, key = m.first, actor = e.actor, is_due,
                 to = incarnation_ref{*group_.cell_}]() mutable noexcept {
        const bool is_frozen = actor->freeze(is_due);
        to.post([this, moved = std::move(key), asked = std::move(actor), is_frozen, is_due] {
          const auto found = all_.find(moved);
          const auto local = group_.all_.find(moved);
          if (found == all_.end() || local == group_.all_.end() || local->second.actor != asked)
            return;
          move& own = found->second;
          if (!std::exchange(own.is_asked, false) || !own.stages.is_running()) return;
          if (is_frozen && group_.cell_->state() == cell_state::running)
            stop(*found, local->second, is_due);
          else if (own.is_held && own.held_version == 0) set_listing(*found, key_listing::serving);
          group_.router_->review_soon();
        });
      });
}

// ---- its end ------------------------------------------------------------------------------------

void keyed_group::key_moves::stop(known_move& known, entry& e, bool is_forced) {
  move& m = known.second;
  cell& actor = *e.actor;
  m.stages.on_stopped();
  if (group_.memory_) group_.memory_->forget_refusal(known.first);
  if (m.is_listed && !m.is_held) set_listing(known, key_listing::held);
  // An actor that runs by itself must not wait for a message, unless it is due for passivation.
  const bool is_unused = now() - e.asked_at >= group_.limits_.idle.count() && !actor.is_in_use() &&
                         actor.owned_count() == 0;
  if (m.is_listed && group_.limits_.always == 0 && !e.leaving && !is_unused &&
      (actor.has_timers() || actor.is_in_use() || actor.owned_count() > 0))
    m.start.push_back({.kind = moved_kind::start, .at = e.asked_at});
  actor.hold_ticks(true);
  if (is_forced) actor.force();
  if (!e.leaving) group_.leave(e);
}

bool keyed_group::key_moves::on_ended(entry& e, leftover* left) {
  const auto found = all_.empty() ? all_.end() : all_.find(*e.key);
  if (found == all_.end() || found->second.has_ended) return false;
  move& m = found->second;
  if (m.stages.is_running()) stop(*found, e, false);
  m.has_ended = true;
  m.asked_at = e.asked_at;
  --actors_;
  key_buffer& kept = group_.buffer_of(*e.key);
  kept.is_kept = true;
  if (!left) return true;
  for (moving_timer& each : left->timers) {
    node* const event = std::exchange(each.event, nullptr);
    if (codec_for(*event->type->event).event)
      m.start.push_back({moved_kind::timer, event, std::move(each.name), each.at,
                         static_cast<std::uint64_t>(each.period)});
    else discard(event, dead_letter_reason::stopped, *e.actor);
  }
  kept.add_older(std::exchange(left->messages, nullptr));
  return true;
}

// ---- its transfer -------------------------------------------------------------------------------

void keyed_group::key_moves::transfer_if_ready(known_move& known) {
  auto& [key, m] = known;
  if (m.stages.now_in() != hand_over::stage::ending || m.held_version != 0) return;
  m.stages.on_transfer();
  const fault_switches& switches = context_of(*group_.cell_).rules;
  moving_items all = std::move(m.start), dropped;
  all.splice(all.end(), group_.take_buffer(key));
  // There is at most one start, and it comes first, because it carries the state.
  const auto is_start = [](const moving_item& x) { return x.kind == moved_kind::start; };
  if (all.remove_if(is_start) > 0 || (group_.memory_ && group_.memory_->has_cargo(key)))
    all.push_front({.kind = moved_kind::start, .at = m.asked_at});
  for (auto next = all.begin(); next != all.end();) {
    const auto each = next++;
    if (each->kind != moved_kind::message) continue;
    const bool is_request = each->message->type->kind == node_kind::request;
    const call_mark* const mark =
        is_request ? static_cast<request*>(each->message)->mark() : nullptr;
    if (!can_travel(*each->message) || (!is_request && !switches.transfer_messages) ||
        (is_request && !group_.cell_->accepts(*each->message->type->event))) {
      // The runtime's own, such as a partition's wake-up, mean nothing to a successor.
      if (!is_request && is_library_type(each->message->type->event->type_name))
        destroy(each->message);
      else drop_unhandled(each->message, *group_.cell_);
      all.erase(each);
    } else if (is_request && !(mark && mark->is_sent_on())) {
      *each = group_.router_->adopt(key, static_cast<request*>(each->message));
    } else if (is_request && (!m.is_listed || !switches.keep_placeholders)) {
      // The sender of a request to a second instance may not reach the owner.
      dropped.splice(dropped.end(), all, each);
    }
  }
  drop_items(dropped, *group_.cell_, dead_letter_reason::stopped);
  transfers_.add(key, std::move(all));
}

std::optional<std::uint32_t> keyed_group::key_moves::destination_of(const std::string& key) {
  const move& m = all_.at(key);
  if (group_.all_.contains(key) || m.returns) return placement::here;  // a singleton may be back
  if (now() < m.retry_at && !is_out_of_time()) return std::nullopt;
  const placement::destination to = rules().route_transfer(key, now());
  // Only to avoid their loss: if a claimant has to pass the messages on, later ones overtake them.
  if (to.what == placement::destination::kind::vacant && placed_.is_stop_near())
    return rules().claimant();
  if (to.what != placement::destination::kind::send) return std::nullopt;
  if (to.node == placement::here && !rules().own_keys().is_sealed()) return std::nullopt;
  return to.node;
}

moving_codec keyed_group::key_moves::codec_for(const event_type& event) const {
  return event.wire ? codec_of(event) : find_codec(group_.timer_codecs_, event.type_name);
}

void keyed_group::key_moves::take_back(const std::string& key, moving_items all) {
  for (moving_item& x : all) group_.receive(key, std::move(x));
  group_.flush(key);
}

/// A singleton cannot run here without the lease, so its state waits for the next holder.
void keyed_group::key_moves::on_refused(const refused_state& x) {
  move& m = all_.at(x.key);
  const bool must_go = !m.is_listed || is_out_of_time() || group_.router_->is_held_back();
  group_.memory_->on_refused(x.key, x.why, must_go);
  if (must_go) return;
  if (group_.limits_.alone) m.retry_at = now() + placement::settling_ms;
  else m.returns = true;
}

void keyed_group::key_moves::on_transferred(const std::string& key) {
  const auto found = all_.find(key);
  const bool returns = found->second.returns && group_.all_.contains(key);
  if (found->second.is_listed && !returns) set_listing(*found, key_listing::gone);
  all_.erase(found);
  if (returns) {
    known_move& m = add(key);
    m.second.is_listed = true;
    m.second.refused_in = rules().view();
    set_listing(m, key_listing::serving);
  } else if (group_.memory_) {
    if (group_.all_.contains(key)) group_.memory_->forget_refusal(key);
    else group_.memory_->drop(key);
  }
  group_.router_->on_key_left(key);
}

void keyed_group::key_moves::describe(group_state& into) const {
  constexpr std::size_t max_examples = 3;
  for (const auto& [key, m] : all_) {
    const bool is_running = m.stages.is_running();
    if (!is_running && !group_.holds_state(key)) continue;
    if (++into.staying > max_examples) continue;
    const std::string who = group_.limits_.alone ? "the singleton" : '\'' + id_of_key(key) + '\'';
    const std::string_view work = m.refused_in != 0 || m.retry_at != 0
                                      ? "has a state that cannot move, see `coppice status`"
                                  : is_running ? name(workload_of(*group_.all_.at(key).actor))
                                               : "is handing over its state";
    into.staying_examples.push_back(has_partitions()
                                        ? "partition " + key + " has running deliveries"
                                        : who + ' ' + std::string{work});
  }
}

}  // namespace coppice::detail
