// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <stop_token>
#include <string>
#include <string_view>
#include <utility>

#include <coppice/actors/detail/actor_type.hpp>
#include <coppice/actors/detail/control_node.hpp>
#include <coppice/actors/detail/envelope.hpp>
#include <coppice/actors/detail/event_codec.hpp>
#include <coppice/actors/detail/queue_claim.hpp>
#include <coppice/actors/detail/running_message.hpp>
#include <coppice/actors/detail/wake_handle.hpp>
#include <coppice/actors/exit_reason.hpp>
#include <coppice/actors/mailbox_policy.hpp>
#include <coppice/actors/observer.hpp>
#include <coppice/actors/task.hpp>

/// The cell: what stands behind an address. It knows no user type: compiled code lays out CAF's
/// control block, the cell, the factory and the incarnation in one allocation and works through
/// two constant records, so that neither CAF nor a template stays on the way of an event.
namespace coppice {

class system;
class actor_base;

namespace detail {

class attachment;
class ownership;
class pending_replies;
class reserve_share;
class state_watcher;
class timer_queue;
class work_tracker;
struct arrival_node;
struct cell_diagnostics;
struct core;
struct extras;
struct held_work;
struct leftover;
struct mailbox_shedding;
struct moving_timer;
struct node_queue;
struct timer_key;
struct turn;
struct waiting;

/// What was thrown, in words: its type, its text, cut where it is long, and what is nested in it.
cause_ptr cause_of(const std::exception_ptr& thrown, std::string where = {},
                   std::uint32_t incarnation = 0) noexcept;
/// The same of what a `catch (...)` has caught. To be called there.
inline cause_ptr cause_of_thrown(std::string where = {}, std::uint32_t incarnation = 0) noexcept {
  return cause_of(caught(), std::move(where), incarnation);
}

/// Thrown by a supervisor's start, so that its failure has that very reason.
struct start_failure {
  exit_reason why;
};

enum class cell_state : std::uint8_t { down, starting, running, stopping, ended };

/// How a cell is set up; a supervisor derives it from the child's spec.
struct cell_options {
  std::uint32_t capacity = 10'000;
  std::uint64_t mailbox_bytes = 0;  ///< of the events that wait; 0: `system_options::mailbox_bytes`
  overflow policy = overflow::reject;
  bool reject_while_restarting = false;
  bool own_thread = false;
  bool ends_with_incarnation = false;  ///< nobody restarts it: the address ends when it ends
  std::uint32_t shutdown_ms = 5'000;  ///< bounds `stopping` when nobody else's deadline does
  bool keeps_arguments = false;  ///< another address may be made of them
  std::uint32_t max_wait_ms = 0;  ///< for a request in the mailbox; zero: unlimited
  bool is_owned = false;  ///< it reports to its parent's `ownership`
};

/// Tells a parent that wants to know it where in its mailbox a child's end lies.
struct child_ended {
  using runtime_only = void;
  std::uint32_t index;
  std::uint32_t incarnation;
};

/// Which events a running cell handles.
inline constexpr std::uint8_t caf_shown = 1, caf_ended = 2;  // of `caf_marks_`

enum class listening : std::uint8_t { to_all, to_interleaved, to_none, postponing };

enum class turn_kind : std::uint8_t { event, started, stopping };

/// One event from its first slice to its last, if it is a coroutine.
struct turn {
  static void* operator new(std::size_t n) { return allocate(n); }
  static void operator delete(void* p, std::size_t n) noexcept { deallocate(p, n); }

  cell* here = nullptr;
  node* envelope = nullptr;
  frame* root = nullptr;
  frame* leaf = nullptr;  ///< the innermost frame, the one that waits
  frame* ready = nullptr;  ///< the frame to be resumed next; null: the turn waits
  void (*finish)(turn& t) = nullptr;  ///< takes the root's value and answers with it
  turn* next = nullptr;
  turn* previous = nullptr;
  turn_kind kind = turn_kind::event;
  bool is_late = false;  ///< it began after the actor was told to stop
  std::uint32_t last_earlier_ask = 0;  ///< the cell's `seq` when it began
  std::uint32_t open = 1;  ///< the length of the cell's list; valid only in its first turn
  running_message message;  ///< empty: it is the envelope
  tick deadline = 0;  ///< see `slice_mark`
  pending_replies* reply_sets = nullptr;  ///< the first of those that belong to it
  /// The waits for room that end with this turn and the older ones.
  node *first_credit = nullptr, *last_credit = nullptr;
};

/// Something a turn, or a continuation, waits for until a deadline. Lives in the frame that
/// waits (or on the heap, for a continuation) and is known to its cell while it is pending.
struct waiting {
  waiting() noexcept = default;
  waiting(const waiting&) = delete;
  waiting& operator=(const waiting&) = delete;
  ~waiting() { forget(); }

  void forget() noexcept;
  void suspend(frame& f) noexcept {
    waiter = &f;
    f.in->leaf = &f;
  }

