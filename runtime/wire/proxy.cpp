// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/shape.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/wire/admin_events_private.hpp>
#include <coppice/runtime/wire/proxy_base_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <utility>

namespace coppice::wire {

using detail::control;
using detail::control_node;
using detail::node;
using detail::node_kind;
using detail::notice_node;
using detail::request;

/// Represents an actor on another node: writes what it receives into the messages of the session.
class proxy final : public proxy_base {
 public:
  explicit proxy(const std::shared_ptr<remote_address>& at) : proxy_base(at) {
    counterpart::state now = at_->peer->now();
    with_ = std::move(now.with);
    cut_off_ = now.unreachable;
    why_ = std::move(now.why);
  }

  void handle(node* x) {
    if (x->type->kind == node_kind::request && is_reach(x)) [[unlikely]] {
      if (!reach(x)) hold(x);
    } else if (!forward(x)) {
      hold(x);
    }
  }
  void hear(proxy_event& n);
  void control_from(control_node& c);

 private:
  struct way_for {
    const event_type* event;
    std::uint32_t index;
    errc refused;  ///< zero: it is taken
    std::string why;
    bool told;  ///< that it is refused, to those who read the log
    /// The event's schema, if the target lacks some of its fields and may have to store them.
    std::string shape{}, names{};
  };
  /// Goes on with what was held.
  void go_on() {
    if (node* x = take_held()) handle(x);
  }
  /// Returns the waiting requests that their groups can send to another node.
  void return_unsent(const std::string& why) {
    if (node* x = take_held(); x && !taken_back(x, why)) hold(x);
    cell_->tell(control::give_back);
  }

  static detail::node_type distinct_from(detail::node_type record) {
    record.fingerprint = 0;
    return record;
  }
  static const detail::node_type& end_behind() {
    static const detail::node_type once = distinct_from(notice_node<ended>::type_record);
    return once;
  }
  static const detail::node_type& signal_behind() {
    static const detail::node_type once = distinct_from(notice_node<exit_signal>::type_record);
    return once;
  }
  static bool is_end(const node* x) {
    return has_record(*x, notice_node<ended>::type_record) || x->type == &end_behind();
  }

  bool forward(node* x);
  bool goes_behind_others(node* x);
  std::optional<detail::trace_context> trace_for_peer(detail::traced_node& x) const;
  bool forward_event(node* x);
  bool forward_credit(request* x);
  bool forward_end(node* x);
  bool forward_signal(node* x);
  bool reach(node* x);

  /// Asks who is there. True: it has been asked. `anew`: not for whomever the handle names.
  bool resolve(bool anew = false);
  void wait_for_time() { at_->peer->wait_for_time(cell_ptr{cell_}); }
  /// Now, or a while after nobody was found.
  void ask_again() {
    if (state_ == state::absent) wait_for_time();
    else resolve();
  }
  std::uint32_t handle_now() const;
  way_for& way(const event_type& event);
  void note_schema(way_for& w) const;
  void put_event(draft& to, node& x, const way_for& w) const;
  outlet::outcome try_send(std::span<const std::byte> message);
  bool send(std::span<const std::byte> message);
  void send_owed(std::span<const std::byte> message);
  void send_watch(const watcher& w);
  void send_relation(message_kind what, cell* other);
  void put_signal(draft& to, std::uint64_t from_number, std::string_view from_path,
                  const exit_reason& why, bool linked) const;
  void send_signals();
  void forget_target();
  void end_address(const exit_reason& why);
  void begin_going();
  void become_gone();
  void end_if_unrelated();
  void check_doubt();
  void give_back();
  /// Its node has been asked to say so behind all that the actor has sent.
  bool is_going() const { return ending_ && state_ == state::asked; }
  /// The target has ended, and the next actor with its path takes its place.
  bool wants_successor() const {
    return is_gone() && !ending_ && !at_->pinned && !at_->serves_pinned_ref;
  }

