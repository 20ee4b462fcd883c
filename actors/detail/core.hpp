// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <functional>
#include <limits>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stop_token>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include <coppice/actors/detail/actor_counts.hpp>
#include <coppice/actors/detail/attempt_gate.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/actors/detail/health.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/detail/message_screen.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/actors/detail/overload_log.hpp>
#include <coppice/actors/detail/tracer.hpp>
#include <coppice/actors/detail/wake_handle.hpp>
#include <coppice/actors/detail/wheel.hpp>
#include <coppice/actors/observer.hpp>

namespace coppice::detail {

class execution_unit;
class failure_account;
class mailbox_reserve;
class scheduler_base;

/// What a thread runs at the moment, written by the thread, read by the watchdog.
struct slice_mark {
  std::atomic<cell*> running{nullptr};
  std::atomic<const event_type*> event{nullptr};
  /// System events that were taken up. With the cell's count of events it tells whether a handler
  /// has returned.
  std::atomic<std::uint32_t> signal_count{0};
  /// When the request times out that is the running cell's message number `deadline_for`.
  std::atomic<tick> deadline{0};
  std::atomic<std::uint64_t> deadline_for{0};
  std::atomic<int> thread{0};  ///< its kernel id
  std::uint64_t uncounted_messages = 0;  ///< not yet in `actor_counts`; only for its own thread

  void set_deadline(tick at, std::uint64_t message) noexcept {
    deadline.store(at, std::memory_order_relaxed);
    deadline_for.store(message, std::memory_order_relaxed);
  }
  /// 0: that message is not a request.
  tick deadline_of(std::uint64_t message) const noexcept {
    return deadline_for.load(std::memory_order_relaxed) == message
               ? deadline.load(std::memory_order_relaxed)
               : 0;
  }

  void next_signal() noexcept {
    event.store(nullptr, std::memory_order_relaxed);
    signal_count.store(signal_count.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  }
};

/// Work that is put off to the end of the slice that made it, so that it is done once for all
/// events of the slice: what they send to another node leaves in one write. A worker defers it
/// further while the job continues or other jobs are ready, but not beyond the handler in which the
/// clock's next millisecond begins. If that handler goes on for milliseconds, see `overdue_work`.
class after_slice {
 public:
  virtual void slice_ended() noexcept = 0;

  after_slice* next_after = nullptr;  ///< in the list of the thread that runs the slice

 protected:
  ~after_slice() = default;
};

/// The running thread's context. All null but on workers, and on a thread within a `delivery`.
struct thread_context {
  core* home = nullptr;
  cell* running = nullptr;
  execution_unit* unit = nullptr;
  slice_mark* mark = nullptr;
  std::uint32_t shard = 0;  ///< which timing wheel this thread enters deadlines into
  std::uint32_t handled = 0;  ///< events handled by the last job, for the fairness limit
  bool is_guest = false;  ///< a delivery, which another thread than the clock's looks after
  bool job_owns_itself = false;  ///< the last job was a cell: nothing of it may be touched
  bool cell_ended = false;  ///< and it has ended
  /// Unless null, the slice ends after the running handler; see `fairness`. Only for comparison.
  const cell* yields_to = nullptr;
  std::uint64_t paced_receiver = 0;  ///< its `number`, if that handler then awaits its `room`
  tick slice_began = 0;
  after_slice* after = nullptr;  ///< what is to be done when the slice has ended
  tick after_since = 0;  ///< the time of the first of these

  void put_off(after_slice& x, tick now) noexcept {
    if (!after) after_since = now;
    x.next_after = std::exchange(after, &x);
  }
};
extern thread_local constinit thread_context this_worker;

/// Does what the slice has put off. To be called after each slice, by the thread that ran it.
void end_of_slice() noexcept;

/// The running actor has just sent messages that it produced earlier, between these times.
void report_earlier_work(tick from, tick to) noexcept;

/// Time for a whole system: the tick, and the timing wheels, one per worker. The thread that drives
/// it (a clock thread, or a test) sets the tick and fires what fell due.
class clockwork {
 public:
  static constexpr std::size_t max_shards = 16;