  cell* here = nullptr;  ///< null once it is neither pending nor complete
  waiting* next = nullptr;
  waiting** previous = nullptr;  ///< null when it is not in the cell's list
  tick until = 0;  ///< zero: no deadline; only for what the runtime itself completes
  std::uint32_t seq = 0;  ///< zero: a pause, nobody answers
  bool complete = false;
  bool is_then = false;  ///< it is a `continuation`
  bool for_delivery = false;  ///< as in the request whose reply it awaits
  request* answer = nullptr;  ///< owned; null after the deadline
  frame* waiter = nullptr;
  trace_span* span = nullptr;  ///< current during `resume`; kept alive by the continuation
  void (*resume)(waiting& w) = nullptr;  ///< a continuation's body
  void (*discard)(waiting& w) noexcept = nullptr;  ///< deletes a continuation
};

/// Awaits a wait that the runtime itself completes.
struct wait_awaiter {
  waiting* awaited;
  bool await_ready() const noexcept { return awaited->complete; }
  template <class P>
  void await_suspend(std::coroutine_handle<P> h) const noexcept {
    awaited->suspend(h.promise());
  }
  void await_resume() const noexcept {}
};

/// Names a timer of one incarnation. A default one names none.
struct timer_key {
  std::uint32_t slot = 0;
  std::uint32_t generation = 0;
};

/// A slice handles at least so many system messages before it makes way for other actors. No slice
/// has more steps.
inline constexpr int min_system_messages = 64;

/// What one call of `cell::run` has done.
struct slice_work {
  std::uint32_t steps = 0;  ///< messages from the mailbox, and passes through the system list
  std::uint32_t system_passes = 0;
  int until_time_check = min_system_messages;  ///< see `cell::interrupts_pass`
  bool is_borrowed = false;  ///< set by the caller; see `queue_claim`
  bool is_accounted = false;  ///< it runs within `cell::run_and_account`
};

class cell {
 public:
  // ---- any thread -------------------------------------------------------------------------
  /// Puts an envelope into the user lane. Unless the outcome is `put` the caller keeps it.
  lane::outcome push(node* x) noexcept {
    const auto outcome = try_push(x);
    return outcome == lane::outcome::gate ? push_at_gate(x) : outcome;
  }
  /// Like `push`, for a sender that handles a full mailbox. It also finds the mailbox full while
  /// too many messages wait for the end of a quarantine.
  lane::outcome push_offered(node* x) noexcept {
    return pushes_back() ? lane::outcome::full : push(x);
  }
  /// Puts a control event or an answer into the system list. False: the cell has ended.
  bool push_system(node* x) noexcept {
    if (!system_list_.push(x)) return false;
    if (lane_.signal()) schedule();
    return true;
  }
  /// Sends what nobody waits for: a refused event is a dead letter with its reason.
  [[gnu::always_inline]] void send(node* x) noexcept {
    const auto outcome = try_push(x);
    if (outcome != lane::outcome::put) [[unlikely]]
      refused(x, outcome);
  }
  /// Asks: a refused request comes back as a failed answer.
  void ask(request* x) noexcept {
    const auto outcome = try_push(x);
    if (outcome != lane::outcome::put) [[unlikely]]
      refused(x, outcome);
  }
  /// Like `send` or `ask`, whatever the mailbox's limits. For a message that another mailbox has
  /// accepted already, and for the runtime's own.
  void admit(node* x) noexcept;
  bool tell(control what, exit_reason why = {}, cell* from = nullptr) noexcept;
  /// `index`: what the parent calls it in the reports that follow. `in_order`: its end is told to
  /// the parent's mailbox as well, as `child_ended`.
  void start(bool drop_mailbox, std::uint32_t index = 0, bool in_order = false) noexcept;
  /// From now on, a child with a `started()` also reports the end of its constructor.
  void hear_of_constructions() noexcept {
    marks_.fetch_or(hears_of_constructions, std::memory_order_relaxed);
  }
  /// Makes that report, if the parent wants it. An actor that represents a process calls this
  /// itself, because the constructor that counts runs in the process.
  void report_construction() noexcept;
  /// Answers `x`, a credit, ahead of all events.
  void probe(request* x) noexcept;
  /// `until`: when the deadline passes the incarnation is destroyed without `stopping`.
  /// `for_good`: its address ends with it. `mailbox_ms`: for how long it first handles the messages
  /// that are waiting now; with zero, neither it nor its children do.
  void stop(exit_reason why, tick until, bool for_good = false, tick mailbox_ms = 0) noexcept;
  void kill(exit_reason why, bool for_good = false) noexcept;
  /// Sends a `stop` or a `kill` under a lock. Stop callbacks are a program's code, so the caller
  /// calls `request_stop` on the result once it has released the lock.
  std::stop_source post_end(control what, exit_reason why, bool for_good, tick mailbox_ms) noexcept;

  // For the group of this actor: cell_moving.cpp.
  /// While this is on, the periodic timers of the actor and its descendants wait, unless one of
  /// those actors holds a request in a slot.
  void hold_ticks(bool on) noexcept { set_group_mark(holds_ticks, on); }
  /// The next stop skips the mailbox, and the group gets a `leftover` when the address ends. False:
  /// it has ended already.
  bool hand_back() noexcept;
  /// The next stop fails the actor's pending requests after half of its `shutdown` time, and logs
  /// what it has lost.
  void force() noexcept;
  bool is_forced() const noexcept { return has_group_mark(has_to_go); }
  /// Whether a one-time timer, a watch, a link or an attachment would end with an actor of a keyed
  /// group. Valid while it is idle.
  bool is_in_use() const noexcept { return has_group_mark(in_use); }
  /// The messages that it has handled, without the ticks of periodic timers.
  std::uint64_t uses() const noexcept;
  /// Null: it has had neither a child nor a request in a slot, or it is not in a group.
  work_tracker* find_tracker() const noexcept;

