// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/gap_listener.hpp>
#include <coppice/actors/detail/one_way_request.hpp>
#include <coppice/runtime/wire/exchange_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::wire {

using detail::control;
using detail::reader;
using detail::request;
using detail::request_stage;

namespace {

/// A decoded message may use this multiple of its wire size, plus a fixed allowance: an empty
/// string takes one byte on the wire and 32 in memory.
constexpr std::size_t growth = 64;
constexpr std::size_t allowance = std::size_t{64} * 1'024;
/// For long messages the budget is capped at this multiple of `limits::message_bytes`, which is
/// what a long list of small integers needs.
constexpr std::size_t most_growth = 8;

/// A longer message takes milliseconds to decode, during which the reading thread would miss
/// heartbeats, so a worker decodes it.
constexpr std::size_t long_message = std::size_t{256} * 1'024;
/// A worker decodes this many messages before it yields.
constexpr std::size_t most_in_a_row = 64;

/// A reply that is later than this is no longer awaited.
constexpr tick late_ms = 1'000;

tick deadline_after(tick now, std::uint64_t left_ms) noexcept {
  constexpr std::uint64_t most = detail::longest_wait.count();
  return now + static_cast<tick>(std::min(left_ms, most)) + 1;
}

// See "Failure flags" in docs/internals/wire.md.
bool has_flags(request_stage stage) noexcept {
  return stage != request_stage::begun && stage != request_stage::lost;
}

void put_stage(detail::writer& to, request_stage stage) {
  using enum request_stage;
  if (has_flags(stage)) to.boolean(stage != declined);
  if (stage == replayed || stage == declined) to.boolean(true);
}

/// Reads a flag that may be absent. Any other value is from a later release, and ends the flags.
bool take_flag(reader& from) {
  bool flag = false;
  if (reader rest = from; !rest.at_end() && rest.boolean(flag)) from.skip();
  return flag;
}

request_stage take_stage(reader& from) {
  using enum request_stage;
  const bool untouched = take_flag(from), qualified = take_flag(from);
  return untouched ? (qualified ? replayed : waiting) : (qualified ? declined : begun);
}

/// The sends of this thread's slice are flushed when the slice ends, or when there are many.
class flusher final : public detail::after_slice {
 public:
  void note(const std::shared_ptr<outlet>& way, const detail::clockwork& clock) {
    if (ways_.empty()) detail::this_worker.put_off(*this, clock.now());
    if (ways_.empty() || ways_.back() != way)
      if (std::find(ways_.begin(), ways_.end(), way) == ways_.end()) ways_.push_back(way);
    if (++messages_ < many) return;
    for (const auto& each : ways_) each->flush();
    messages_ = 0;
  }
  void slice_ended() noexcept override {
    for (const auto& way : ways_) way->flush();
    ways_.clear();
    messages_ = 0;
  }

 private:
  /// Lets the peer start working in the meantime.
  static constexpr std::uint32_t many = 256;

  std::vector<std::shared_ptr<outlet>> ways_;
  std::uint32_t messages_ = 0;  ///< since the last flush
};

/// Decodes an actor session's backlog on a worker.
class decoder final : public actor_base {
 public:
  /// A signal from the actor session, or from the decoder itself to continue.
  void hear(detail::control_node& c) {
    if (c.type == &proxy_event::type_record) with_ = std::move(static_cast<proxy_event&>(c).with);
    if (!with_) return;
    if (with_->decode_some()) cell_->go_on_later();
    else with_ = nullptr;
  }

 private:
  actor_session_ptr with_;  ///< set while the backlog is not empty
};

constexpr detail::actor_type describe_decoder() {
  detail::actor_type t{};
  t.name = "decoder";
  t.size = sizeof(decoder);
  t.align = alignof(decoder);
  t.destroy = [](void* object) noexcept { static_cast<decoder*>(object)->~decoder(); };
  t.dispatch = [](void*, detail::node*, cell&) { return detail::dispatch_result::unknown; };
  t.child_report = [](void* object, detail::control_node& c) {
    static_cast<decoder*>(object)->hear(c);
  };
  return t;
}
constexpr detail::actor_type decoder_type = describe_decoder();

cell_ptr make_decoder(detail::core& home) {
  detail::cell_options set_up;
  set_up.ends_with_incarnation = true;
  detail::factory<decoder> made_by{};
  cell_ptr x = detail::make_cell(home, decoder_type, {&detail::factory_type_of<decoder>, &made_by},
                                 "decoder", set_up, nullptr, 0);
  x->start(false);
  return x;
}

}  // namespace

