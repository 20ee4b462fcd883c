// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <thread>
#include <unordered_map>

#include <caf/actor_system.hpp>
#include <caf/resumable.hpp>

#include <coppice/actors/caf/adapter_private.hpp>
#include <coppice/actors/caf/socket_turns_private.hpp>
#include <coppice/actors/caf/stall_meter_private.hpp>
#include <coppice/actors/caf/starvation_episodes_private.hpp>
#include <coppice/actors/caf/threads_private.hpp>
#include <coppice/actors/caf/worker_limit_private.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/io_poller_private.hpp>
#include <coppice/actors/detail/run_queue.hpp>
#include <coppice/actors/detail/stalled_handler_private.hpp>
#include <coppice/actors/system.hpp>

namespace coppice::detail {

/// CAF's configuration object, which leads from any actor to our core.
struct caf_config : adapter_config {
  core* home = nullptr;
  const system_options* options = nullptr;
};

/// The handler that a thread was in when the clock thread looked last. Guarded by
/// `inspection::guard`.
struct handler_watch {
  const cell* in = nullptr;
  std::uint64_t slice = 0;  ///< whatever the thread counts them by
  std::uint64_t steps = 0;  ///< that the cell had made
  tick since = 0;           ///< it was first seen
  bool reported = false;
  stall_meter meter{};
};

/// Our scheduler behind CAF's interface: it runs our cells and any CAF actor. Each worker has a
/// run_queue; jobs from outside go through one injection queue. An idle worker searches for a
/// while, then parks; a thread that adds a job wakes one worker unless one searches already. A
/// clock thread drives the tick and the wheels and looks after workers that do not come back; it
/// sleeps while all workers sleep. If the system has sockets, one idle worker sleeps in their
/// `io_poller`, and busy workers serve them between jobs.
class scheduler final : public scheduler_base, private io_workers {
 public:
  static constexpr std::size_t max_workers = 64;

  explicit scheduler(caf::actor_system& system);
  ~scheduler() override;

  void enqueue(caf::resumable* job) override { inject(job); }
  void inject(caf::resumable* job) { inject(std::span{&job, 1}); }
  /// One worker is woken for all of them, and wakes the next.
  void inject(std::span<caf::resumable* const> jobs);
  /// For a guest that will run the jobs itself, or call `wake_for_waiting_work`. Returns the length
  /// of the queue.
  std::size_t inject_without_waking(std::span<caf::resumable* const> jobs);
  /// Returns how many it has taken.
  std::size_t take_injected(std::span<caf::resumable*> into);
  /// False: no task was ready.
  bool run_socket_task() { return poller() && poller()->has_tasks() && poller()->run_next(); }
  /// Wakes a worker if an injected job or a socket's task waits.
  void wake_for_waiting_work() noexcept;
  void wake_clock() noexcept {
    if (clock_asleep_.load(std::memory_order_seq_cst)) clock_parker_.wake();
  }
  /// For senders that are no workers. The next worker that begins a job takes the receiver over.
  void on_backlog(cell& receiver) override;

  /// Runs a cell on the thread it has to itself.
  void run_on_own_thread(cell& x);
  /// Starts a thread, then makes a cell that has it to itself. Throws `bad_result` when there are
  /// as many as there may be, or the thread cannot be started.
  cell_ptr make_with_own_thread(const std::function<cell_ptr()>& make);

  /// See `io_poller::of`.
  std::shared_ptr<io_poller> shared_poller();

  std::uint32_t worker_count() const noexcept {
    return static_cast<std::uint32_t>(count_.load(std::memory_order_acquire));
  }
  std::uint32_t spares_started() const noexcept { return spares_.load(); }
  void stop_within(std::chrono::milliseconds deadline) noexcept { stop_deadline_ = deadline; }
  /// A thread that is no worker and runs cells now and then.
  struct guest {
    slice_mark mark;
    std::atomic<bool> inside{false};
    std::atomic<tick> since{0};  ///< it is inside
    handler_watch watched;
  };
  /// All of them; outlives the scheduler if a thread was left behind.
  class guest_list {
   public:
    void enter(guest& x);
    void leave(guest& x);
    bool all_out();
    template <class F>
    void each(F f) {
      std::lock_guard lock{guard_};
      for (guest* g : all_) f(*g);
    }