  /// E.g. `/shop/delivery/courier`.
  std::string path() const;
  std::string_view id() const noexcept;
  std::uint64_t number() const noexcept;  ///< unique in its system; a new address, a new number
  bool accepts(const event_type& event) const noexcept {
    for (const event_type* each : type_->events)
      if (is_same_event(each, event)) return true;
    return false;
  }
  const factory_type& made_by() const noexcept { return *factory_; }
  const void* arguments() const noexcept { return factory(); }
  const actor_type& type() const noexcept { return *type_; }
  cell* parent() const noexcept { return parent_.get(); }
  /// Whether nobody but itself and `others` more hold this address. A hint, unless those cannot
  /// hand it out meanwhile.
  bool held_only_by(std::uint32_t others) const noexcept {
    return references_.load(std::memory_order_acquire) <= 1 + others;
  }
  /// The messages in the mailbox. During a burst, a figure above 65,535 may be too low.
  std::uint32_t depth() const noexcept { return lane_.depth(); }
  /// The same for operators, with the whole burst and with postponed messages.
  std::uint32_t waiting_messages() const noexcept;
  /// Whether one-way messages beyond `capacity` may use the mailbox reserve.
  bool has_elastic_mailbox() const noexcept;
  /// It counts as a backlog, so this actor takes it before its sender makes the next one.
  void expect_large_reply() noexcept;
  /// For a one-way message that `push` has refused with `why`. Sets `advice` if the mailbox stays
  /// full.
  lane::outcome push_beyond_capacity(node* x, lane::outcome why, std::string_view& advice) noexcept;
  /// The mailbox is at least a quarter full, in messages or in bytes. A momentary figure.
  bool has_backlog() const noexcept { return depth() >= backlog_depth() || has_heavy_backlog(); }
  queue_claim& claim() noexcept { return claim_; }
  /// Before CAF gets a handle of it: from now on CAF is told of its end.
  void show_to_caf() noexcept;
  /// Nobody runs it, and nothing waits for it.
  bool is_idle() const noexcept { return lane_.is_parked(); }
  /// Its handler has kept its thread for longer than the stall limit. A hint.
  bool is_stalled() const noexcept {
    return (screening_.load(std::memory_order_relaxed) & stalls) && !is_idle();
  }
  /// That handler has also outlived its request.
  bool is_blocked() const noexcept {
    return (screening_.load(std::memory_order_relaxed) & overruns) && !is_idle();
  }
  /// Holds until the next message.
  void note_stall(bool overdue) noexcept {
    screening_.fetch_or(overdue ? stalls | overruns : stalls, std::memory_order_relaxed);
  }
  /// Answers, pauses and room that it waits for. A momentary figure.
  std::uint32_t waits() const noexcept { return waiting_count_.load(std::memory_order_relaxed); }
  /// Whether a timer is pending. Also momentary.
  bool has_timers() const noexcept { return has_timers_.load(std::memory_order_relaxed); }
  /// For the actor itself: the chain of its waiting envelopes, oldest first, to be read at once.
  const node* peek_mailbox() noexcept {
    if (!lane_.empty()) append(lane_.take());
    return held_first_;
  }
  std::uint64_t handled() const noexcept { return handled_.load(std::memory_order_relaxed); }
  std::uint32_t incarnation() const noexcept {
    return incarnation_.load(std::memory_order_relaxed);
  }
  bool ends_with_incarnation() const noexcept {
    return ends_with_incarnation_.load(std::memory_order_relaxed);
  }
  cell_state state() const noexcept { return state_.load(std::memory_order_relaxed); }
  std::uint32_t index() const noexcept { return index_.load(std::memory_order_relaxed); }
  overflow policy() const noexcept { return policy_; }
  std::uint32_t shutdown_ms() const noexcept { return shutdown_ms_; }
  core& home() const noexcept { return *home_; }
  /// Null: the actor has never had a label or a tail.
  const cell_diagnostics* find_diagnostics() const noexcept;
  /// Its parent is an actor that has spawned it, and not a supervisor.
  bool is_owned() const noexcept { return is_owned_; }
  /// The last incarnation of an owned child takes no further message. It stays true.
  bool is_leaving() const noexcept { return marks_.load(std::memory_order_relaxed) & leaves; }
  /// It descends from an actor of a group, and is listed in its `work_tracker` while it has work.
  bool is_tracked() const noexcept { return marks_.load(std::memory_order_relaxed) & tracked; }
  /// Null: the actor has never spawned a child.
  ownership* find_ownership() const noexcept;
  /// Its owned children and its postponed messages. Momentary figures.
  std::uint32_t owned_count() const noexcept;
  std::uint32_t postponed_count() const noexcept;
  bool is_durable() const noexcept { return type_->screens_itself != nullptr; }
  /// For an error, what kind of actor this is if it cannot spawn, delegate or postpone. Else null.
  const char* restricted_kind() const noexcept {
    return type_->is_isolated ? "an isolated actor" : is_durable() ? "a durable actor" : nullptr;
  }