  /// `reader` gives milliseconds since the start, for when nobody drives the tick.
  explicit clockwork(tick (*reader)() noexcept) noexcept : read_(reader) {}

  tick now() const noexcept {
    if (ticking_.load(std::memory_order_relaxed)) [[likely]]
      return now_.load(std::memory_order_relaxed);
    return read_();
  }
  void set(tick now) noexcept { now_.store(now, std::memory_order_relaxed); }
  tick read() const noexcept { return read_(); }

  /// Owes `who` a `wake` at `at`, instead of the wake that `handle` still has. The entry keeps
  /// `who` allocated. A null `who` only makes the driver call `fire` at that time.
  void arm(wake_handle& handle, std::uint32_t shard, tick at, cell* who);
  /// Removes the entry of `handle`, if it has one. A wake that has fallen due may still arrive.
  void cancel(wake_handle& handle) noexcept {
    if (handle.has_entry_.load(std::memory_order_acquire)) remove_entry(handle);
  }
  /// Sends the wakes that fell due by `now`.
  void fire(tick now);
  std::size_t entries();
  /// The time of the next look, if there is anything to look at.
  std::optional<tick> next();
  /// Forgets all entries.
  void clear();

  /// The driver stops and starts driving the tick. While it sleeps `now()` reads the clock.
  void sleeping(bool on) noexcept { ticking_.store(!on, std::memory_order_seq_cst); }
  bool asleep() const noexcept { return !ticking_.load(std::memory_order_relaxed); }
  /// Called when a sleeping driver has to look again.
  std::function<void()> rouse;

 private:
  struct entry {
    void on_placed(wheel_position where) const noexcept {
      handle->slot_ = where.slot;
      handle->index_ = where.index;
    }

    cell_ptr who;
    wake_handle* handle = nullptr;
  };
  struct shard_type {
    std::mutex guard;
    timing_wheel<entry> wheel;
    std::atomic<tick> next{never};
  };
  static constexpr tick never = std::numeric_limits<tick>::max();

  tick (*read_)() noexcept;
  std::atomic<tick> now_{0};
  std::atomic<bool> ticking_{false};
  std::array<std::unique_ptr<shard_type>, max_shards> shards_ = make_shards();
  std::vector<entry> due_;

  void remove_entry(wake_handle& handle) noexcept;
  static entry take_entry(shard_type& from, wake_handle& handle) noexcept;
  static void detach_handles(std::span<const entry> removed) noexcept;
  static std::array<std::unique_ptr<shard_type>, max_shards> make_shards();
};

/// Counts what nobody handled, and passes a bounded stream of it on.
class dead_letter_office {
 public:
  static constexpr std::uint32_t records_per_second = 10;

  void note(dead_letter_reason why, const event_type* event, const cell* to, tick now,
            observer* watch, std::string_view advice = {}) noexcept;
  dead_letter_counts counts() const noexcept;

 private:
  std::array<std::atomic<std::uint64_t>, dead_letter_reasons> counts_{};
  std::mutex guard_;
  tick window_ = -1'000;
  std::uint32_t in_window_ = 0;
  std::uint64_t left_out_ = 0;
};

/// What slices have put off, done by the thread that sees that one of them does not end.
class overdue_work {
 public:
  using action = std::function<void()>;

  /// `of` names it for `remove`. The action may run on any thread, beside the slices.
  void add(const void* of, action what);
  /// Waits for the action if it runs.
  void remove(const void* of) noexcept;
  void run();

 private:
  std::mutex guard_;
  std::vector<std::pair<const void*, action>> all_;
};

/// What all cells of a system share and CAF has no part in.
struct core {
  core(tick (*reader)() noexcept, std::uint64_t bytes, std::uint32_t asks) noexcept;
  virtual ~core();
  core(const core&) = delete;
  core& operator=(const core&) = delete;