   private:
    std::mutex guard_;
    std::vector<guest*> all_;
  };
  const std::shared_ptr<guest_list>& guests() const noexcept { return guests_; }
  bool all_asleep() const noexcept { return awake_workers() == 0; }
  /// For tests, whose builds are too slow to reach the default of `worker_limit`.
  void short_message(std::chrono::nanoseconds longest) noexcept { short_message_.store(longest); }
  /// How often a worker has parked because of `worker_limit`.
  std::uint64_t rests() const noexcept { return rests_.load(); }
  /// Lets the workers finish their jobs. Proxies have no supervisor that waits for them, and use
  /// parts of the node that are destroyed before the workers end.
  void wait_until_idle(tick until) const;

  /// The handlers that have been running for longer than the stall limit.
  std::vector<stall> stalls();
  std::vector<stalled_handler> stalled_handlers();
  std::uint64_t count_starvation_episodes() const;
  /// The paths of the cells that run at the moment.
  std::vector<std::string> running();

 protected:
  result<void> start() override;
  void stop(const caf::actor& printer) override;

 private:
  class worker;
  class own_thread;

  std::unordered_map<cell*, cell_ptr> take_backlogs();
  void wake_one() noexcept;
  void wake_all() noexcept;
  io_poller* poller() const noexcept { return poller_.load(std::memory_order_acquire); }
  bool do_sockets_need_worker() const noexcept {
    const io_poller* const sockets = poller();
    return sockets && sockets->needs_worker();
  }
  worker* current_worker() const noexcept;
  void on_task(std::size_t waiting) override;
  bool defer(io_task& task) override;
  bool are_sockets_attended() const noexcept;
  void look_after_sockets();
  result<void> add_worker();
  void run_clock();
  void sample_saturation(tick now);
  void limit_workers();
  std::size_t awake_workers() const noexcept;
  void look_after_workers(tick now);
  void look_after_guests(tick now);
  bool is_idle();
  void add_spare(worker& beside, tick now);
  void look_for_stalls();
  using usage_by_thread = std::unordered_map<int, std::optional<thread_usage>>;
  usage_by_thread check_handlers(const usage_by_thread& samples);
  enum class runner { worker, guest, own_thread };
  template <class F>
  void each_slice(F look);

  core& home_;
  const system_options& options_;
  std::thread clock_thread_;
  parker clock_parker_;
  std::atomic<bool> clock_asleep_{false};
  std::atomic<bool> is_flood_{false};  ///< a hint, of `worker_limit`

  std::array<std::atomic<worker*>, max_workers> workers_{};
  std::atomic<std::size_t> count_{0};
  std::atomic<bool> stopping_{false};
  std::atomic<bool> has_backlogs_{false};
  std::atomic<io_poller*> poller_{nullptr};
  std::shared_ptr<io_poller> owned_poller_;  ///< under `grow_guard_`
  socket_supervision socket_supervision_;  ///< of the clock thread
  std::mutex grow_guard_;
  std::vector<worker*> left_;  ///< workers that were stuck and have left: to be used again
  tick next_spare_at_ = 0;  ///< of the clock thread: the last one could not be started
  std::optional<tick> saturated_at_;  ///< the clock thread's last sample, if all workers were busy
  starvation_episodes starvation_;  ///< under `inspection::guard`
  worker_limit limit_;  ///< of the clock thread
  std::chrono::steady_clock::time_point limit_sampled_at_{};
  std::atomic<std::chrono::nanoseconds> short_message_{worker_limit::default_short_message};
  std::atomic<std::uint64_t> rests_{0};

  std::mutex inject_guard_;
  std::deque<caf::resumable*> injected_;
  std::atomic<std::size_t> injected_count_{0};

  alignas(64) std::atomic<std::uint64_t> sleepers_{0};
  std::atomic<std::uint64_t> polling_worker_{0};  ///< the bit of the sleeper in the poller, or 0
  /// A hint, which the clock thread lifts within a tick if it keeps work waiting.
  std::atomic<std::uint32_t> max_awake_{worker_limit::none};
  alignas(64) std::atomic<int> searching_{0};

  std::mutex backlogs_mutex_;
  std::unordered_map<cell*, cell_ptr> backlogs_;

  std::mutex own_guard_;
  std::unordered_map<cell*, std::unique_ptr<own_thread>> own_threads_;

  const std::shared_ptr<guest_list> guests_ = std::make_shared<guest_list>();

  std::atomic<std::uint32_t> spares_{0};
  std::chrono::milliseconds stop_deadline_{5'000};
  /// Threads that did not return from an actor before the stop's deadline. Unless zero, the process
  /// can only be left by `_exit`.
  std::size_t stuck_at_stop_ = 0;
};

}  // namespace coppice::detail
