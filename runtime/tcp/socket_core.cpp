// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/socket_core_private.hpp>

#include <coppice/actors/detail/notify_private.hpp>
#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/tcp/frame_search_private.hpp>
#include <coppice/runtime/tcp/socket_owner_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::tcp {

using action = socket_state::action;

socket_core::socket_core(std::uint64_t number, std::shared_ptr<socket_profile> profile,
                         std::atomic<std::size_t>& placeless, std::unique_ptr<transport> link,
                         tick handshake_deadline, handshake_handler then)
    : number_(number),
      peer_address_(link->peer_address()),
      profile_(std::move(profile)),
      placeless_(placeless),
      state_(profile_->rules, link->is_established() ? socket_state::never : handshake_deadline),
      transport_(std::move(link)),
      next_recheck_(profile_->checks_clients ? 0 : socket_state::never),
      on_handshake_(std::move(then)),
      memory_(detail::buffer_budget::of(profile_->home())) {
  if (!profile_->is_outgoing()) drain_hold_ = detail::drain_board::of(profile_->home()).hold();
  profile_->count_open(1);
}

// ---- executing the state's decisions ------------------------------------------------------------

template <class Change>
void socket_core::update(Change change) {
  std::unique_lock lock{mutex_};
  if (has_retired_) return;
  const tick now = profile_->now();
  change(now);
  const std::function<void()> then = advance(now);
  lock.unlock();
  if (then) then();
}

/// Returns what must run without the mutex.
std::function<void()> socket_core::advance(tick now) {
  std::function<void()> then;
  for (std::string payload; !has_retired_;) {
    send(now);
    const action due = state_.next(now, payload);
    if (due == action::none) {
      schedule(now);
      break;
    }
    if (due == action::report_handshake) {
      std::string failure = state_.details();
      if (state_.reason() == close_reason::none) failure.clear();
      else if (failure.empty()) failure = name(state_.reason());
      then = [call = std::exchange(on_handshake_, nullptr), self = shared_from_this(), failure] {
        call(self, failure);
      };
    }
    execute(due, payload, now);
  }
  const std::size_t in_kernel =
      !transport_ || state_.wants_input() ? 0 : transport_->innermost().bulk_input_bytes();
  memory_.set(state_.allocated() + in_kernel, state_.pace(now), *this);
  answer_room_waiters();  // last, so that a stop reaches the actor before its handler returns
  return then;
}

void socket_core::execute(action what, std::string& payload, tick now) {
  switch (what) {
    case action::none: break;
    case action::report_handshake:
      peer_address_ = transport_->peer_address();
      peer_name_ = transport_->peer_name();
      break;
    case action::deliver: deliver_frame(shared_from_this(), *actor_, std::move(payload)); break;
    case action::deliver_first:
      deliver_frame_first(shared_from_this(), *actor_, std::move(payload));
      break;
    case action::search:
      search_frame(shared_from_this(), profile_, *actor_, state_.lend_input());
      break;
    case action::advance_frame: advance_frame(shared_from_this(), *actor_); break;
    case action::withdraw_events: withdraw_events(shared_from_this(), *actor_); break;
    case action::read: read(now); break;
    case action::tell_half_closed: deliver_half_closed(shared_from_this(), *actor_); break;
    case action::tell_draining: detail::notify(*actor_, draining{}); break;
    case action::check_actor: check_actor(); break;
    case action::report_reason:
      profile_->report_close(state_.reason(), state_.details(), peer_address_);
      break;
    case action::stop_actor: stop_actor(); break;
    case action::finish_output: transport_->finish(); break;
    case action::give_up_place:
      give_up_place();
      ++placeless_;
      break;
    case action::close_transport: close_transport(); break;
    case action::retire: retire(); break;
  }
}

