// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/cell_private.hpp>

#include <algorithm>
#include <limits>
#include <memory>
#include <mutex>
#include <utility>

#include <coppice/actors/actor.hpp>
#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/gap_listener.hpp>
#include <coppice/actors/detail/lazy_envelope_private.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/detail/overflow_advice_private.hpp>

namespace coppice::detail {

namespace {

/// Of an address that is new: to many of them only a few events are ever sent.
constexpr std::uint32_t first_gate = 16;

/// The wire's decoder has no `id`, and a group has the name of its actors. An isolated replica
/// counts through the cell that represents it.
bool is_application_class(const actor_type& type) noexcept {
  return type.id && !is_library_type(type.name) && !type.proxy && !type.forwards &&
         !type.is_isolated;
}

std::uint32_t in_32_bits(tick ms) noexcept {
  return static_cast<std::uint32_t>(std::min<tick>(ms, std::numeric_limits<std::uint32_t>::max()));
}

}  // namespace

const node_type credit_node::as_credit{&discard, nullptr, node_kind::credit, &fail_with};
const node_type credit_node::as_reply{&discard, nullptr, node_kind::reply, nullptr};

// ---- construction -------------------------------------------------------------------------

cell::cell(core& home, const actor_type& type, const factory_type& made_by,
           const cell_options& options, cell* parent, std::uint32_t index) noexcept
    : home_(&home),
      type_(&type),
      factory_(&made_by),
      parent_(parent),
      index_(index),
      capacity_(options.capacity),
      weight_limit_(
          std::max(in_kib(options.mailbox_bytes ? options.mailbox_bytes : home.mailbox_bytes), 1u)),
      shutdown_ms_(options.shutdown_ms),
      is_owned_(options.is_owned),
      ends_with_incarnation_(options.ends_with_incarnation),
      screening_(options.policy == overflow::drop_oldest ? evicts_oldest : 0),
      policy_(options.policy),
      reject_while_restarting_(options.reject_while_restarting),
      own_thread_(options.own_thread),
      keeps_arguments_(options.keeps_arguments),
      stop_wanted_(false),
      suspended_(false),
      ignores_(false),
      reports_in_order_(false),
      yields_(false),
      closing_(false),
      has_run_(false),
      is_cleared_(false),
      continues_asks_(false),
      is_of_application_(is_application_class(type)),
      is_keyed_(parent && parent->type().keyed) {
  if (is_owned_ ? parent->find_ownership()->busy != nullptr : parent && parent->is_tracked())
    marks_.store(tracked, std::memory_order_relaxed);
  gate_.store(is_tracked() ? 0 : std::min(backlog_depth(), first_gate), std::memory_order_relaxed);
  if (options.max_wait_ms > 0) start_shedding(options.max_wait_ms);
}

cell::~cell() {
  lane_.synchronize();
  require(!object_, "a cell was destroyed while its incarnation lived");
  for (node* x = lane_.take(); x;) destroy(std::exchange(x, x->next));
  for (node* x = system_list_.take_and_end(); x;) destroy(std::exchange(x, x->next));
  while (held_first_) destroy(std::exchange(held_first_, held_first_->next));
  delete extras_;
  if (is_owned_) release_owner();
}

extras& cell::more() {
  if (!extras_) extras_ = new extras;
  return *extras_;
}

cell_diagnostics& cell::diagnostics() {
  if (!more().diagnostics) {
    extras_->diagnostics = std::make_unique<cell_diagnostics>();
    has_diagnostics_.store(true, std::memory_order_release);
  }
  return *extras_->diagnostics;
}

// ---- any thread ---------------------------------------------------------------------------

const cell_diagnostics* cell::find_diagnostics() const noexcept {
  return has_diagnostics_.load(std::memory_order_acquire) ? extras_->diagnostics.get() : nullptr;
}

std::string cell::path() const {
  if (type_->proxy) return type_->proxy->path(factory());
  // An empty id adds no segment.
  const cell* top = this;
  std::size_t size = 0;
  for (; top && !top->type_->proxy; top = top->parent())
    size += top->id_size_ > 0 ? top->id_size_ + 1U : 0;
  std::string text = top ? top->path() : std::string{};
  if (text == "/") text.clear();
  text.resize(std::max<std::size_t>(text.size() + size, 1), '/');
  char* end = text.data() + text.size();
  for (const cell* x = this; x != top; x = x->parent())
    if (const std::string_view segment = x->id(); !segment.empty())
      end = std::copy_backward(segment.begin(), segment.end(), end) - 1;
  return text;
}

bool cell::tell(control what, exit_reason why, cell* from) noexcept {
  auto* c = new control_node{what};
  c->reason = std::move(why);
  c->from = cell_ptr{from};
  if (from) c->incarnation = from->incarnation();
  if (push_system(c)) return true;
  destroy(c);
  return false;
}

void cell::probe(request* x) noexcept {
  if (!push_system(x)) answer_failed(x, errc::gone, make_cause("the address has ended", path()));
}

void cell::start(bool drop_mailbox, std::uint32_t index, bool in_order) noexcept {
  auto* c = new control_node{control::start};
  c->incarnation = in_order;  // a start names no incarnation: the field is free
  c->flag = drop_mailbox;
  c->index = index;
  if (!push_system(c)) destroy(c);
}

void cell::stop(exit_reason why, tick until, bool for_good, tick mailbox_ms) noexcept {
  control_node* c = until ? new stop_node{until} : new control_node{control::stop};
  c->index = in_32_bits(mailbox_ms);
  c->flag = for_good;
  c->reason = std::move(why);
  raise_stop_token();
  if (!push_system(c)) destroy(c);
}

void cell::kill(exit_reason why, bool for_good) noexcept {
  auto* c = new control_node{control::kill};
  c->flag = for_good;
  c->reason = std::move(why);
  raise_stop_token();
  if (!push_system(c)) destroy(c);
}

std::stop_source cell::post_end(control what, exit_reason why, bool for_good,
                                tick mailbox_ms) noexcept {
  auto* c = new control_node{what};
  c->index = in_32_bits(mailbox_ms);
  c->flag = for_good;
  c->reason = std::move(why);
  std::stop_source source = mark_stop_token();
  if (!push_system(c)) destroy(c);
  return source;
}

/// Before the control event, so that its handler knows that no mark comes later.
std::stop_source cell::mark_stop_token() noexcept {
  if (stop_marks_.fetch_or(stop_asked, std::memory_order_acq_rel) & token_taken) {
    std::lock_guard lock{home().stop_guard};
    const auto found = home().stop_sources.find(this);
    if (found != home().stop_sources.end()) return found->second;
  }
  return std::stop_source{std::nostopstate};
}

void cell::raise_stop_token() noexcept { mark_stop_token().request_stop(); }

void cell::refused(node* x, lane::outcome why) noexcept {
  if (why == lane::outcome::gate && (why = push_at_gate(x)) == lane::outcome::put) return;
  const bool is_full = why == lane::outcome::full || why == lane::outcome::heavy;
  if (x->type->kind == node_kind::credit || has_caller(*x) ||
      (is_one_way_request(*x) && !is_full)) {
    refused(static_cast<request*>(x), why);
    return;
  }
  std::string_view advice;
  why = push_beyond_capacity(x, why, advice);
  if (why == lane::outcome::put) return;
  // Only its sender knows whether another node has applied it.
  if (is_one_way_request(*x))
    return answer_failed(static_cast<request*>(x), as_error(as_dead_letter(why)),
                         make_cause(std::string{advice}, path()));
  report_gap(*this, *x);
  home().dead(as_dead_letter(why), *x, this, advice);
  destroy(x);
}

/// An actor's loop ends if it loses a message to itself. Such a message therefore has a reserve
/// beyond the mailbox's limits, and is accepted while the actor starts.
bool cell::admits_own_message(node* x, lane::outcome why) noexcept {
  using enum lane::outcome;
  if (this_worker.running != this || (why != full && why != heavy && why != restarting) ||
      x->type->kind != node_kind::event || type_->forwards || type_->proxy ||
      (state() != cell_state::starting && state() != cell_state::running))
    return false;
  const std::uint32_t weight = weight_of(*x);
  if (depth() >= limit() + messages_in_reserve() + own_message_reserve ||
      (weight > 0 && weight_.load(std::memory_order_relaxed) > std::uint64_t{2} * weight_limit_))
    return false;
  enters_mailbox(*x);
  x->next = nullptr;
  handle_later(x);
  return true;
}

void cell::refused(request* x, lane::outcome why) noexcept {
  if (why == lane::outcome::gate && (why = push_at_gate(x)) == lane::outcome::put) return;
  if (why == lane::outcome::shed) {
    std::unique_lock lock{extras_->shedding->mutex};
    cause_ptr because = extras_->shedding->admission.shed_cause();
    lock.unlock();
    return answer_failed(x, errc::overloaded, std::move(because));
  }
  cause_ptr because = why == lane::outcome::heavy && is_refused_for_memory(home(), *x)
                          ? cause_of_kind(cause_kind::low_memory, memory_refusal, path())
                          : refusal(*this, why);
  // Groups meet stopped actors whenever they passivate one, and then use its successor.
  if (why != lane::outcome::gone && why != lane::outcome::stopped)
    record_failure({failure_type::refusal, *this, because->what});
  answer_failed(x, as_error(as_dead_letter(why)), std::move(because));
}

cause_ptr refusal(const cell& to, lane::outcome why) {
  std::string_view text = "the address has ended";
  switch (why) {
    case lane::outcome::full:
    case lane::outcome::heavy: text = overflow_advice(to, why); break;
    case lane::outcome::stopped: text = "the actor is not running"; break;
    case lane::outcome::restarting: text = "the actor is being restarted"; break;
    case lane::outcome::parked:
      text = "the actor could not be started and is parked: the start is retried at long intervals";
      break;
    default: break;
  }
  return make_cause(std::string{text}, to.path());
}

result<void> refuse_offer(cell& to, node* event, lane::outcome why) {
  const dead_letter_reason reason = as_dead_letter(why);
  const bool full = why == lane::outcome::full || why == lane::outcome::heavy;
  const bool dropped = full && to.policy() != overflow::reject;
  if (dropped) to.home().dead(reason, *event, &to, overflow_advice(to, why));
  destroy(event);
  if (dropped) return {};
  return error{as_error(reason), refusal(to, why)};
}

std::stop_token cell::stop_token() {
  std::stop_source source{std::nostopstate};
  bool asked;
  {
    std::lock_guard lock{home().stop_guard};
    source = home().stop_sources[this];
    asked = stop_marks_.fetch_or(token_taken, std::memory_order_acq_rel) & stop_asked;
  }
  if (asked) source.request_stop();
  return source.get_token();
}

/// What weighs more than the bound is taken when nothing heavy waits: else it never could be. One
/// that drops the oldest takes as much again, for its actor to choose from.
bool cell::put_on(std::uint32_t weight) noexcept {
  const std::uint64_t most =
      std::uint64_t{weight_limit_} * (policy_ == overflow::drop_oldest ? 2 : 1);
  std::uint32_t before = weight_.load(std::memory_order_relaxed);
  do {
    if (before && std::uint64_t{before} + weight > most) return false;
  } while (!weight_.compare_exchange_weak(before, before + weight, std::memory_order_relaxed));
  return true;
}

lane::outcome cell::push_weighed(node* x) noexcept {
  const std::uint32_t weight = weight_of(*x);
  if (weight && has_heavy_backlog()) report_backlog();
  if (weight && weight_.load(std::memory_order_relaxed) >= backlog_kib_under_pressure &&
      is_refused_for_memory(home(), *x))
    return lane::outcome::heavy;
  // A channel counts its events itself, because its members share them.
  if (weight && is_one_way(*x) && !is_lazy(*x) &&
      home().reserve->lacks_memory(weight_.load(std::memory_order_relaxed), weight))
    return lane::outcome::heavy;
  if (weight && !put_on(weight)) return lane::outcome::heavy;
  auto outcome = push_light(x);
  if (outcome == lane::outcome::gate) outcome = push_at_gate(x);
  if (weight && outcome != lane::outcome::put) take_off(weight);
  return outcome;
}

std::uint32_t cell::limit() const noexcept {
  return policy_ == overflow::drop_oldest ? std::min(2 * capacity_, lane::max_capacity) : capacity_;
}

/// In a burst the first event waits for the shortest time. So further ones are timed, each with
/// several times as many before it. The gate of a tracked cell stays closed.
inline lane::outcome cell::push_behind_gate(node* x, bool is_tracked) noexcept {
  constexpr std::uint32_t tracked_sampling = 16;
  if (type_->redirect) {
    take_off(weight_of(*x));
    type_->redirect(*this, x);
    return lane::outcome::put;
  }
  // Only the first message of a burst reports the backlog.
  const bool is_reported = this_worker.yields_to == this;
  const std::uint32_t most = limit(), backlog = backlog_depth();
  const std::uint32_t waiting = is_reported ? backlog : lane_.depth();
  if (waiting >= backlog && !is_reported) report_backlog();
  if (is_shedding()) return push_or_shed(x);
  const bool is_timed = is_tracked
                            ? (handled() + waiting) % tracked_sampling == 1 && waiting < backlog
                            : gate_.load(std::memory_order_relaxed) < backlog;
  if (is_timed && !is_tracked)
    gate_.store(std::min(backlog, 4 * (waiting + 1)), std::memory_order_relaxed);
  // What a proxy has waits for an actor on another node.
  node* const arrival =
      is_timed && waiting < most && !type_->proxy ? new arrival_node{home().time()} : nullptr;
  const auto outcome =
      arrival ? lane_.push_behind(arrival, x, most) : lane_.push_with_backoff(x, most);
  if (outcome == lane::outcome::wake) {
    schedule_for_event();
    return lane::outcome::put;
  }
  if (outcome != lane::outcome::put && arrival) destroy(arrival);
  return outcome;
}

lane::outcome cell::push_at_gate(node* x) noexcept {
  return is_tracked() ? push_tracked(x) : push_behind_gate(x, false);
}

[[gnu::noinline]] lane::outcome cell::push_tracked(node* x) noexcept {
  const cell_ptr alive{this};
  work_tracker& busy = tracker_of(*this);
  busy.begin_push(*this);
  const lane::outcome outcome = push_behind_gate(x, true);
  busy.end_push(*this);
  return outcome;
}

// ---- the thread that runs the cell ------------------------------------------------------------

tick cell::now() const noexcept { return home().clock.now(); }

tick cell::deadline_in(std::int64_t ms) const noexcept {
  // The current millisecond has begun already: one more, so that nobody gets less than asked for.
  return now() + std::clamp<std::int64_t>(ms, 0, longest_wait.count()) + 1;
}

void cell::mark(cell* running) noexcept {
  slice_mark* const slice = this_worker.mark;
  if (!slice) return;
  if (running) slice->event.store(nullptr, std::memory_order_relaxed);  // the previous slice's
  // This store must be visible before `release_last` loads `inspection::under_way`, or the stall
  // inspector could read a freed cell. C++ does not order a release store before a later `seq_cst`
  // load. On arm64 `stlr` and `ldar` do, and on x86-64 the locked decrement between them does.
  slice->running.store(running, std::memory_order_release);
}

/// Whether `dispatch` would only call the handler.
inline bool cell::is_plain(const node& x) const noexcept {
  return x.type->kind == node_kind::event && !x.type->weight &&
         !screening_.load(std::memory_order_relaxed) && !static_cast<const traced_node&>(x).trace &&
         !home().is_screening.load(std::memory_order_acquire);
}

/// After the slice, another thread may already run the cell.
[[gnu::noinline]] bool cell::run_and_account(std::uint32_t budget, slice_work& work) {
  const cell_ptr alive{this};
  work.is_accounted = true;
  const bool again = run(budget, work);
  settle_reserve();
  if (is_tracked()) tracker_of(*this).update(*this);
  return again;
}

bool cell::run(std::uint32_t budget, slice_work& work) {
  if ((marks_.load(std::memory_order_relaxed) & (tracked | uses_reserve)) && !work.is_accounted)
      [[unlikely]]
    return run_and_account(budget, work);
  struct context {
    cell* previous;
    explicit context(cell* x) noexcept : previous(std::exchange(this_worker.running, x)) {}
    ~context() { this_worker.running = previous; }
  } scope{this};
  // The address has ended, in whatever was done last: nothing may look at the mailbox again.
  const auto leave = [this, &work] {
    mark(nullptr);
    this_worker.cell_ended = true;
    if (!work.is_borrowed) release(this);
    return false;
  };
  mark(this);
  for (;;) {
    if (lane_.take_signal()) [[unlikely]] {
      handle_system(work);
      if (state() == cell_state::ended) return leave();
      if (!yields_ && work.steps < budget && !this_worker.yields_to) continue;
      yields_ = false;
      mark(nullptr);
      return true;
    }
    if (work.steps >= budget || this_worker.yields_to) {
      mark(nullptr);
      return true;
    }
    node* x = nullptr;
    bool has_stepped = false;
    const bool listens =
        state() == cell_state::running && !stop_wanted_ && !suspended_ && !is_frozen_;
    if (listens && !turns_ && listening_ == listening::to_all) [[likely]] {
      x = next_event_inlined();
    } else if (listens && listening_ == listening::postponing &&
               (!turns_ || type_->is_interleaved)) {
      has_stepped = step_postponing();
    } else if (listens && type_->is_interleaved && listening_ != listening::to_none) {
      x = next_interleaved();
    } else if (has_callers_to_release()) {
      x = next_while_ending();
    } else {
      // Only one that has not ended at once needs a deadline.
      if (extras_ && extras_->stop_until) want_wake(extras_->stop_until);
      mark(nullptr);
      if (work.is_borrowed || lane_.suspend()) return false;
      mark(this);
      continue;
    }
    // The hint puts the handler's call before the epilogue, which a throw would have to decode.
    if (!x && !has_stepped) [[unlikely]] {
      had_backlog_ = false;
      if (is_shedding()) [[unlikely]]
        note_idle();
      if (extras_ && is_keyed_) [[unlikely]]
        note_use();
      mark(nullptr);
      if (work.is_borrowed || lane_.park()) return false;
      mark(this);
      continue;
    }
    ++work.steps;
    if (x && is_plain(*x)) [[likely]] {
      lane_.consumed(1);
      call_handler(x);
    } else if (x) {
      dispatch(x);
    }
    if (this_worker.after && this_worker.after_since != now()) [[unlikely]]
      end_of_slice();  // the next handlers may be slow
    if (state() == cell_state::ended) [[unlikely]]
      return leave();
  }
}

node* cell::next_event() noexcept { return next_event_inlined(); }

inline node* cell::next_event_inlined() noexcept {
  if (extras_) {
    if (extras_->interleaved.first) [[unlikely]] {
      extras_->partitioned = false;
      return extras_->pop_interleaved();
    }
    extras_->is_wait_timed = false;
  }
  if (!held_first_) {
    if (lane_.empty()) return nullptr;
    held_last_ = lane_.take_newest_first();
    held_first_ = lane::reversed(held_last_);
    if (extras_) extras_->partitioned = false;
  }
  node* x = held_first_;
  held_first_ = x->next;
  if (held_first_) __builtin_prefetch(held_first_);
  else held_last_ = nullptr;
  return x;
}

/// Tells how long an event has waited, and takes it. Null: it has waited too long, and was shed.
node* cell::event_behind(node* arrival) noexcept {
  const std::unique_ptr<arrival_node> timed{static_cast<arrival_node*>(arrival)};
  if (timed->sampled) {
    const std::chrono::duration<double> waited = home().time() - timed->at;
    home()
        .metrics
        .of_class("coppice_waiting_seconds",
                  "Time that events waited in the mailbox by actor class, sampled.", type_->name)
        .observe(waited.count());
  }
  node* const x = next_event();
  return is_shedding() && shed_if_overdue(*timed, x) ? nullptr : x;
}

node* cell::next_interleaved() noexcept {
  extras& e = more();
  const auto sort = [&](node* chain) {
    node_queue others{held_first_, held_last_};
    while (chain) {
      node* x = std::exchange(chain, chain->next);
      x->next = nullptr;
      // An arrival goes where its event goes, which is the next one.
      const node_type& type = x->type->kind == node_kind::arrival ? *chain->type : *x->type;
      const auto* const timer =
          type.kind == node_kind::timer ? static_cast<timer_node*>(x) : nullptr;
      const bool is_turn = timer && held_work::is_turn(timer->key);
      const event_type* event = timer && !is_turn ? e.timers.event_of(timer->key) : type.event;
      const bool interleaves = is_turn ? timer->key.slot == held_work::interleaved
                                       : event && type_->is_interleaved(event);
      (interleaves ? e.interleaved : others).append(x);
    }
    held_first_ = others.first;
    held_last_ = others.last;
  };
  if (!e.partitioned) {
    e.partitioned = true;
    held_last_ = nullptr;
    sort(std::exchange(held_first_, nullptr));
  }
  if (!lane_.empty()) sort(lane_.take());
  // A credit waits only for what came before it; see `complete_credit`.
  if (held_first_ && turns_ && listening_ != listening::to_interleaved && !is_durable())
      [[unlikely]]
    while (held_first_ && held_first_->type->kind == node_kind::credit) {
      node* const credit = std::exchange(held_first_, held_first_->next);
      if (!held_first_) held_last_ = nullptr;
      credit->next = nullptr;
      e.interleaved.append(credit);
    }
  if (held_first_) time_blocked_message(nullptr);
  if (!e.interleaved.first || open_turns() < max_turns) return e.pop_interleaved();
  time_blocked_message(e.interleaved.last);
  return nullptr;
}

void cell::append(node* first) noexcept {
  node_queue q{held_first_, held_last_};
  q.append(first);
  if (extras_) extras_->partitioned = false;
  held_first_ = q.first;
  held_last_ = q.last;
}

/// Whether an envelope needs no handler: a credit, a cancelled timer, a notice for somebody who
/// is gone, an event evicted or expired. If so it has been dealt with.
bool cell::not_for_us(node* x) noexcept {
  if (type_->proxy && x->type->kind != node_kind::request) return false;
  switch (x->type->kind) {
    case node_kind::credit: complete_credit(static_cast<request*>(x)); return true;
    case node_kind::notice: {
      bool ours = static_cast<notice*>(x)->incarnation == incarnation();
      if (ours && has_record(*x, notice_node<exit_signal>::type_record)) {
        const auto& s = static_cast<notice_node<exit_signal>*>(x)->value;
        if (s.linked) ours = more().links.erase(more().links.find(s.number));
      }
      if (ours && has_record(*x, notice_node<ended>::type_record)) {
        const auto& e = static_cast<notice_node<ended>*>(x)->value;
        auto& watching = more().watching;
        const cell* const from = watching.find(e.number);
        if (!from)  // not watched any more; nobody and itself never are
          ours = e.number == 0 || e.number == number();
        else if (e.gone) watching.erase(from);
      }
      if (!ours) destroy(x);
      return !ours;
    }
    case node_kind::request: {
      auto* r = static_cast<request*>(x);
      if (r->one_way) break;
      if (const tick at = now(); r->until > at) {
        if (static_cast<std::uint16_t>(at) != sampled_at_) [[unlikely]]
          sample_backlog(*r);
        break;
      }
      leaves_mailbox(*x);
      if (!type_->proxy && r->type->event->priority != never_shed) note_miss();
      answer_failed(r, errc::expired, make_cause("its deadline had passed in the mailbox", path()));
      return true;
    }
    default: break;
  }
  if (policy_ == overflow::drop_oldest && x->type->counted() && evicts(*x)) {
    leaves_mailbox(*x);
    drop(x, dead_letter_reason::evicted);
    return true;
  }
  const bool asks = x->type->kind == node_kind::request && !type_->proxy;
  if (is_shedding() || (asks && x->type->event->priority == priority_level::optional)) [[unlikely]]
    if (shed_at_start(x)) return true;
  return asks && !begin_request(*static_cast<request*>(x));
}

/// False: it is a delivery that may not start any more, and has been answered.
bool cell::begin_request(request& r) noexcept {
  tick deadline = r.until;
  if (attempt* const a = r.sink() && !type_->forwards ? attempt_of(r) : nullptr) [[unlikely]] {
    if (home().attempts.is_closed(a->queue) || !a->enter(attempt::phase::running)) {
      leaves_mailbox(r);
      answer_failed(&r, errc::later,
                    make_cause("the node is stopping, or the delivery was withdrawn", path()));
      return false;
    }
    deadline = a->deadline();
    last_delivery = {home_, number(), handled() + 1};
    r.for_delivery = true;
  }
  if (r.for_delivery) [[unlikely]]
    last_work_for_delivery = {home_, number(), handled() + 1};
  if (this_worker.mark && !r.one_way) this_worker.mark->set_deadline(deadline, handled() + 1);
  r.stage = request_stage::begun;
  return true;
}

/// Whether the oldest event makes way for others. If there is too much weight, a light one stays:
/// it would make no room.
bool cell::evicts(const node& x) const noexcept {
  if (is_paced(x)) return false;
  if (lane_.depth() > capacity_) return true;
  const std::uint32_t own = weight_of(x), all = weight_.load(std::memory_order_relaxed);
  return own && all > weight_limit_ && all != own;
}

void cell::dispatch(node* x) {
  if (x->type->kind != node_kind::event || screening_.load(std::memory_order_relaxed))
      [[unlikely]] {
    if (x->type->kind == node_kind::arrival) x = event_behind(x);
    if (!x) return;
    if (x->type->kind == node_kind::timer) {
      const timer_key key = static_cast<timer_node*>(x)->key;
      destroy(x);
      if (held_work::is_turn(key)) return handle_held(key.slot);
      if (home().is_screening.load(std::memory_order_acquire)) return screen_timer(key);
      x = take_timer(key);
      if (!x) return;
    } else {
      if (!x->type->counted()) return dispatch_uncounted(x);
      if (not_for_us(x)) return;
      leaves_mailbox(*x);
      if (is_holding() && is_one_way(*x)) return screen_one_way(x);
    }
    if (screening_.load(std::memory_order_relaxed) & (times_turn | stalls | tailed)) [[unlikely]] {
      if (screening_.fetch_and(evicts_oldest | sheds | holds | holds_many | tailed,
                               std::memory_order_relaxed) &
          times_turn)
        time_turn(*static_cast<traced_node*>(x));
      if (is_tailed())
        return home().is_screening.load(std::memory_order_acquire)
                   ? call_screened_handler(static_cast<traced_node*>(x))
                   : call_tailed_handler(x);
    }
  } else {
    leaves_mailbox(*x);
  }
  if (home().is_screening.load(std::memory_order_acquire)) [[unlikely]]
    return call_screened_handler(static_cast<traced_node*>(x));
  if (auto* const message = static_cast<traced_node*>(x); message->trace) [[unlikely]]
    return call_traced_handler(message);
  call_handler(x);
}

void cell::time_turn(traced_node& x) {
  if (!x.trace) x.trace = home().traces->stopwatch();
  if (x.trace->begun) return;  // it is handled again
  x.trace->turn_times = &home().metrics.of_class(
      "coppice_turn_seconds",
      "Time from the start of a handler to its reply, with awaits and the commit, by actor class, "
      "sampled.",
      type_->name);
}

[[gnu::noinline]] void cell::call_traced_handler(traced_node* x) {
  if (is_tailed()) call_tailed_handler(x);
  else call_handler_in_span(x);
}

[[gnu::noinline]] void cell::call_uncounted_handler(node* x) {
  if (is_tailed()) call_tailed_handler(x);
  else call_handler(x);
}

/// Groups, guards and proxies pass messages on, and deal with their spans themselves.
[[gnu::noinline]] void cell::call_handler_in_span(node* x) {
  const bool begins = span_of(*x) && !type_->forwards && !type_->proxy;
  if (begins) begin_span(static_cast<traced_node*>(x)->trace, *this);
  const trace_scope scope{begins && span_of(*x)->has_context() ? span_of(*x) : nullptr};
  call_handler(x);
}

[[gnu::always_inline]] inline void cell::call_handler(node* x) {
  handled_.store(handled_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  const event_type* const event = x->type->event;  // a throw releases `x` with its reply slot
  if (this_worker.mark) this_worker.mark->event.store(event, std::memory_order_relaxed);
  in_hand_ = x;
  dispatch_result outcome;
  try {
    outcome = type_->dispatch(object_, x, *this);
    if (outcome == dispatch_result::unknown && is_lazy(*x)) [[unlikely]] {
      in_hand_ = x = open_lazy(x);
      outcome = type_->dispatch(object_, x, *this);
    }
  } catch (const std::exception& e) {  // a rethrow to look at it would cost as much as the throw
    crash(blame_delivery(reason_of(e), works_for_delivery()), event,
          last_delivery.is_running_in(*this));
    return;
  } catch (...) {
    crash(blame_delivery(reason_of(caught()), works_for_delivery()), event,
          last_delivery.is_running_in(*this));
    return;
  }
  in_hand_ = nullptr;
  if (outcome == dispatch_result::done) destroy(x);
  else if (outcome == dispatch_result::unknown) not_accepted(x);
  if (stop_wanted_) [[unlikely]]
    stop_if_idle();
}

// Not in `dispatch`: its many temporaries would make every event, and every unwinding, dearer.
void cell::not_accepted(node* x) noexcept {
  if (x->type->kind == node_kind::request) {
    static_cast<request*>(x)->stage = request_stage::waiting;
    answer_failed(static_cast<request*>(x), errc::unknown_event,
                  make_cause("the actor does not accept this event", path()));
  } else {
    home().dead(dead_letter_reason::unknown_event, *x, this);
    destroy(x);
  }
}

request* cell::detach_in_hand() noexcept {
  return static_cast<request*>(std::exchange(in_hand_, nullptr));
}

}  // namespace coppice::detail