actor_session::actor_session(counterpart& with, std::shared_ptr<outlet> to, std::uint32_t number)
    : with_(with),
      outlet_(std::move(to)),
      number_(number),
      handles_(with.options.limits.remote_addresses),
      watches_(with.options.limits.remote_addresses) {}

actor_session::~actor_session() = default;

// ---- any thread -------------------------------------------------------------------------------

outlet::outcome actor_session::send(lane on, std::span<const std::byte> message) noexcept {
  if (closed()) return outlet::outcome::closed;
  return outlet_->send(on, message, outlet::room::ordinary);
}

outlet::outcome actor_session::send_owed(lane on, std::span<const std::byte> message) noexcept {
  if (closed()) return outlet::outcome::closed;
  return outlet_->send(on, message, outlet::room::reserve);
}

void actor_session::send_owed_by_both(std::span<const std::byte> message) noexcept {
  send_owed(lane::user, message);
  send_owed(lane::bulk, message);
}

void actor_session::flush_soon() noexcept {
  if (!detail::this_worker.home) {
    outlet_->flush();
    return;
  }
  thread_local flusher here;
  here.note(outlet_, with_.home.clock);
}

/// A request from the peer keeps this object alive until it is answered.
void actor_session::await_answer(lane on, request& x) noexcept {
  intrusive_ptr_add_ref(this);
  x.from(&answers_[static_cast<std::size_t>(on)]);
}

void actor_session::answer(lane on, request* x) noexcept {
  const event_type* const event = x->type->event;
  if (!event) credits_.fetch_sub(1, std::memory_order_relaxed);
  const auto* const one_way = x->one_way ? static_cast<const detail::one_way_request*>(x) : nullptr;
  if (!closed()) {
    if (x->failed())
      refuse(on, x->seq, x->status,
             one_way ? one_way->why()
             : event ? event->wire->failure(x)
                     : static_cast<const detail::credit_node*>(x)->why,
             x->stage, x->delegated_stage, one_way && one_way->is_passed_on);
    // This ends the session, and the caller gets `disconnected`.
    else if (reply(on, *x) == outlet::outcome::full && event)
      with_.home.dead(dead_letter_reason::overflow, event, nullptr);
    flush_soon();
  } else if (one_way && one_way->needs_sender()) {
    with_.home.dead(dead_letter_reason::unconfirmed, event, nullptr);
  }
  detail::destroy(x);
}

outlet::outcome actor_session::reply(lane on, request& x) {
  draft to{message_kind::reply, this};
  to.unsigned_integer(x.seq);
  if (x.type->event && !x.one_way) x.type->event->wire->encode_reply(&x, to);
  const auto outcome = to.ok() ? send_owed(on, to.bytes()) : outlet::outcome::too_large;
  if (outcome == outlet::outcome::too_large)
    refuse(on, x.seq, errc::unanswered,
           make_cause(to.ok() ? "the reply takes more bytes than limits.message_bytes"
                              : std::string{"the reply cannot be written: "} + to.failure()),
           detail::request_stage::begun);
  return outcome;
}

void actor_session::refuse(lane on, std::uint32_t correlation, errc code, const cause_ptr& why,
                           request_stage stage, request_stage delegated_stage,
                           bool is_transferred) {
  draft to{message_kind::failure, this};
  to.unsigned_integer(correlation);
  to.unsigned_integer(static_cast<std::uint64_t>(code));
  put_causes(to, why, with_.options.node);
  if (is_transferred) {
    for (const bool flag : {true, stage == request_stage::replayed, true}) to.boolean(flag);
  } else if (stage == request_stage::begun && has_flags(delegated_stage)) {
    to.boolean(false);
    to.boolean(false);
    put_stage(to, delegated_stage);
  } else {
    put_stage(to, stage);
  }
  send_owed(on, to.bytes());
}