  // ---- the thread that runs the cell ----------------------------------------------------------
  /// Handles events until there are none, or `budget` of them. True: it has to run again.
  /// After false the cell may be gone.
  bool run(std::uint32_t budget, slice_work& work);
  /// Whether a pass through the system list has made way for other actors, and a stop or the
  /// mailbox now waits for its end.
  bool must_finish_pass() const noexcept;
  /// False for the runtime's own actors, such as supervisors, groups and proxies.
  bool is_of_application() const noexcept { return is_of_application_; }
  cell_diagnostics& diagnostics();
  bool has_own_thread() const noexcept { return own_thread_; }
  /// Whether `stopping` runs, or the incarnation is past that point.
  bool is_closing() const noexcept { return closing_; }
  /// Once for each address.
  void set_ownership(std::unique_ptr<ownership> made);
  /// Whether the actor can move: it is idle or, if `is_due`, it owes no reply and has committed its
  /// messages. It then takes no further message until `thaw`.
  bool freeze(bool is_due) noexcept;
  bool are_ticks_held() const noexcept;
  timer_queue& timers();
  /// Sets a timer that a handler of a predecessor has set, and owns its event.
  void adopt_timer(const moving_timer& x, node* (*copy)(const node*));
  bool has_turn() const noexcept { return turns_ != nullptr; }
  /// Whether a hook, or the handler of an event that is not interleaved, has yet to return.
  bool has_exclusive_turn() const noexcept;
  void thaw() noexcept { is_frozen_ = false; }
  /// For how long a child that this actor stops now may handle its waiting messages.
  tick mailbox_time_for(tick shutdown_of_child) const noexcept;
  /// See postpone.hpp.
  void postpone(const event_type& event, bool on);
  /// Of the running handler. Null: there is none, or a reply slot has taken it.
  const node* current_envelope() const noexcept { return turn_ ? turn_->envelope : in_hand_; }

  /// Starts a coroutine as the turn of the event in hand.
  dispatch_result begin_turn(frame* root, node* envelope, void (*at_end)(turn&));
  /// Starts the coroutine of `started` or `stopping`.
  void begin_phase(frame* root, turn_kind kind);

  /// The unfinished coroutine that handles `envelope`, if any.
  turn* turn_of(const node* envelope) const noexcept;
  /// Before the first start, which then makes incarnation `first`.
  void count_from(std::uint32_t first) noexcept { incarnation_ = first - 1; }

  void* object() const noexcept { return object_; }
  /// Also for a signal handler.
  running_message current_message() const noexcept;
  /// Destroys the waiting one-way messages with this record. They are not dead letters.
  void discard_messages(const node_type& record) noexcept;
  /// Removes the postponed and the waiting messages for which `wanted` holds. Returns their chain,
  /// oldest first.
  node* take_messages(bool (*wanted)(const node& x)) noexcept;
  /// See attachment_private.hpp.
  std::unique_ptr<attachment>& attachments();
  void request_stop(exit_reason why) noexcept;
  /// The actor takes no further message, and stops when its continuations have run, or at
  /// `asks_until`. Those that never run are dead letters. `until`: see `stop`.
  void stop_after_asks(exit_reason why, tick asks_until, tick until) noexcept;
  /// While it starts: it declines to run, which is no failure.
  void ignore() noexcept { ignores_ = true; }
  /// The next event that is sent here is timed until its turn: `coppice_waiting_seconds`. The next
  /// turn is timed too: `coppice_turn_seconds`.
  void time_next_event() noexcept {
    gate_.store(0, std::memory_order_relaxed);
    if (!type_->forwards && !type_->proxy)
      screening_.fetch_or(times_turn, std::memory_order_relaxed);
  }
  std::uint32_t mailbox_kib() const noexcept { return weight_limit_; }  ///< `mailbox_bytes`
  void listen(listening to) noexcept { listening_ = to; }
  /// A supervisor's: others run, then it is told to go on by a report of that kind.
  void go_on_later() noexcept;
  void expect(waiting& w, tick until);
  /// What `w` waits for is there.
  void complete(waiting& w);
  tick now() const noexcept;
  tick deadline_in(std::int64_t ms) const noexcept;
  /// Fills in who asks, until when and on whose behalf, registers `w` and sends.
  void ask(cell* to, request* x, waiting& w, std::int64_t ms);
  /// The same without sending it. Null: it cannot be asked, and has been answered.
  request* prepare_ask(cell* to, request* x, waiting& w, std::int64_t ms) {
    return prepare_ask(to, x, w, ms, nullptr);
  }
  /// The event of the turn that waits, which is about to be given up; null: there is none.
  node* take_waiting_event() noexcept;
  /// An uncounted node waits behind all others, even if the mailbox refuses messages.
  void handle_later(node* x) noexcept;
  /// These wait ahead of all others, as if they had never been handled.
  void handle_again(node* first) noexcept;
  /// An ask goes on in a continuation, so the turn that made it does not wait for it.
  void note_continuation() noexcept { continues_asks_ = continues_asks_ || turn_; }
  void await_room(cell* to, waiting& w, std::int64_t ms);
  request* detach_in_hand() noexcept;
  /// The same for a reply slot. In a group, the request keeps the actor busy until it is answered.
  request* detach_for_slot() noexcept;
  /// For a dispatch that unwraps its envelope, and then owns both.
  void replace_in_hand(node* x) noexcept { in_hand_ = x; }
  /// The event of a timer that has fired. Null: it was cancelled.
  node* take_timer(timer_key key);

