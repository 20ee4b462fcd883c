// SPDX-License-Identifier: BSD-3-Clause
// Timers, one-way messages and notices under the quarantine. Nobody would send them again, so
// a refusal that ends only delays them.
#include <coppice/actors/detail/cell_private.hpp>

#include <coppice/actors/detail/overflow_advice_private.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/ref.hpp>

#include <array>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

namespace coppice::detail {

namespace {

/// A timer waits even for a release. Without a limit, new ones would use up the actor's timers.
constexpr std::size_t max_timers_until_release = 1'000;

bool is_final_refusal(const error& why) noexcept {
  return error_access::of(why) == execution::declined;
}

/// Such a notice carries a program's data, and no further one comes until it is handled.
bool is_hashed_notice(const node& x) noexcept {
  return x.type->kind == node_kind::notice && x.type->hash;
}

template <class Notice>
std::uint64_t exit_notice_hash(const node& x) noexcept {
  if (!has_record(x, notice_node<Notice>::type_record)) return 0;
  const Notice& exit = static_cast<const notice_node<Notice>&>(x).value;
  payload_hasher to;
  to.add(exit.path.data(), exit.path.size());
  to.add(static_cast<std::uint64_t>(exit.reason.what()));
  return to.result();
}

/// Exit notices are equal if the same path has ended with the same kind of reason.
running_message identity_of(const node& x) noexcept {
  if (is_hashed_notice(x)) return {x.type->event, &x, x.type->hash(&x)};
  return {x.type->event, &x, exit_notice_hash<ended>(x) | exit_notice_hash<exit_signal>(x)};
}

std::optional<error> refusal_by_screen(const cell& receiver, running_message& x) {
  if (!x.event || !receiver.home().is_screening.load(std::memory_order_acquire))
    return std::nullopt;
  return receiver.home().screen->refusal_of(receiver, x);
}

void warn_once_a_minute(const cell& here, tick& next, std::string_view text,
                        const event_type& event, const error& why) {
  constexpr tick minute_ms = 60'000;
  if (here.now() < next || !listens(here, log_level::warning)) return;
  next = here.now() + minute_ms;
  const std::array fields{log_field{"event", event.type_name}, log_field{"reason", why}};
  log(here, log_level::warning, text, fields);
}

}  // namespace

/// When offers begin to fail, the mailbox may still have accepted its capacity and its reserve.
held_work& cell::held() {
  extras& e = more();
  if (e.held) return *e.held;
  held_messages::limits bounds{capacity_, capacity_, weight_limit_, weight_limit_};
  if (policy_ != overflow::drop_oldest) {
    bounds.most += capacity_ + own_message_reserve;
    bounds.most_kib *= 4;
  }
  e.held = std::make_unique<held_work>(bounds);
  return *e.held;
}

// ---- arrivals -----------------------------------------------------------------------------------

void cell::screen_timer(timer_key key) {
  const node* const event = extras_->timers.peek(key);
  if (!event) return;
  running_message message = identity_of(*event);
  const std::optional<error> why = refusal_by_screen(*this, message);
  if (!why) return call_admitted_handler(take_timer(key), message);
  held_work& work = held();
  if (is_final_refusal(*why) && work.timers.size() >= max_timers_until_release)
    return drop_refused(take_timer(key), *why);
  work.timers.push_back(key);
  if (!work.rechecked_timers.contains({key.slot, key.generation})) work.timers_since = now() + 1;
  warn_once_a_minute(*this, work.next_delay_warning, "a timer waits for the end of a quarantine",
                     *message.event, *why);
  note_held();
}

void cell::dispatch_uncounted(node* x) {
  const bool is_exit_notice = has_record(*x, notice_node<ended>::type_record) ||
                              has_record(*x, notice_node<exit_signal>::type_record);
  if (is_exit_notice || ((is_holding() || pushes_back()) && x->type->kind == node_kind::credit))
    return screen_one_way(x);
  if (not_for_us(x)) return;
  if (!is_hashed_notice(*x)) return call_uncounted_handler(x);
  running_message message = identity_of(*x);
  const std::optional<error> why = refusal_by_screen(*this, message);
  if (!why) return call_admitted_handler(x, message);
  // It may wait until a release, so it must hold up neither other messages nor a move.
  held().notices.push_back(x);
  warn_once_a_minute(*this, held().next_delay_warning, "a notice waits for the end of a quarantine",
                     *message.event, *why);
  note_held();
}

void cell::screen_one_way(node* x) {
  const event_type* const event = x->type->event;
  // A wait for room that only interleaved messages delay must not hold up the others.
  const bool is_interleaved = x->type->kind == node_kind::credit
                                  ? !is_holding()
                                  : event && type_->is_interleaved && type_->is_interleaved(event);
  const std::uint32_t list = is_interleaved ? held_work::interleaved : held_work::ordered;
  // A sender that hears of dead letters reacts to a refusal itself, so its messages never wait.
  const bool may_wait = !x->type->on_dead_letter;
  const bool is_behind_others =
      may_wait && extras_ && extras_->held && !extras_->held->lists.at(list).empty();
  if (!is_behind_others && x->type->kind != node_kind::credit) {
    running_message message = identity_of(*x);
    const std::optional<error> why = refusal_by_screen(*this, message);
    if (!why) return call_admitted_handler(x, message);
    if (!may_wait) return refuse_screened(*this, x, *why);
    if (is_final_refusal(*why)) return drop_refused(x, *why);
    warn_once_a_minute(*this, held().next_delay_warning,
                       "one-way messages wait for the end of a quarantine", *message.event, *why);
  }
  held_messages& messages = held().lists.at(list);
  if (!x->type->counted() && messages.uncounted() >= lane::max_capacity) {
    if (event) home().dead(dead_letter_reason::overflow, *x, this, quarantine_overflow_advice);
    return drop(x, dead_letter_reason::overflow);
  }
  messages.add(x, now());
  if (is_behind_others && !messages.keeps_order(now())) handle_held(list);
  else note_held();
}

void cell::drop_refused(node* x, const error& why) {
  if (!x->type->counted() && not_for_us(x)) return;
  warn_once_a_minute(*this, held().next_drop_warning,
                     "a quarantined one-way message is dropped, and a release does not restore it",
                     *x->type->event, why);
  refuse_screened(*this, x, why);
}

// ---- what waits ---------------------------------------------------------------------------------

/// Makes the cell's flags, its count of waits and its next wake agree with what is held.
void cell::note_held() {
  constexpr tick shortest_interval_ms = 250, checks_per_ms = 10;
  held_work& work = held();
  const auto& [ordered, interleaved] = work.lists;
  const auto set = [this](std::uint8_t flag, bool on) {
    if (on) screening_.fetch_or(flag, std::memory_order_relaxed);
    else screening_.fetch_and(static_cast<std::uint8_t>(~flag), std::memory_order_relaxed);
  };
  set(holds, !ordered.empty());
  set(holds_many, policy_ == overflow::reject && (ordered.is_full() || interleaved.is_full()));

  // A busy actor's key cannot move, so a timer prevents that only during a short refusal.
  const std::size_t messages = ordered.size() + interleaved.size();
  const bool is_busy = messages > 0 || (work.timers_since != 0 &&
                                        now() < work.timers_since + held_messages::keep_order_ms);
  if (!is_busy) work.keeps_busy.forget();
  else if (!work.is_busy) expect(work.keeps_busy, 0);
  work.is_busy = is_busy;

  if ((messages == 0 && work.timers_since == 0 && work.notices.empty()) || work.recheck_at != 0)
    return;
  const auto count = static_cast<tick>(messages + work.timers.size() + work.notices.size());
  work.recheck_at = now() + shortest_interval_ms + count / checks_per_ms;
  want_wake(work.recheck_at);
}

void cell::recheck_held() {
  held_work& work = held();
  work.recheck_at = 0;
  if (work.timers.empty()) work.timers_since = 0;
  for (node* const x : std::exchange(work.notices, {})) {
    x->next = nullptr;
    handle_later(x);
  }
  note_held();
  work.rechecked_timers.clear();
  for (const timer_key key : std::exchange(work.timers, {})) {
    work.rechecked_timers.emplace(key.slot, key.generation);
    handle_later(new timer_node{key});
  }
  for (const std::uint32_t list : {held_work::ordered, held_work::interleaved}) {
    work.lists.at(list).recheck();
    if (!work.lists.at(list).empty() && !std::exchange(work.has_turn.at(list), true))
      handle_later(new timer_node{{list, 0}});
  }
}

/// Handles at most one message, so that slices and signals work as usual.
void cell::handle_held(std::uint32_t list) {
  using verdict = held_messages::verdict;
  if (!extras_ || !extras_->held) return;  // the turn is from an earlier incarnation
  held_work& work = held();
  held_messages& messages = work.lists.at(list);
  running_message message;
  std::optional<error> why;
  const held_messages::taken next = messages.take_next(now(), [&](const node& x) {
    // The oldest has no message before it, and must not hold up those that fill its list.
    if (x.type->kind == node_kind::credit && pushes_back() &&
        (!messages.is_oldest(x) || !messages.is_full()))
      return verdict::waits;
    why.reset();
    if (is_postponed(x)) return verdict::runs;  // it is screened when it is released
    message = identity_of(x);
    why = refusal_by_screen(*this, message);
    return !why ? verdict::runs : is_final_refusal(*why) ? verdict::is_dropped : verdict::waits;
  });
  const bool drops_oldest = policy_ == overflow::drop_oldest;
  while (!next.message && messages.is_over_limit())
    drop(messages.take_event(drops_oldest),
         drops_oldest ? dead_letter_reason::evicted : dead_letter_reason::overflow,
         quarantine_overflow_advice);
  note_held();
  work.has_turn.at(list) = next.message && messages.has_unchecked();
  if (work.has_turn.at(list)) handle_first(new timer_node{{list, 0}});
  if (!next.message) return;
  if (why) drop_refused(next.message, *why);
  else if (is_postponed(*next.message)) add_postponed(next.message);
  else call_admitted_handler(next.message, message);
}

/// From now on, the rules of the mailbox decide whether the next incarnation gets the messages.
void cell::return_held() noexcept {
  screening_.fetch_and(static_cast<std::uint8_t>(~(holds | holds_many)), std::memory_order_relaxed);
  const std::unique_ptr<held_work> work = std::move(extras_->held);
  for (node* const x : work->notices) destroy(x);
  for (held_messages& messages : work->lists)
    while (!messages.empty()) handle_first(messages.take_newest());
}

void cell::handle_first(node* x) noexcept {
  x->next = nullptr;
  if (x->type->counted()) return handle_again(x);
  if (!held_first_) held_last_ = x;
  x->next = std::exchange(held_first_, x);
  extras_->partitioned = false;
}

}  // namespace coppice::detail