/// The actors that wait for the answer and handle nothing else meanwhile, nearest first. A caller's
/// deadline is written only if it precedes those of the request and of all nearer callers.
void actor_session::put_chain(detail::writer& to, const request& x, tick now) {
  if (!x.held) return to.array(0);
  std::size_t length = x.asker() ? 1 : 0;
  const detail::chain_link* expired = x.chain;
  for (; expired && expired->until > now; expired = expired->next) ++length;
  to.array(length);
  if (x.asker()) put_ref(to, *x.asker(), 0);
  tick earliest = x.until;
  for (const detail::chain_link* l = x.chain; l != expired; l = l->next) {
    const bool is_earlier = l->until < earliest;
    put_ref(to, *l->who, is_earlier ? 1 : 0);
    if (!is_earlier) continue;
    earliest = l->until;
    to.unsigned_integer(static_cast<std::uint64_t>(earliest - now));
  }
}

std::uint32_t actor_session::next_correlation() noexcept {
  std::lock_guard lock{mutex_};
  do ++last_correlation_;
  while (last_correlation_ == 0 || pending_.contains(last_correlation_));
  return last_correlation_;
}

/// Lets a group that ends count those of its sends that no host has.
void actor_session::note_arrival(request& x, bool has_arrived) noexcept {
  if (x.one_way && !x.remote) static_cast<detail::one_way_request&>(x).is_passed_on = has_arrived;
}

bool actor_session::await(std::uint32_t correlation, request* x) noexcept {
  std::lock_guard lock{mutex_};
  const bool is_full = pending_.size() - one_way_pending_ >= with_.options.limits.pending_asks;
  // The runtime's own requests and probes are bounded by their senders, and must not be locked out.
  const bool is_exempt =
      x->one_way || !x->type->event || x->type->event->priority == detail::never_shed;
  if (closed() || (is_full && !is_exempt) || !pending_.emplace(correlation, x).second) return false;
  one_way_pending_ += x->one_way ? 1 : 0;
  note_arrival(*x, true);  // until `unconfirmed` says otherwise
  return true;
}

request* actor_session::withdraw(std::uint32_t correlation) noexcept {
  std::lock_guard lock{mutex_};
  const auto found = pending_.extract(correlation);
  if (found.empty()) return nullptr;
  one_way_pending_ -= found.mapped()->one_way ? 1 : 0;
  note_arrival(*found.mapped(), false);
  return found.mapped();
}

// ---- incoming messages ------------------------------------------------------------------------

void actor_session::message(lane on, std::span<const std::byte> bytes) {
  if (closed()) return;
  if (bytes.size() <= long_message && backlog_.empty()) [[likely]]
    return decode(on, bytes);
  if (backlog_.add(on, bytes)) {
    if (!decoder_) decoder_ = make_decoder(with_.home);
    auto* n = new proxy_event{proxy_event::about::message};
    n->with = this;
    tell(*decoder_, n);
  }
  // The backlog is bounded: beyond the limit this thread decodes it, and stops reading meanwhile.
  if (backlog_.bytes() > 2 * with_.options.limits.message_bytes)
    backlog_.take_all([this](lane l, auto message) { decode(l, message); });
}

bool actor_session::decode_some() {
  return backlog_.take_some(most_in_a_row, [this](lane l, auto message) { decode(l, message); });
}

void actor_session::decode(lane on, std::span<const std::byte> bytes) {
  const std::size_t budget =
      std::min(bytes.size() * growth, with_.options.limits.message_bytes * most_growth);
  reader from{bytes, budget + allowance, this};
  std::uint8_t kind = 0;
  if (get_number(from, kind) && handle(static_cast<message_kind>(kind), on, from)) return;
  with_.counts.malformed.fetch_add(1, std::memory_order_relaxed);
  std::string text = "a message of kind " + std::to_string(kind) + " that cannot be read: ";
  text += from.failure() ? from.failure() : "it is malformed";
  with_.violation(text);
}