void socket_core::read(tick now) {
  const std::size_t before = state_.input().size();
  const transport::status got = transport_->read(state_.input());
  if (transport_->is_established()) state_.on_established();
  state_.on_read(state_.input().size() - before, now);
  if (got != transport::status::open)
    state_.on_input_ended(got == transport::status::failed ? transport_->failure() : "");
}

bool socket_core::is_in_frame_handler() const noexcept {
  return actor_ && detail::this_worker.running == actor_ && owner_data_.frame_in_flight &&
         actor_->current_envelope() == owner_data_.frame_in_flight;
}

void socket_core::send(tick now) {
  std::string_view rest = state_.unsent();
  if (!state_.can_send() || awaits_output_ || (rest.empty() && !transport_->has_unsent())) return;
  if (is_gathering_ && state_.may_gather()) return;
  if (transport_->write(rest) != transport::status::open)
    return state_.on_write_failed(transport_->failure());
  awaits_output_ = !rest.empty() || transport_->has_unsent();
  state_.on_sent(state_.unsent().size() - rest.size(), transport_->has_unsent(), now);
  if (awaits_output_ && !awaits_flush_) transport_->wait(direction::output, shared_from_this());
}

void socket_core::schedule(tick now) {
  constexpr std::size_t uncounted_bytes = 1'024;
  if (state_.wants_input() && !std::exchange(awaits_input_, true))
    transport_->wait(direction::input, shared_from_this());
  buffering_since_ =
      state_.buffered() > uncounted_bytes ? std::min(buffering_since_, now) : socket_state::never;
  // No event tells that the peer fills the kernel's buffer, so each tick counts it again.
  const bool may_fill =
      transport_ && !state_.wants_input() && transport_->innermost().has_large_receive_buffer();
  // An early tick only schedules the next one, so a deadline that moves back needs no store. That
  // store would contend with the other workers' sockets for its cache line.
  const tick due = std::min({may_fill ? 0 : state_.deadline(), buffering_since_, next_recheck_});
  if (due < alarm_at_ || alarm_at_ <= now) next_tick_.set(alarm_at_ = due);
}

void socket_core::answer_room_waiters() {
  if (room_waiters_.empty()) return;
  switch (state_.output_room()) {
    case socket_state::room::available: return room_waiters_.succeed();
    case socket_state::room::closed: return room_waiters_.fail(describe_close());
    case socket_state::room::awaited: return;
  }
}

std::string socket_core::describe_close() const {
  std::string text = "the connection with " + peer_address_ + " has closed: ";
  text += name(state_.reason() == close_reason::none ? close_reason::broken : state_.reason());
  return state_.details().empty() ? text : text + ": " + state_.details();
}

/// A peer's behaviour is no failure of a server. A client has to be restarted.
void socket_core::stop_actor() {
  const bool is_outgoing = profile_->is_outgoing();
  if (is_outgoing && state_.reason() == close_reason::closed)
    return state_.on_detached(profile_->now());
  const std::string text = describe_close();
  if (is_outgoing || state_.reason() == close_reason::closed) {
    const exit_reason why = is_outgoing ? exit_reason::failed(text) : exit_reason::shutdown(text);
    return detail::incarnation_ref{*actor_}.post(
        [actor = actor_, why] { actor->request_stop(why); });
  }
  // These reasons give an actor no warning, so the work for its last frames may be in flight.
  const close_reason reason = state_.reason();
  const bool is_sudden = reason == close_reason::broken || reason == close_reason::slow_peer ||
                         reason == close_reason::buffer_limit;
  constexpr tick shortest_grace_ms = 5'000;
  const tick grace_ms =
      is_sudden ? std::clamp(profile_->rules.flush_ms, shortest_grace_ms, socket_state::settle_ms)
                : 0;
  detail::incarnation_ref{*actor_}.post(
      [self = shared_from_this(), actor = actor_, text, grace_ms] {
        // A chain of asks that keeps writing probably fetches messages for the peer, and loses
        // them.
        constexpr std::size_t late_steps_per_ask = 10;
        self->owner_data_.late_steps_left = late_steps_per_ask * actor->waits();
        const bool settles = grace_ms > 0 && actor->waits() > 0;
        // A peer's reset must not get a waiting handler killed, which would skip `stopping`.
        const tick settle_ms = settles ? socket_state::settle_ms : 0;
        actor->stop_after_asks(exit_reason::shutdown(text), actor->now() + grace_ms,
                               actor->deadline_in(settle_ms + actor->shutdown_ms()));
      });
}