  timer_key arm_timer(std::string_view name, std::int64_t ms, std::int64_t period, node* event,
                      node* (*copy)(const node*));
  bool cancel_timer(timer_key key) noexcept;
  bool cancel_timer(std::string_view name) noexcept;
  void watch(cell* other);
  void unwatch(cell* other) noexcept;
  void link(cell* other);
  void unlink(cell* other) noexcept;
  struct relation_counts {
    std::size_t links, watchers;
    bool traps;
  };
  relation_counts relations() const noexcept;
  void trap_exits(bool on) noexcept { traps_.store(on, std::memory_order_relaxed); }
  void exit(cell* other, const exit_reason& why) noexcept;
  /// Sends an exit signal from this address. Any thread.
  void signal_end(cell* to, const exit_reason& why, bool linked) noexcept;
  /// Raised when this incarnation is told to stop or is killed, even while a slice runs.
  std::stop_token stop_token();

 protected:
  cell(core& home, const actor_type& type, const factory_type& made_by, const cell_options& options,
       cell* parent, std::uint32_t index) noexcept;
  ~cell();

 private:
  friend void retain(cell* x) noexcept;
  friend void release(cell* x) noexcept;
  friend struct cell_layout;
  friend struct waiting;
  friend class pending_replies;
  friend class coppice::system;

  /// As `push`; after `gate` the caller goes on with `push_at_gate`. `send` leaves that to
  /// `refused`, so that its own code, which is inlined everywhere, makes one call at most.
  lane::outcome try_push(node* x) noexcept {
    // NOLINTNEXTLINE(clang-analyzer-core.NullDereference): each node has a type from the start
    if (x->type->weight) [[unlikely]]
      return push_weighed(x);
    return push_light(x);
  }
  lane::outcome push_light(node* x) noexcept {
    const bool counted = x->type->counted();
    const auto outcome = lane_.push_or_hold(x, counted, gate_.load(std::memory_order_relaxed));
    if (outcome == lane::outcome::held) {
      schedule_with(x);
      return lane::outcome::put;
    }
    if (outcome == lane::outcome::wake) {
      schedule_for_event();
      return lane::outcome::put;
    }
    return outcome == lane::outcome::full ? lane::outcome::gate : outcome;
  }
  /// How many events may wait.
  std::uint32_t limit() const noexcept;
  std::uint32_t backlog_depth() const noexcept { return capacity_ < 4 ? capacity_ : capacity_ / 4; }
  bool has_heavy_backlog() const noexcept {
    return weight_.load(std::memory_order_relaxed) > weight_limit_ / 4;
  }
  void report_backlog() noexcept;
  lane::outcome push_at_gate(node* x) noexcept;
  [[gnu::always_inline]] inline lane::outcome push_behind_gate(node* x, bool is_tracked) noexcept;
  lane::outcome push_tracked(node* x) noexcept;
  /// Apart, so that a light event's way stays short enough to be inlined.
  lane::outcome push_weighed(node* x) noexcept;
  bool put_on(std::uint32_t weight) noexcept;
  void take_off(std::uint32_t weight) noexcept {
    weight_.fetch_sub(weight, std::memory_order_relaxed);
  }
  /// A counted node is handled, or discarded: it makes room.
  void leaves_mailbox(const node& x) noexcept {
    lane_.consumed(1);
    if (const std::uint32_t weight = weight_of(x)) [[unlikely]]
      take_off(weight);
  }
  /// Undoes `leaves_mailbox`.
  void enters_mailbox(const node& x) noexcept {
    lane_.returned(1);
    weight_.fetch_add(weight_of(x), std::memory_order_relaxed);
  }
  bool evicts(const node& x) const noexcept;

  void schedule() noexcept;
  void schedule_for_event() noexcept;
  void schedule_with(node* held) noexcept;  ///< after `lane::outcome::held`
  void run_in_sender() noexcept;
  std::stop_source mark_stop_token() noexcept;
  void raise_stop_token() noexcept;
  void refused(node* x, lane::outcome why) noexcept;
  void refused(request* x, lane::outcome why) noexcept;
  bool admits_own_message(node* x, lane::outcome why) noexcept;
  void drop(node* x, dead_letter_reason why, std::string_view advice = {}) noexcept;
  void drop_mailbox(dead_letter_reason why) noexcept;
  void gather() noexcept;
  template <class Take>
  void remove_messages(Take take) noexcept;
  template <class Take>
  void remove_requests(Take take) noexcept;
  void give_back() noexcept;
  template <class Take>
  void remove_waiting_requests(Take take) noexcept;
  waiting* find_wait(std::uint32_t seq) const noexcept;
  request* prepare_ask(cell* to, request* x, waiting& w, std::int64_t ms, bool* may_be_cycle);
  bool run_and_account(std::uint32_t budget, slice_work& work);
  bool begin_request(request& r) noexcept;
  bool runs_delivery() const noexcept;
  /// Whether the running code of the application handles a request that is `for_delivery`.
  bool works_for_delivery() const noexcept;
  /// `why`, with the mark of a `delivery_crash` if `is_for_delivery`.
  exit_reason blame_delivery(exit_reason why, bool is_for_delivery) noexcept;