/// False: the message is malformed for its kind. An unknown kind comes from a newer node and is
/// skipped.
bool actor_session::handle(message_kind what, lane on, reader& from) {
  switch (what) {
    case message_kind::event: return on_event(from);
    case message_kind::request: return on_request(on, from, false);
    case message_kind::one_way_request: return on_request(on, from, true);
    case message_kind::reply: return on_reply(from);
    case message_kind::failure: return on_failure(from);
    case message_kind::credit: return on_credit(on, from);
    case message_kind::resolve: return on_resolve(on, from);
    case message_kind::resolved: return on_resolved(from);
    case message_kind::unresolved: return on_unresolved(from);
    case message_kind::release: return on_release(on, from);
    case message_kind::watch:
    case message_kind::unwatch:
    case message_kind::link:
    case message_kind::unlink: return on_relation(what, from);
    case message_kind::signal: return on_signal(from);
    case message_kind::ended: return on_ended(from);
    case message_kind::progress: return on_progress(from);
    case message_kind::traced: return on_traced(on, from);
  }
  return true;
}

bool actor_session::target(std::uint32_t to, std::uint32_t index, errc& code, const char*& why) {
  if (to != 0 && to == recent_.handle && index == recent_.index) [[likely]]
    return true;
  recent_ = {};
  std::lock_guard lock{mutex_};
  const handle_table::entry* e = handles_.find(to);
  if (!e) {
    code = errc::gone;
    why = "no actor has that handle";
    return false;
  }
  recent_.who = e->who;
  const auto table = recent_.who->type().events;
  if (index >= table.size() || index >= e->allowed.size() || !table[index]->wire) {
    code = errc::unknown_event;
    why = "the actor's table has no such event";
    return false;
  }
  recent_.event = table[index];
  if (!e->allowed[index]) {
    code = errc::denied;
    why = "the sending node may not address this actor with this event";
    return false;
  }
  recent_.handle = to;
  recent_.index = index;
  return true;
}

bool actor_session::on_traced(lane on, reader& from) {
  std::string_view packed;
  std::uint8_t kind = 0;
  if (!from.text(packed) || !get_number(from, kind)) return false;
  if (static_cast<message_kind>(kind) == message_kind::traced)
    return from.fail("a message has two trace contexts");
  const auto context = detail::unpack_context(packed);
  if (!context) return from.fail("a trace context is invalid");
  const detail::trace_scope scope{with_.home.traces->resume(context, detail::span_kind::server)};
  return handle(static_cast<message_kind>(kind), on, from);
}

bool actor_session::on_event(reader& from) {
  std::uint32_t to = 0, index = 0;
  if (!get_number(from, to) || !get_number(from, index)) return false;
  with_.counts.events_received.fetch_add(1, std::memory_order_relaxed);
  errc code{};
  const char* why = nullptr;
  const bool known = target(to, index, code, why);
  cell* const who = recent_.who.get();
  const event_type* const event = recent_.event;
  if (!known) {
    const auto letter = code == errc::denied          ? dead_letter_reason::denied
                        : code == errc::unknown_event ? dead_letter_reason::unknown_event
                                                      : dead_letter_reason::gone;
    if (code == errc::denied) with_.counts.denied.fetch_add(1, std::memory_order_relaxed);
    with_.home.dead(letter, event, who);
    if (code != errc::gone) with_.violation(why);
    return true;
  }
  const auto start = from.rest();
  detail::node* x = event->wire->decode_event(from);
  if (!x) {
    with_.home.dead(dead_letter_reason::malformed, event, who);
    detail::report_gap(*who, true);
    return false;
  }
  return pass_on(lane::user, from, start, x);
}