void socket_core::check_actor() {
  detail::incarnation_ref{*actor_}.post([self = shared_from_this(), actor = actor_] {
    self->update([&](tick) { self->state_.on_actor_checked(actor->waits() + actor->depth() > 0); });
  });
}

/// The kernel goes on sending what it has taken, but discards that if further input arrives.
void socket_core::close_transport() {
  if (state_.has_lost_output()) transport_->reset_on_close();
  if (state_.has_lost_output() || (!state_.has_peer_finished() && !transport_->is_delivered()))
    profile_->count_lost_output();
  transport_.reset();
}

void socket_core::give_up_place() {
  if (std::exchange(has_place_, false)) profile_->count_open(-1);
  drain_hold_.reset();
}

void socket_core::leave_output_to_kernel() {
  if (transport_) transport_->innermost().widen_send_buffer();
  awaits_output_ = false;
}

void socket_core::retire() {
  actor_ = nullptr;
  if (!has_place_) --placeless_;
  give_up_place();
  profile_.reset();
  next_tick_.set(0);
  has_retired_ = true;
}

// ---- inputs -------------------------------------------------------------------------------------

void socket_core::enter(socket_table& table) {
  const std::lock_guard lock{mutex_};
  next_tick_ = table.add(shared_from_this());
}

bool socket_core::write(std::string_view payload) {
  std::unique_lock lock{mutex_};
  if (has_retired_) return false;
  if (state_.can_write()) {
    if (const char* const why = profile_->rules.frames.refusal_of(payload)) {
      profile_->report_refused_write(why, peer_address_);
      return false;
    }
    const tick now = profile_->now();
    // Other writes leave at once, so that a backlog is not written to a connection that has failed.
    is_gathering_ =
        !awaits_output_ && state_.has_more_input() && state_.may_gather() && is_in_frame_handler();
    if (is_gathering_ && !std::exchange(awaits_flush_, true))
      transport_->wait_for_handler(shared_from_this());
    state_.write(payload, now);
    if (!is_gathering_ || !state_.may_gather()) advance(now);
  }
  if (!state_.can_write()) {
    count_late_write(std::move(lock));
    return false;
  }
  lock.unlock();
  memory_.enforce();
  return true;
}

void socket_core::count_late_write(std::unique_lock<std::mutex> lock) {
  if (profile_) profile_->count_late_write();
  detail::cell* const actor = actor_;
  lock.unlock();
  if (!actor || detail::this_worker.running != actor || owner_data_.late_steps_left == 0) return;
  if (std::exchange(owner_data_.is_in_late_step, true)) return;
  detail::incarnation_ref{*actor}.post([self = shared_from_this(), actor] {
    self->owner_data_.is_in_late_step = false;
    if (--self->owner_data_.late_steps_left == 0) actor->stop(exit_reason::shutdown(), 0);
  });
}

void socket_core::await_room(reply_slot<done> slot) {
  const std::lock_guard lock{mutex_};
  room_waiters_.add(std::move(slot), has_retired_ ? 0 : profile_->now());
  answer_room_waiters();
}

void socket_core::on_ready(direction of) {
  update([&](tick now) {
    (of == direction::input ? awaits_input_ : awaits_output_) = false;
    if (of == direction::output) is_gathering_ = awaits_flush_ = false;
    if (of == direction::input && state_.wants_input()) read(now);
  });
  memory_.enforce();
}