  // Cycles of asks: cell_cycles.cpp.
  cause_ptr cycle_with(const cell& to, const event_type& event, bool* may_be_cycle) const;
  bool awaits_reply_to(const request& r) const noexcept;
  void refuse_cycles() noexcept;

  // Messages beyond the capacity: cell_reserve.cpp.
  lane::outcome push_into_reserve(node* x, std::string_view& advice) noexcept;
  std::uint32_t messages_in_reserve() const noexcept;
  void settle_reserve() noexcept;
  void take_over_reserve(reserve_share& postponed) noexcept;

  // Waits for room beside open turns: cell_room.cpp.
  void complete_credit(request* x) noexcept;
  static void pass_credits(turn& ended, turn* older) noexcept;

  // An actor that leaves its group: cell_moving.cpp.
  static constexpr std::uint8_t holds_ticks = 1, hands_back = 2, has_to_go = 4, has_ended = 8,
                                in_use = 16, has_tracker = 32, has_ticked = 64;  // `group_marks_`
  bool has_group_mark(std::uint8_t mark) const noexcept {
    return group_marks_.load(std::memory_order_acquire) & mark;
  }
  void set_group_mark(std::uint8_t mark, bool on) noexcept;
  std::shared_ptr<work_tracker> shared_tracker();
  void fire_timers(tick at);
  void note_use() noexcept;
  void fail_pending_requests();
  void warn_of_losses(const exit_reason& why) noexcept;
  leftover& kept_leftover();
  state_watcher* find_watcher() const noexcept;
  void return_leftover(const exit_reason& why) noexcept;

  // A stop, and the requests that an ending actor waits for: cell_ending.cpp.
  void on_stop(control_node& c);
  void obey_stop(exit_reason why, tick until);
  bool has_callers_to_release() const noexcept;
  node* next_while_ending() noexcept;
  void sort_while_ending(node* first, node_queue& others) noexcept;
  bool delays_end(const node& x) const noexcept;
  void refuse_while_ending(node* x) const noexcept;

  // Load shedding: cell_shedding.cpp.
  static constexpr std::uint8_t evicts_oldest = 1, sheds = 2, times_turn = 4;  // of `screening_`
  static constexpr std::uint8_t stalls = 8, overruns = 16;
  bool is_shedding() const noexcept { return screening_.load(std::memory_order_acquire) & sheds; }
  mailbox_shedding& start_shedding(std::uint32_t max_wait_ms = 0);
  lane::outcome push_or_shed(node* x) noexcept;
  void note_miss();
  void sample_backlog(const request& next);
  void stop_shedding_if_inactive() noexcept;
  bool shed_at_start(node* x);
  bool shed_if_overdue(const arrival_node& arrival, node* x);
  void shed_waiting();
  void shed_overdue();
  void note_idle() noexcept;
  void note_down() noexcept;

  // Work that waits for the end of a quarantine: cell_holding.cpp.
  static constexpr std::uint8_t holds = 32, holds_many = 64;  // of `screening_`
  bool is_holding() const noexcept { return screening_.load(std::memory_order_relaxed) & holds; }
  bool pushes_back() const noexcept {
    return screening_.load(std::memory_order_relaxed) & holds_many;
  }
  friend std::string_view overflow_advice(const cell& to, lane::outcome why) noexcept;
  held_work& held();
  void screen_timer(timer_key key);
  void update_has_timers() noexcept;
  void dispatch_uncounted(node* x);
  void screen_one_way(node* x);
  void drop_refused(node* x, const error& why);
  void note_held();
  void recheck_held();
  void handle_held(std::uint32_t list);
  void return_held() noexcept;
  void handle_first(node* x) noexcept;

  // `coppice tail`: cell_tailing.cpp.
  static constexpr std::uint8_t tailed = 128;  // of `screening_`
  bool is_tailed() const noexcept { return screening_.load(std::memory_order_relaxed) & tailed; }
  void add_tail(control_node& c);
  void call_tailed_handler(node* x);
  void call_tailed_notice_handler(node* x);

  // Owned children: cell_owning.cpp.
  bool is_owner() const noexcept;
  void begin_closing() noexcept;
  bool defer_until_start(control_node& c);
  bool await_children(const exit_reason& why, bool was_starting) noexcept;
  void check_children() noexcept;
  void mark_leaving() noexcept;
  void remember_exit(const exit_reason& why) noexcept;
  exit_reason exit_seen_by(const cell& other, const char* otherwise, std::string where = {}) const;
  bool tell_relation(cell& other, control what) noexcept;
  bool has_exited_before(const control_node& relation) const noexcept;
  void release_owner() noexcept;

  // Postponed messages: cell_postponing.cpp.
  bool step_postponing();
  bool is_postponed(const node& x) const noexcept;
  void add_postponed(node* x);
  void dispatch_released(node* x);
  void sweep_postponed();
  void schedule_postponed_sweep(tick due);
  void return_postponed() noexcept;
  lane::outcome push_beside_returned(node* x, lane::outcome why) noexcept;
  template <class Take>
  void remove_postponed(Take take) noexcept;