bool actor_session::on_request(lane on, reader& from, bool is_one_way) {
  std::uint32_t to = 0, index = 0, correlation = 0;
  std::uint64_t left = 0;
  if (!get_number(from, to) || !get_number(from, index) || !get_number(from, correlation) ||
      (!is_one_way && !from.unsigned_integer(left)))
    return false;
  (is_one_way ? with_.counts.events_received : with_.counts.asks_received)
      .fetch_add(1, std::memory_order_relaxed);
  errc code{};
  const char* why = nullptr;
  const bool known = target(to, index, code, why);
  cell* const who = recent_.who.get();
  const event_type* const event = recent_.event;
  if (!known || (!is_one_way && !event->wire->decode_request)) {
    if (code == errc::denied) with_.counts.denied.fetch_add(1, std::memory_order_relaxed);
    if (known) code = errc::unknown_event, why = "the event is not a request on the receiving node";
    refuse(on, correlation, code, make_cause(why, who ? who->path() : std::string{}));
    flush_soon();
    if (code != errc::gone) with_.violation(why);
    return true;
  }
  // The chain precedes the event, but the envelope is built from the event: read the chain into a
  // temporary.
  detail::chain_link* chain = nullptr;
  bool is_held = false;
  const tick until = deadline_after(with_.home.clock.now(), left);
  const bool good = is_one_way || get_chain(from, until, chain, is_held);
  const auto start = from.rest();
  request* x = nullptr;
  if (good && !is_one_way) x = event->wire->decode_request(from);
  else if (detail::node* const sent = good ? event->wire->decode_event(from) : nullptr)
    x = new detail::one_way_request{sent, with_.home.clock.now()};
  if (!x) {
    detail::chain_link::release(chain);
    with_.home.dead(dead_letter_reason::malformed, event, who);
    refuse(on, correlation, errc::invalid,
           cause_of_kind(detail::cause_kind::unreadable_event,
                         std::string{"the event cannot be read: "} +
                             (from.failure() ? from.failure() : "it is malformed"),
                         who->path()));
    flush_soon();
    return false;
  }
  x->chain = chain;
  x->held = is_held;
  x->remote = true;
  x->seq = correlation;
  if (!is_one_way) x->until = until;
  await_answer(on, *x);
  return pass_on(on, from, start, x);
}

/// `until`: the request's deadline. The caller owns `chain`, also after a failure.
bool actor_session::get_chain(reader& from, tick until, detail::chain_link*& chain, bool& is_held) {
  std::size_t length = 0;
  if (!from.array(length)) return false;
  if (length > detail::max_call_chain + 1) return from.fail("a chain of asks is too long");
  is_held = length > 0;
  for (detail::chain_link** last = &chain; length > 0; --length) {
    std::size_t appended = 0;
    cell_ptr caller = get_ref(from, appended, ref_use::runtime);
    if (!from.ok()) return false;
    if (appended > 0) {
      std::uint64_t left = 0;
      if (!from.unsigned_integer(left) || !skip_rest(from, appended - 1)) return false;
      until = std::min(until, deadline_after(with_.home.clock.now(), left));
    }
    if (!caller) continue;
    *last = new detail::chain_link{1, std::move(caller), nullptr, until};
    last = &(*last)->next;
  }
  return true;
}

bool actor_session::on_reply(reader& from) {
  std::uint32_t correlation = 0;
  if (!get_number(from, correlation)) return false;
  request* x = withdraw(correlation);
  if (!x) {  // too late: the request was abandoned or recalled
    keep_late_reply(correlation, from.rest());
    return true;
  }
  if (!x->type->event) {
    x->type = &detail::credit_node::as_reply;
  } else if (x->one_way) {
    static_cast<detail::one_way_request*>(x)->succeed();
  } else if (!x->type->event->wire->decode_reply(x, from)) {
    x->type->fail(x, errc::crashed,
                  make_cause(std::string{"the reply cannot be read: "} +
                             (from.failure() ? from.failure() : "it is malformed")));
    detail::answer(x);
    return false;
  }
  detail::answer(x);
  return true;
}

bool actor_session::on_failure(reader& from) {
  std::uint32_t correlation = 0;
  std::uint8_t code = 0;
  cause_ptr why;
  if (!get_number(from, correlation) || !get_number(from, code) || !get_causes(from, why))
    return false;
  const request_stage stage = take_stage(from);
  if (known_code(code) == errc::gone && stage == request_stage::waiting && why && !why->because)
    with_.doubt(why->where);
  request* x = withdraw_for_failure(correlation);
  if (!x) return true;
  x->stage = stage;
  note_arrival(*x, stage != request_stage::begun && take_flag(from));
  x->delegated_stage = take_stage(from);
  detail::answer_failed(x, known_code(code), std::move(why));
  return true;
}