socket_core::usage socket_core::on_tick() {
  constexpr tick recheck_ms = 1'000;
  constexpr tick slowest_step_ms = 60'000;  // between the acknowledgements of a slow reader
  usage used;
  update([&](tick now) {
    state_.on_tick(state_.is_lingering() && transport_->is_delivered(), now);
    if (now >= state_.next_progress_check())
      state_.on_acknowledged(transport_->innermost().acknowledged_bytes(), now);
    if (now >= next_recheck_ && transport_) {
      next_recheck_ = now + recheck_ms;
      if (const std::string why = transport_->recheck(); !why.empty())
        state_.abort(close_reason::revoked, why);
    }
    if (buffering_since_ <= now && !profile_->is_outgoing())
      used = {profile_, state_.buffered(),
              std::min(state_.unsent().size(), profile_->rules.spare_bytes), buffering_since_,
              profile_->has_low_buffer_limit() ? state_.pace(now) == detail::pace::stalled
                                               : state_.has_stalled_for(slowest_step_ms)};
  });
  memory_.enforce();
  return used;
}

void socket_core::check_drain() {
  update([&](tick now) {
    state_.on_drain(drain_hold_ && detail::drain_board::of(profile_->home()).is_draining(), now);
  });
}

void socket_core::attach(detail::cell& actor) {
  update([&](tick now) {
    actor_ = &actor;
    state_.on_attached(actor.accepts(detail::event_type_of<half_closed>), now);
  });
}

void socket_core::detach() {
  update([&](tick now) { state_.on_detached(now); });
}

void socket_core::on_frame_handled() {
  update([&](tick now) {
    state_.on_frame_handled(now);
    if (state_.unsent().empty()) buffering_since_ = socket_state::never;  // it makes progress
  });
}

void socket_core::on_frame_postponed(bool is_postponed) {
  update([&](tick now) { state_.on_frame_postponed(is_postponed, now); });
}

void socket_core::on_searched(byte_queue input, std::size_t length) {
  update([&](tick now) { state_.on_searched(std::move(input), length, now); });
}

void socket_core::half_close() {
  update([&](tick) { state_.half_close(); });
}

void socket_core::set_idle_timeout(tick ms) {
  update([&](tick now) { state_.set_idle_timeout(ms, now); });
}

void socket_core::release_buffers() {
  abort(close_reason::buffer_limit, "the node's buffers are too large for its memory limit");
}

void socket_core::close(close_reason why, std::string_view details) {
  update([&](tick now) { state_.close(why, now, details); });
}

void socket_core::close_at_stop() {
  update([&](tick now) {
    state_.hurry_flush(now);
    leave_output_to_kernel();
  });
}

void socket_core::hurry_if_placeless() {
  update([&](tick now) {
    if (has_place_) return;
    state_.hurry_flush(now);
    if (!detail::buffer_budget::of(profile_->home())->has_limit()) leave_output_to_kernel();
  });
}

void socket_core::end(close_reason why, std::string_view details) {
  update([&](tick) { state_.end(why, details); });
}

void socket_core::abort(close_reason why, std::string_view details) {
  update([&](tick) { state_.abort(why, details); });
}

bool socket_core::abort_if_silent() {
  bool is_silent = false;
  update([&](tick) {
    is_silent = state_.is_silent();
    if (is_silent) state_.abort(close_reason::idle, "it had sent no frame, and was replaced");
  });
  return is_silent;
}

std::size_t socket_core::unsent_bytes() {
  const std::lock_guard lock{mutex_};
  return state_.unsent().size();
}

std::string socket_core::peer_address() {
  const std::lock_guard lock{mutex_};
  return peer_address_;
}

std::string socket_core::peer_name() {
  const std::lock_guard lock{mutex_};
  return peer_name_;
}

close_reason socket_core::reason() {
  const std::lock_guard lock{mutex_};
  return state_.reason();
}

}  // namespace coppice::tcp