  // Messages that wait behind interleaved turns: cell_starvation.cpp.
  void time_blocked_message(const node* interleaved);
  void warn_of_blocked_message();

  // The system list: cell_passes.cpp.
  void handle_system(slice_work& work);
  [[gnu::always_inline]] inline node* handle_system_message(node* x, slice_work& work);
  bool interrupts_pass(node* rest, std::uint32_t count, slice_work& work);
  bool is_pass_urgent() const noexcept;
  tick expiry_time(const control_node& wake) const noexcept;
  void count_overdue() noexcept;
  bool handle_overdue();

  void on_control(control_node& c);
  void on_reply(request* r);
  void on_wake(tick expired_by);
  void on_signal(control_node& c);
  node* next_event() noexcept;
  [[gnu::always_inline]] inline node* next_event_inlined() noexcept;
  node* event_behind(node* arrival) noexcept;
  node* next_interleaved() noexcept;
  std::uint32_t open_turns() const noexcept;
  const event_type* event_in(const node& x) const noexcept;
  void append(node* first) noexcept;
  [[gnu::always_inline]] inline bool is_plain(const node& x) const noexcept;
  void dispatch(node* x);
  void time_turn(traced_node& x);
  void call_traced_handler(traced_node* x);
  void call_screened_handler(traced_node* x);
  void call_admitted_handler(node* x, running_message message);
  bool is_start_refused();
  void call_uncounted_handler(node* x);
  void call_handler_in_span(node* x);
  [[gnu::always_inline]] inline void call_handler(node* x);
  bool not_for_us(node* x) noexcept;
  void not_accepted(node* x) noexcept;

  // The life of an incarnation, in order:
  //   make_incarnation    constructs the object and runs `started`
  //   start_completed     it runs, unless it declines or has stopped itself
  //   mark_stop           it is to stop, between two events
  //   stop_if_idle        now, if none is in hand
  //   run_stopping        runs `stopping`
  //   crash               a handler threw: its frames go, then `stopping` runs if there is one
  //   kill_incarnation    ends it without `stopping`
  //   finish_incarnation  its turns and timers go, and then its owned children
  //   destroy_incarnation the object goes, and others are told
  //   end_address         nobody will be here again
  void make_incarnation(bool fresh_mailbox);
  void start_completed();
  turn& add_turn(frame* root, turn_kind kind);
  void resume_turn(turn& t);
  void resume_traced_turn(turn& t);
  [[gnu::always_inline]] inline void run_frames(turn& t);
  void run_continuation(waiting& w);
  bool waits_for_turn(const waiting& continuation) const noexcept;
  void run_delayed_continuations();
  void end_turn(turn& t) noexcept;
  void crash(exit_reason why, const event_type* in_hand = nullptr,
             bool is_in_delivery = false) noexcept;
  void mark_stop(exit_reason why, tick until) noexcept;
  void stop_if_idle() noexcept;
  void run_stopping() noexcept;
  void leave_turns() noexcept;
  void kill_incarnation(exit_reason why) noexcept;
  void finish_incarnation(exit_reason why) noexcept;
  void destroy_incarnation(exit_reason why, bool was_starting) noexcept;
  void end_address(const exit_reason& why) noexcept;
  void cleanup_foreign(const exit_reason& why) noexcept;  ///< tells CAF's monitors and links
  const void* factory() const noexcept;
  void* object_place() const noexcept;
  void settle(node* x, const exit_reason& why) noexcept;
  void tell_watchers(const exit_reason& why, bool gone) noexcept;
  void report(report_kind kind, exit_reason why) noexcept;
  void want_wake(tick at);
  void next_wake();
  void cancel_wakes() noexcept;
  extras& more();
  exit_reason reason_of(const std::exception_ptr& failure) const noexcept;
  exit_reason reason_of(const std::exception& failure) const noexcept;
  void mark(cell* running) noexcept;