bool actor_session::on_credit(lane on, reader& from) {
  std::uint32_t to = 0, correlation = 0;
  std::uint64_t left = 0;
  if (!get_number(from, to) || !get_number(from, correlation) || !from.unsigned_integer(left))
    return false;
  const cell_ptr who = exported(to);
  if (!who) {
    refuse(on, correlation, errc::gone, make_cause("no actor has that handle"));
    flush_soon();
    return true;
  }
  // They wait in the mailbox beyond its capacity.
  if (credits_.load(std::memory_order_relaxed) >= with_.options.limits.pending_asks) {
    refuse(on, correlation, errc::overloaded,
           make_cause("too many senders are waiting for mailbox space: limits.pending_asks"));
    flush_soon();
    return true;
  }
  credits_.fetch_add(1, std::memory_order_relaxed);
  auto* x = new detail::credit_node;
  x->until = deadline_after(with_.home.clock.now(), left);
  x->seq = correlation;
  await_answer(on, *x);
  who->ask(x);
  return true;
}

bool actor_session::may(std::string_view path, std::string_view what) const {
  return !with_.options.allowed || with_.options.allowed(with_.name, path, what);
}

// ---- end of the session -----------------------------------------------------------------------

void actor_session::unconfirmed(std::span<const std::byte> bytes) {
  reader from{bytes, 0};
  std::uint8_t kind = 0;
  if (!get_number(from, kind)) return;
  if (static_cast<message_kind>(kind) == message_kind::traced &&
      !(from.skip() && get_number(from, kind)))
    return;
  if (std::uint32_t handle = 0, index = 0, correlation = 0;
      static_cast<message_kind>(kind) == message_kind::one_way_request &&
      get_number(from, handle) && get_number(from, index) && get_number(from, correlation)) {
    const std::lock_guard lock{mutex_};
    if (const auto found = pending_.find(correlation); found != pending_.end())
      note_arrival(*found->second, false);
  }
  // Asks report their own failure; of the other messages, only events are counted.
  if (static_cast<message_kind>(kind) != message_kind::event) return;
  with_.home.dead(dead_letter_reason::unconfirmed, nullptr, nullptr);
}

void actor_session::close(std::string_view why) {
  std::unordered_map<std::uint32_t, request*> pending;
  std::unordered_map<std::uint32_t, sought> resolving;
  handle_table handles{0};
  watch_table watches{0};
  // Messages that have arrived were acknowledged, so they are processed.
  backlog_.take_all([this](lane l, auto message) { decode(l, message); });
  if (decoder_) decoder_->stop(exit_reason::normal(), 0, true);
  recent_ = {};
  {
    std::lock_guard lock{mutex_};
    if (closed_.exchange(true, std::memory_order_acq_rel)) return;
    pending.swap(pending_);
    one_way_pending_ = 0;
    recalled_.clear();
    resolving.swap(resolving_);
    std::swap(handles, handles_);
    std::swap(watches, watches_);
    watched_there_.clear();
    wanted_.clear();
  }
  give_up({pending.begin(), pending.end()},
          make_cause("the session with node " + with_.name + " has ended", {}, 0,
                     make_cause(std::string{why})));
  watches.each(
      [](const watch_table::watch& w) { w.watched->tell(control::unwatch, {}, w.watcher.get()); });
}

void actor_session::time(tick now) {
  deliver_late_replies();
  report_ended_addresses();
  if (backlog_.empty()) recent_ = {};  // it may have ended, and keep others alive
  std::vector<late_end> ends;
  std::vector<request*> late;
  {
    std::lock_guard lock{mutex_};
    const bool waits = !late_ends_.empty() && with_.anything_waits();
    std::erase_if(late_ends_, [&](const late_end& e) {
      if (waits && e.until > now) return false;
      ends.push_back(e);
      return true;
    });
    std::erase_if(pending_, [&](const auto& p) {
      if (p.second->until + late_ms > now) return false;
      if (const auto* const a = attempt_of(*p.second); a && a->is_awaited_late()) return false;
      late.push_back(p.second);
      return true;
    });
  }
  for (const late_end& e : ends) say_gone(e.correlation);
  for (request* x : late) {
    x->stage = detail::request_stage::begun;
    detail::answer_failed(x, errc::timeout, make_cause("no answer within the deadline"));
  }
}

std::size_t actor_session::pending() const {
  std::lock_guard lock{mutex_};
  return pending_.size() - one_way_pending_;
}

}  // namespace coppice::wire