  /// `advice` becomes `dead_letter::text`.
  void dead(dead_letter_reason why, const event_type* event, const cell* to,
            std::string_view advice = {}) noexcept {
    letters.note(why, event, to, clock.now(), watch, advice);
  }
  /// The same for a message whose span has to show it.
  void dead(dead_letter_reason why, const node& message, const cell* to,
            std::string_view advice = {}) noexcept {
    if (message.type->on_dead_letter) message.type->on_dead_letter(&message, why);
    if (to && to->type().is_isolated && why == dead_letter_reason::crashed) return;
    if (trace_span* const span = span_of(message)) span->fail(name(why), nullptr, to);
    dead(why, message.type->event, to, advice);
  }

  /// Starts a cell without a parent. The system stops it at its own stop.
  virtual void start_root(const cell_ptr& root) = 0;
  /// A thread that runs actors calls this once a millisecond, and before it waits or ends.
  void count_messages(slice_mark& own) noexcept {
    if (own.uncounted_messages != 0)
      totals.add_messages(this_worker.shard, std::exchange(own.uncounted_messages, 0));
  }

  /// A cell without a parent has ended.
  virtual void root_ended(cell* root) noexcept = 0;
  /// Runs a cell on the thread it has to itself.
  virtual void run_on_own_thread(cell& x) noexcept = 0;
  /// The clock's time; in tests virtual time.
  virtual std::chrono::steady_clock::time_point time() const noexcept = 0;
  virtual std::chrono::system_clock::time_point wall_time() const noexcept = 0;
  virtual bool has_virtual_time() const noexcept = 0;
  /// This process was forked from the one that made the system, and has none of its threads.
  bool forked() const noexcept;

  /// The copy of the library that made the system. First, because another version may read it.
  const char* const runtime = &this_runtime;
  /// Where jobs from outside of its workers go. CAF's own way to it is a few cold cache lines
  /// long, which the thread that wakes an idle system would wait for.
  scheduler_base* scheduler = nullptr;
  std::atomic<bool> is_screening{false};  ///< `screen` may refuse something
  std::atomic<memory_pressure> memory{memory_pressure::none};
  std::shared_ptr<message_screen> screen;  ///< set before the tree starts; null without a node
  clockwork clock;
  dead_letter_office letters;
  metric_registry metrics;
  actor_counts totals;
  overdue_work overdue;
  overdue_work at_stop;  ///< runs once all actors have ended, before the workers do
  std::atomic<tick> stop_deadline{0};  ///< zero until the system's stop begins
  overdue_work reclaimers;  ///< run under memory pressure; each frees a part of what it holds
  attempt_gate attempts;
  health_board health;
  overload_log overloads;
  const std::unique_ptr<failure_account> failures;
  const std::unique_ptr<mailbox_reserve> reserve;
  const std::shared_ptr<tracer> traces = std::make_shared<tracer>(*this);
  /// The milliseconds in which all workers were running an actor.
  std::atomic<tick> saturated_time{0};
  observer* watch = nullptr;
  std::uint64_t mailbox_bytes;  ///< see `system_options`, these two
  std::uint32_t pending_asks;
  const int process;  ///< that made the system
  const std::size_t shared_binaries;  ///< the `users_of_shared_coppice` when the system was made
  const bool has_other_copies;
  std::uint64_t seed = 0;  ///< of a run that can be repeated
  /// State of the layers above, which create it at first use. Owned.
  struct extension {
    virtual ~extension() = default;
  };
  std::atomic<extension*> upper_layers{nullptr};
  std::mutex stop_guard;
  std::unordered_map<const cell*, std::stop_source> stop_sources;
};

/// While a watchdog looks at running cells, memory of cells is not given back.
struct inspection {
  static std::atomic<int> under_way;
  static std::mutex guard;
};

dead_letter_reason as_dead_letter(lane::outcome refused) noexcept;
errc as_error(dead_letter_reason why) noexcept;

}  // namespace coppice::detail