  [[no_unique_address]] lane lane_;  // what follows fits into its padding
  std::atomic<std::uint32_t> references_{1};  ///< one is its own, until it has ended
  system_list system_list_;
  core* home_;
  const actor_type* type_;
  const factory_type* factory_;
  void* object_ = nullptr;
  cell_ptr parent_;
  node* held_first_ = nullptr;  ///< taken from the lane, not yet handled
  node* held_last_ = nullptr;
  node* in_hand_ = nullptr;
  turn* turns_ = nullptr;  ///< that have not ended
  turn* turn_ = nullptr;  ///< the one that runs now
  waiting* waiting_ = nullptr;
  extras* extras_ = nullptr;
  tick wake_at_ = 0;  ///< of its next clock entry, which is no later than any deadline; zero: none
  wake_handle wake_;
  std::atomic<std::uint64_t> handled_{0};
  std::atomic<std::uint32_t> index_;
  std::atomic<std::uint32_t> incarnation_{0};
  /// While so many events wait, `push_at_gate` looks at the next one: it is timed, or the mailbox
  /// has a backlog. It is one comparison for both, so that other events cost nothing.
  std::atomic<std::uint32_t> gate_;
  std::uint32_t capacity_;
  std::atomic<std::uint32_t> weight_{0};  ///< of what waits, in KiB; see weight.hpp
  std::uint32_t weight_limit_;
  std::uint32_t seq_ = 0;
  std::uint32_t shutdown_ms_;
  std::atomic<std::uint32_t> waiting_count_{0};  ///< written by the thread that runs the cell
  /// The low bits of the time and of `handled` at the last `sample_backlog`.
  std::uint16_t sampled_at_ = 0, handled_at_sample_ = 0;
  std::uint8_t id_size_ = 0;
  std::atomic<cell_state> state_{cell_state::down};
  std::atomic<bool> traps_{false};
  std::atomic<bool> has_timers_{false};
  std::atomic<std::uint8_t> group_marks_{0};
  std::atomic<bool> has_diagnostics_{false};
  static constexpr std::uint8_t has_ownership = 1, has_postponed = 2, leaves = 4,
                                hears_of_constructions = 8, tracked = 16, uses_reserve = 32,
                                was_shut_down = 64, has_last_exit = 128;
  std::atomic<std::uint8_t> marks_{0};  ///< these; see `remember_exit` for the last two
  const bool is_owned_;
  std::atomic<std::uint8_t> caf_marks_{0};  ///< CAF has had a handle; the address has ended
  std::atomic<bool> ends_with_incarnation_;  ///< links ask for it when they tell a peer of the cell
  std::atomic<std::uint8_t> stop_marks_{0};  ///< a token was taken; a stop was asked for
  /// Why each message needs a check before its handler. One byte, so that it is one comparison.
  std::atomic<std::uint8_t> screening_;
  queue_claim claim_;
  overflow policy_;
  listening listening_ = listening::to_all;
  bool reject_while_restarting_ : 1;
  bool own_thread_ : 1;
  bool keeps_arguments_ : 1;
  bool stop_wanted_ : 1;  ///< the incarnation ends when its turns have ended
  bool suspended_ : 1;  ///< from outside; events wait until `resume`
  bool ignores_ : 1;  ///< its start ends with that it does not run
  bool reports_in_order_ : 1;
  bool yields_ : 1;
  bool closing_ : 1;  ///< `stopping` runs, or has run
  bool has_run_ : 1;  ///< since the mailbox was cleared
  bool is_cleared_ : 1;  ///< the mailbox: what waits in it is for the next incarnation
  bool continues_asks_ : 1;  ///< its place in a call chain does not prove that it waits
  bool had_backlog_ : 1 = false;  ///< at the last `sample_backlog`, and it was not idle since
  bool is_of_application_ : 1;
  bool is_keyed_ : 1;  ///< its group may passivate it
  bool is_frozen_ : 1 = false;
  bool awaits_children_ : 1 = false;  ///< the object exists, but only its destructor will run
  bool kills_children_ : 1 = false;  ///< it was killed, or has missed the deadline of its stop
};

inline void retain(cell* x) noexcept { x->references_.fetch_add(1, std::memory_order_relaxed); }
void release_last(cell* x) noexcept;
inline void release(cell* x) noexcept {
  if (x->references_.fetch_sub(1, std::memory_order_acq_rel) == 1) release_last(x);
}

/// Makes a cell for a child of `parent` and moves the factory into it. Throws `bad_result` when it
/// shall have a thread of its own and none is left.
cell_ptr make_cell(core& home, const actor_type& type, factory_ref made_by, std::string_view id,
                   const cell_options& options, cell* parent, std::uint32_t index);

/// Puts other constructor arguments of the same factory type in the place of a cell's own. The
/// cell must be down.
void replace_factory(cell& x, void* factory) noexcept;

/// Who waits for the answer to `r`, the asker first: the chain of what is asked on its behalf.
/// Null: there are too many.
chain_link* chain_behind(const request& r);

/// Gives `x` the callers that wait for `r`, on whose behalf it is sent. False: there are too many.
bool inherit_chain(request& x, const request& r);

/// The error for a request that would exceed `max_call_chain`.
error chain_too_long(const cell& where);

/// For a group or guard that takes the asker's place, because the asker will wait for the target
/// too. False: the chain is too long, and `x` has been answered.
[[nodiscard]] bool add_asker_to_chain(request* x, const cell& forwarder);

/// Whether `who` asks `r` or waits for its answer, and so could not give it. It may have stopped
/// waiting; `control::refuse_cycles` lets it decide.
bool waits_for(const cell& who, const request& r) noexcept;
/// The same, even if `who` could interleave `r`.
bool is_waiting_caller(const cell& who, const request& r) noexcept;

/// Sends `x`, which holds an answer now, to its asker.
void answer(request* x) noexcept;

/// Turns a request into a failed answer and sends it; or gives it back, see `answer_sink`.
void answer_failed(request* x, errc code, cause_ptr because) noexcept;
/// A handler has returned an error for a timer or a one-way message, so no caller gets it.
void record_one_way_error(const cell& where, const error& why) noexcept;

/// Why an event was refused, and what can be done about it.
cause_ptr refusal(const cell& to, lane::outcome why);

/// What `offer` says of a refused event, which it destroys.
result<void> refuse_offer(cell& to, node* event, lane::outcome why);

}  // namespace detail
}  // namespace coppice