  actor_session_ptr with_;
  bool cut_off_ = false;
  bool ending_ = false;  ///< the address has ended, and not all have been told
  bool is_doubted_ = false;  ///< the address may have ended, and its node has not been asked
  std::string why_;  ///< it is cut off
  std::vector<table_entry> table_;
  std::vector<way_for> ways_;
};

// ---- what goes out ----------------------------------------------------------------------------

/// False: not yet. Otherwise it has been dealt with.
bool proxy::forward(node* x) {
  if (!with_ || with_->closed()) {
    if (!cut_off_) return false;
    refuse(x, {errc::unreachable, dead_letter_reason::unreachable, why_});
    return true;
  }
  switch (x->type->kind) {
    case node_kind::event:
    case node_kind::request: return forward_event(x);
    case node_kind::credit: return forward_credit(static_cast<request*>(x));
    case node_kind::notice:
      if (goes_behind_others(x)) return true;
      return is_end(x) ? forward_end(x) : forward_signal(x);
    default: detail::destroy(x); return true;
  }
}

/// The actor that has ended may have sent its last events by the other address of the same target,
/// where they still wait: then its notice goes behind them, once.
bool proxy::goes_behind_others(node* x) {
  const detail::node_type& type = *x->type;
  if (&type == &end_behind() || &type == &signal_behind()) return false;
  const cell_ptr other = at_->peer->other_that_waits(*cell_);
  if (!other) return false;
  x->type = is_end(x) ? &end_behind() : &signal_behind();
  if (other->push(x) == detail::lane::outcome::put) return true;
  x->type = &type;
  return false;
}

bool proxy::resolve(bool anew) {
  if (state_ == state::asked) return true;
  const std::uint32_t correlation = with_->await_resolved(cell_ptr{cell_});
  if (!correlation) return false;
  draft to{message_kind::resolve, with_.get()};
  to.unsigned_integer(correlation);
  to.unsigned_integer(anew || is_doubted_ || is_gone() ? 0 : handle_now());
  to.unsigned_integer(at_->peer->begin_asking(*at_, wants_successor()));
  to.text(at_->path);
  if (!send(to.bytes())) {
    with_->withdraw_resolve(correlation);
    at_->asked = false;
    return false;
  }
  state_ = state::asked;
  is_doubted_ = false;
  return true;
}

/// The handle under which the node knows the target in this actor session; zero: it does not.
std::uint32_t proxy::handle_now() const {
  const std::uint64_t known = at_->handle.load(std::memory_order_acquire);
  return with_ && known >> 32 == with_->number() ? static_cast<std::uint32_t>(known) : 0;
}

/// How an event gets there, found out once.
proxy::way_for& proxy::way(const event_type& event) {
  for (way_for& w : ways_)
    if (detail::is_same_event(w.event, event)) return w;
  way_for w{&event, 0, errc::unknown_event, {}, false};
  if (!event.wire) {
    w.why = detail::unnamed(event);
  } else {
    const auto found = std::find_if(table_.begin(), table_.end(), [&](const table_entry& e) {
      return e.name == event.wire_name;
    });
    const auto differ = [&](std::string_view part, const std::optional<std::string>& how) {
      if (how)
        w.why = "the two nodes disagree about " + std::string{part} + ' ' +
                std::string{event.wire_name} + ": " + *how;
    };
    if (found == table_.end()) {
      w.why = "the actor does not accept " + std::string{event.wire_name};
    } else {
      w.index = static_cast<std::uint32_t>(found - table_.begin());
      differ("the event", detail::cannot_read(found->shape, event.wire->shape(), false));
      if (w.why.empty() && event.wire->reply_shape)
        differ("the reply to",
               detail::cannot_read(detail::readable_shape(event.wire->write_reply_shape),
                                   found->reply_shape, true));
      const auto compare_names = [&](std::string_view part, detail::stored_schema theirs,
                                     const detail::schema& own) {
        if (std::string moved = detail::explain_moved_field(theirs, own);
            w.why.empty() && !moved.empty())
          differ(part, std::move(moved));
      };
      compare_names("the event", {found->shape, found->names}, event.wire->fields());
      if (event.wire->reply_fields)
        compare_names("the reply to", {found->reply_shape, found->reply_names},
                      event.wire->reply_fields());
      if (w.why.empty() && !found->allowed) {
        w.refused = errc::denied;
        w.why = "this node may not send " + std::string{event.wire_name} + " to that actor";
        if (needs_admin_role(at_->path, event.wire_name))
          w.why += ": it needs the role `admin` in its `roles` in the cluster file";
      } else if (w.why.empty()) {
        w.refused = errc{};
        note_schema(w);
      }
    }
  }
  return ways_.emplace_back(std::move(w));
}

/// For an event whose shapes agree: notes the fields that the other node lacks.
void proxy::note_schema(way_for& w) const {
  const table_entry& theirs = table_[w.index];
  std::string shape = w.event->wire->shape();
  // The bytes of a ref mean something in this session only.
  if (!detail::has_unknown_parts(theirs.shape, shape) || shape.find('r') != std::string::npos)
    return;
  w.shape = std::move(shape);
  w.names = w.event->wire->fields().names;
}

/// Writes the event and its route. A message from a newer build keeps its original bytes.
void proxy::put_event(draft& to, node& x, const way_for& w) const {
  const bool asks = x.type->kind == node_kind::request;
  const detail::call_mark* const mark = asks ? static_cast<const request&>(x).mark() : nullptr;
  if (mark && mark->original &&
      !detail::cannot_read(table_[w.index].shape, mark->original->shape, false)) [[unlikely]] {
    to.raw(std::as_bytes(std::span{mark->original->fields}));
    return put_route(to, x, event_schema{mark->original->shape, mark->original->names});
  }
  w.event->wire->encode(&detail::carried_event(x), to);
  const auto stores_it = [](const table_entry& e) {
    return e.name == "coppice.queue" || e.name == "coppice.topic";
  };
  if (w.shape.empty() || (!has_caller(x) && std::none_of(table_.begin(), table_.end(), stores_it)))
    return put_route(to, x);
  put_route(to, x, event_schema{w.shape, w.names});
}

/// A request gets a span here, which includes the network.
std::optional<detail::trace_context> proxy::trace_for_peer(detail::traced_node& x) const {
  if (!x.trace || !x.trace->has_context()) [[likely]]
    return std::nullopt;
  if (has_caller(x)) {
    detail::begin_span(x.trace, *cell_);
    x.trace->record.kind = detail::span_kind::client;
  }
  detail::trace_context context = x.trace->context();
  context.deferral = x.trace->origin.deferral;
  return context;
}

bool proxy::forward_event(node* x) {
  if (is_absent()) {
    refuse(x, absence_);
    return true;
  }
  if (state_ != state::ready) {
    resolve();  // if there is no room, `room` comes
    return false;
  }
  const event_type& event = *x->type->event;
  way_for& w = way(event);
  const bool asks = x->type->kind == node_kind::request;
  if (w.refused != errc{}) {
    // Who asks is told by the answer.
    if (!has_caller(*x) && !std::exchange(w.told, true))
      at_->peer->remark("what is sent to " + at_->place() + " is lost: " + w.why);
    refuse(x, {w.refused,
               w.refused == errc::denied ? dead_letter_reason::denied
                                         : dead_letter_reason::unknown_event,
               w.why});
    return true;
  }
  if (detail::attempt* const a = asks ? attempt_of(*static_cast<request*>(x)) : nullptr;
      a && !a->enter(detail::attempt::phase::remote)) {
    refuse(x, {errc::later, {}, "the delivery was withdrawn"});
    return true;
  }
  const auto context = trace_for_peer(*static_cast<detail::traced_node*>(x));
  draft to{has_caller(*x) ? message_kind::request
           : asks         ? message_kind::one_way_request
                          : message_kind::event,
           with_.get(), context};
  to.unsigned_integer(handle_now());
  to.unsigned_integer(w.index);
  const std::uint32_t correlation = asks ? with_->next_correlation() : 0;
  if (asks) to.unsigned_integer(correlation);
  const bool is_awaited_by_caller = has_caller(*x);
  if (is_awaited_by_caller) {
    auto* r = static_cast<request*>(x);
    const tick left = r->until - now();
    to.unsigned_integer(static_cast<std::uint64_t>(std::max<tick>(left, 0)));
    with_->put_chain(to, *r, now());
  }
  put_event(to, *x, w);
  const bool awaited = asks && to.ok();
  if (awaited && !with_->await(correlation, static_cast<request*>(x))) {
    if (with_->closed()) return false;  // just now: what comes of that decides
    refuse(x, {errc::limit, dead_letter_reason::overflow,
               "too many asks are waiting for node " + at_->node +
                   ": limits.pending_asks is reached"});
    return true;
  }
  auto outcome = to.ok() ? try_send(to.bytes()) : outlet::outcome::too_large;
  if (outcome == outlet::outcome::too_large && to.ok() && context && !context->deferral)
    outcome = try_send(to.bytes_without_trace());
  if (outcome == outlet::outcome::taken) {
    auto& counted =
        is_awaited_by_caller ? at_->peer->counts.asks_sent : at_->peer->counts.events_sent;
    counted.fetch_add(1, std::memory_order_relaxed);
    if (!asks) detail::destroy(x);
    return true;
  }
  if (awaited && !with_->withdraw(correlation)) return true;  // answered: the session has ended
  if (outcome != outlet::outcome::too_large) return false;
  refuse(x, {errc::limit, dead_letter_reason::overflow,
             to.ok() ? "the event takes " + std::to_string(to.bytes().size()) +
                           " bytes on the wire, more than limits.message_bytes"
                     : std::string{"the event cannot be written: "} + to.failure(),
             to.ok() ? detail::lasting_limit::request : detail::lasting_limit::service});
  return true;
}

bool proxy::forward_credit(request* x) {
  if (is_absent()) {
    refuse(x, absence_);
    return true;
  }
  if (state_ != state::ready) {
    resolve();
    return false;
  }
  const std::uint32_t correlation = with_->next_correlation();
  draft to{message_kind::credit, with_.get()};
  to.unsigned_integer(handle_now());
  to.unsigned_integer(correlation);
  to.unsigned_integer(static_cast<std::uint64_t>(std::max<tick>(x->until - now(), 0)));
  if (!with_->await(correlation, x)) {
    if (with_->closed()) return false;
    refuse(x, {errc::limit, dead_letter_reason::overflow,
               "too many asks are waiting for node " + at_->node +
                   ": limits.pending_asks is reached"});
    return true;
  }
  if (send(to.bytes())) return true;
  return !with_->withdraw(correlation);
}

/// An actor of this node that the one behind this proxy watches has ended.
bool proxy::forward_end(node* x) {
  const ended& e = static_cast<notice_node<ended>*>(x)->value;
  const auto watching = with_->watching(*cell_, e.number, e.gone);
  const std::uint32_t handle = handle_now();
  if (!watching || !handle) {
    detail::destroy(x);
    return true;
  }
  draft to{message_kind::ended, with_.get()};
  put_ended(to, handle, e, watching->incarnation, exchange_access::options(*at_->space).node);
  if (!send(to.bytes())) return false;
  detail::destroy(x);
  return true;
}

bool proxy::forward_signal(node* x) {
  const exit_signal& s = static_cast<notice_node<exit_signal>*>(x)->value;
  if (s.linked) std::erase_if(links_, [&](const cell_ptr& l) { return l->number() == s.number; });
  if (state_ != state::ready && !is_absent() && !(s.linked && wants_successor())) {
    resolve();
    return false;
  }
  if (state_ == state::ready) {  // or nobody is there to be told
    draft to{message_kind::signal, with_.get()};
    put_signal(to, s.number, s.path, s.reason, s.linked);
    if (!send(to.bytes())) return false;
  }
  detail::destroy(x);
  return true;
}

void proxy::put_signal(draft& to, std::uint64_t from_number, std::string_view from_path,
                       const exit_reason& why, bool linked) const {
  to.unsigned_integer(handle_now());
  to.unsigned_integer(from_number);
  to.text(from_path);
  put_reason(to, why, exchange_access::options(*at_->space).node);
  to.boolean(linked);
}

outlet::outcome proxy::try_send(std::span<const std::byte> message) {
  auto outcome = with_->send(at_->on, message);
  if (outcome == outlet::outcome::full) [[unlikely]] {
    at_->peer->wait_for_room(cell_ptr{cell_});
    outcome = with_->send(at_->on, message);
  }
  with_->flush_soon();
  return outcome;
}

void proxy::send_owed(std::span<const std::byte> message) {
  with_->send_owed(at_->on, message);
  with_->flush_soon();
}

/// False: later. What is larger than a message may be at any time is counted and left out.
bool proxy::send(std::span<const std::byte> message) {
  const auto outcome = try_send(message);
  if (outcome == outlet::outcome::too_large)
    cell_->home().dead(dead_letter_reason::overflow, nullptr, cell_);
  return outcome == outlet::outcome::taken || outcome == outlet::outcome::too_large;
}

bool proxy::reach(node* x) {
  if (!with_ || with_->closed()) {
    if (!cut_off_) return false;
    const refusal why{errc::unreachable, {}, why_};
    answer_reach(x, &why);
    return true;
  }
  if (is_absent()) {
    answer_reach(x, &absence_);
    return true;
  }
  if (state_ != state::ready) {
    resolve();
    return false;
  }
  for (const event_type* event : events_of(x)) {
    const way_for& w = way(*event);
    if (w.refused == errc{}) continue;
    const refusal why{w.refused, {}, w.why};
    answer_reach(x, &why);
    return true;
  }
  answer_reach(x, nullptr);
  return true;
}

// ---- relations --------------------------------------------------------------------------------

void proxy::control_from(control_node& c) {
  cell* other = c.from.get();
  const bool may_find_successor = wants_successor() && with_ && !is_absent();
  const bool refuses = is_gone() && !is_going() && !may_find_successor;
  switch (c.what) {
    case control::watch: {
      const watcher w{c.from, c.incarnation};
      if (refuses) {
        tell_watcher(w, 0, reason(exit_reason::kind::noproc, absence_.why), true);
        break;
      }
      watchers_.push_back(w);
      if (with_ && state_ == state::ready) send_watch(w);
      else if (with_) ask_again();
      else if (cut_off_) tell_watcher(w, 0, reason(exit_reason::kind::unreachable, why_), false);
      break;
    }
    case control::unwatch:
      if (drop_watcher(c.from)) {
        if (with_) with_->expect_no_ends(*other, *cell_);
        send_relation(message_kind::unwatch, other);
      }
      end_if_unrelated();
      break;
    case control::link:
      if (refuses) {
        cell_->signal_end(other, reason(exit_reason::kind::noproc, absence_.why), true);
        break;
      }
      if (!with_ && cut_off_) {
        cell_->signal_end(other, reason(exit_reason::kind::unreachable, why_), true);
        break;
      }
      add_link(c.from);
      if (with_ && state_ == state::ready) send_relation(message_kind::link, other);
      else if (with_) ask_again();
      break;
    case control::unlink:
      if (drop_link(c.from)) send_relation(message_kind::unlink, other);
      end_if_unrelated();
      break;
    case control::signal:
      if (c.flag) drop_link(c.from);
      if (is_gone() && (c.flag || !may_find_successor)) break;
      if (is_absent() || (!with_ && cut_off_) || !keep_signal(c)) break;
      if (with_ && state_ == state::ready) send_signals();
      else if (with_) resolve();
      break;
    case control::recall: {
      const std::string why = "node " + at_->node + " is not responding";
      if (with_) with_->recall(*other, why);
      return_unsent(why);
      break;
    }
    default: break;
  }
}

void proxy::send_watch(const watcher& w) {
  with_->expect_ends(*w.who, w.incarnation, *cell_);
  draft to{message_kind::watch, with_.get()};
  to.unsigned_integer(handle_now());
  with_->write(to, w.who.get());
  to.unsigned_integer(w.incarnation);
  to.boolean(at_->pinned);
  send_owed(to.bytes());
}

void proxy::send_signals() {
  for (const signal& s : std::exchange(signals_, {})) {
    draft to{message_kind::signal, with_.get()};
    // From outside of all actors it is this node's. The first release takes it for one of an actor.
    put_signal(to, s.from ? s.from->number() : 1, s.from ? s.from->path() : "/", s.why, s.linked);
    send_owed(to.bytes());
  }
}

void proxy::send_relation(message_kind what, cell* other) {
  if (!with_ || !handle_now()) return;
  draft to{what, with_.get()};
  to.unsigned_integer(handle_now());
  with_->write(to, other);
  if (what == message_kind::unwatch) to.boolean(at_->pinned);
  send_owed(to.bytes());
}

/// Its node need not know the target by that handle any more, as far as this proxy goes.
void proxy::give_back() {
  const std::uint32_t handle = handle_now();
  if (!handle) return;
  draft to{message_kind::release, with_.get()};
  to.unsigned_integer(handle);
  to.unsigned_integer(at_->uses.exchange(0, std::memory_order_relaxed));
  at_->handle.store(0, std::memory_order_release);
  with_->send_owed_by_both(to.bytes());
  with_->flush_soon();
}

/// An address by path outlives its actor and its node's incarnation: whatever has the path next is
/// meant. Until then it is gone.
void proxy::end_address(const exit_reason& why) {
  if (with_)
    for (const watcher& w : watchers_) with_->expect_no_ends(*w.who, *cell_);
  lose(why, true);
  become_gone();
}

/// One watcher has been told. What the actor has sent others may be in flight in the other lane,
/// and an actor that begins to watch it now must not be told of its end before that has come.
void proxy::begin_going() {
  state_ = state::unknown;
  if (!resolve(true)) return become_gone();
  ending_ = true;
  at_->gone = true;
}

/// From now on it refuses. Each actor that watches the target or is linked to it is told by a
/// message of its own, behind what the target has sent it: the proxy stays until all have been
/// told.
void proxy::become_gone() {
  ending_ = true;
  become_absent_for_good();
  end_if_unrelated();
  go_on();
}

void proxy::end_if_unrelated() {
  if (!ending_) return check_doubt();
  if (is_going() || !watchers_.empty() || !links_.empty()) return;
  ending_ = false;
  give_back();
  if (wants_successor()) forget_target();
  if (!at_->pinned) return;
  at_->peer->forget(*cell_);
  cell_->stop(exit_reason::normal(), 0, true);
}

/// Waits for watchers and links, which learn of an end themselves, and with its real reason.
void proxy::check_doubt() {
  if (!is_doubted_ || !with_ || state_ != state::ready || !watchers_.empty() || !links_.empty())
    return;
  forget_target();
  resolve();
}

void proxy::forget_target() {
  state_ = state::unknown;
  at_->asked = false;
  table_.clear();
  ways_.clear();
}

// ---- what it is told --------------------------------------------------------------------------

void proxy::hear(proxy_event& n) {
  switch (n.what_about) {
    case proxy_event::about::began:
      with_ = std::move(n.with);
      cut_off_ = false;
      if (is_gone() && !wants_successor()) {
        go_on();
        break;
      }
      forget_target();
      if (wants_target()) resolve();
      go_on();
      break;
    case proxy_event::about::reborn:
      if (at_->pinned) {
        end_address(reason(exit_reason::kind::noproc, n.text));
        break;
      }
      ending_ = false;
      at_->gone = false;  // the proxy may have set it after `counterpart::renew` cleared it
      if (state_ == state::absent) state_ = state::unknown;
      break;
    case proxy_event::about::ended:
    case proxy_event::about::restarted: {
      with_ = nullptr;
      if (ending_) {
        end_address(reason(exit_reason::kind::noproc, absence_.why));
        if (at_->pinned) break;
      }
      const bool restarted = n.what_about == proxy_event::about::restarted;
      const bool has_new_target = restarted && !at_->pinned;  // the path in the next incarnation
      if (has_new_target) at_->gone = false;
      if (has_new_target || !is_gone()) forget_target();
      if (restarted && at_->pinned) end_address(reason(exit_reason::kind::noproc, n.text));
      else lose(reason(exit_reason::kind::unreachable, n.text), false);
      break;
    }
    case proxy_event::about::unreachable:
      cut_off_ = true;
      why_ = std::move(n.text);
      signals_.clear();
      go_on();
      break;
    case proxy_event::about::silent: return_unsent(n.text); break;
    case proxy_event::about::room:
      if (with_ && state_ == state::unknown && wants_target()) resolve();
      go_on();
      break;
    case proxy_event::about::resolved:
      if (!with_ || n.with != with_) break;
      if (is_going()) {
        become_gone();
        break;
      }
      if (wants_successor()) at_->gone = false;
      table_ = std::move(n.table);
      ways_.clear();
      ways_.reserve(table_.size() + 8);
      state_ = state::ready;
      for (const watcher& w : watchers_) send_watch(w);
      for (const cell_ptr& l : links_) send_relation(message_kind::link, l.get());
      send_signals();
      go_on();
      break;
    case proxy_event::about::unresolved:
      if (!with_ || n.with != with_) break;
      if (n.code == errc::gone) {
        end_address(reason(exit_reason::kind::noproc, n.text));
        break;
      }
      at_->asked = false;
      if (n.code == errc::stopped && wants_successor()) {
        become_absent({errc::gone, dead_letter_reason::gone, "the address has ended"});
        lose(reason(exit_reason::kind::noproc, absence_.why), true);
        go_on();
        break;
      }
      become_absent(
          {n.code,
           n.code == errc::denied ? dead_letter_reason::denied : dead_letter_reason::stopped,
           std::move(n.text)});
      go_on();
      if (wants_target()) wait_for_time();
      break;
    case proxy_event::about::going:
    case proxy_event::about::gone:
      // The target's node knows of the watchers here only then. Else its answer tells them, behind
      // what the target has sent them.
      if (state_ == state::ready)
        n.what_about == proxy_event::about::going ? begin_going() : become_gone();
      else if (with_ && wants_target()) resolve();
      break;
    case proxy_event::about::doubted:
      is_doubted_ = true;
      check_doubt();
      break;
    case proxy_event::about::time:
      if (state_ != state::absent || !wants_target()) break;
      if (now() < retry_at_) {
        wait_for_time();
      } else {
        state_ = state::unknown;
        if (with_) resolve();
      }
      break;
    case proxy_event::about::sweep:
      if (wants_target() || cell_->depth()) break;
      if (at_->peer->let_go(*cell_)) {
        give_back();
        cell_->stop(exit_reason::normal(), 0, true);
      }
      break;
    case proxy_event::about::add_link: add_link(n.from); break;
    case proxy_event::about::drop_link:
      drop_link(n.from);
      end_if_unrelated();
      break;
    case proxy_event::about::signal:
      if (drop_link(n.from)) cell_->signal_end(n.from.get(), n.reason, true);
      end_if_unrelated();
      break;
    case proxy_event::about::drop_watcher:
      drop_watcher(n.from);
      end_if_unrelated();
      break;
    case proxy_event::about::message: break;
  }
}

cell_ptr make_proxy(detail::core& home, std::shared_ptr<remote_address> at) {
  return make_proxy_cell<proxy>(home, std::move(at));
}

}  // namespace coppice::wire
