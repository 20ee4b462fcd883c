// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/io_waiter_private.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

namespace coppice::detail {

struct core;
class io_source;

struct io_task {
  std::shared_ptr<io_waiter> who;
  io_event what;
};

/// The threads that serve a poller. They are called without its lock.
class io_workers {
 public:
  /// A task has been queued, and the queue now has this length.
  virtual void on_task(std::size_t waiting) = 0;
  /// If the calling thread is a worker, it takes the task, to run it when its job returns.
  virtual bool defer(io_task& task) = 0;

 protected:
  ~io_workers() = default;
};

/// An edge-triggered epoll set, and the queue of the tasks that its events have made ready. A task
/// is one call of `io_waiter::on_ready`.
///
/// The poller has no thread. The workers of an actor system poll it and run its tasks. The tasks
/// belong to no worker, so a blocked worker holds none of them up: if no worker is free, a *standby
/// thread* runs them. Without an actor system, the standby thread does everything. Thread-safe.
class io_poller {
 public:
  using time_point = std::chrono::steady_clock::time_point;

  /// The poller of the system's workers, which the first call creates. Null in virtual time.
  static std::shared_ptr<io_poller> of(core& home);

  /// `workers` may be null, and must outlive all sources and posts. Throws `bad_result` without
  /// free descriptors.
  explicit io_poller(io_workers* workers = nullptr);
  ~io_poller() = default;
  io_poller(const io_poller&) = delete;
  io_poller& operator=(const io_poller&) = delete;

  void post(io_task task);
  /// The same, but on a worker the task waits until the current job has returned or stalled.
  void post_after_job(io_task task) {
    if (!workers_ || !workers_->defer(task)) post(std::move(task));
  }
  /// Discards the queued tasks, and all later ones.
  void close();

  // For the workers.
  /// Whether a task is ready, or `request_poll` has been called since the last poll.
  bool needs_worker() const noexcept { return needs_.load(std::memory_order_seq_cst) != 0; }
  /// Queues the tasks of the sockets that are ready, and returns their number.
  std::size_t poll() { return collect_for_worker(0); }
  /// The same, but waits for an event, or for a write to `interrupter`. One thread at a time.
  std::size_t wait() { return collect_for_worker(-1); }
  int interrupter() const noexcept { return interrupter_.number; }
  /// False: no task was ready.
  bool run_next() { return run_first(ready_); }
  /// By a worker.
  time_point polled_at() const noexcept { return polled_at_.load(std::memory_order_relaxed); }

  // For the clock thread, which watches the workers.
  bool has_tasks() const noexcept { return (needs_.load(std::memory_order_seq_cst) & tasks) != 0; }
  std::uint64_t tasks_begun() const noexcept { return begun_.load(std::memory_order_relaxed); }
  bool is_poll_requested() const noexcept { return (needs_.load() & poll_request) != 0; }
  void request_poll() noexcept { needs_.fetch_or(poll_request); }
  /// Has the standby thread poll and run the tasks, until a worker polls again.
  void call_standby() noexcept;

  // For the standby thread.
  /// The thread calls `stand_by` whenever this is readable.
  int standby_bell() const noexcept { return standby_bell_.number; }
  /// Does a bounded amount of work. True: call it also when `epoll_set` is readable.
  bool stand_by();
  int epoll_set() const noexcept { return epoll_.number; }

 private:
  friend class io_source;

  struct descriptor {
    /// Throws `bad_result` if `opened` is negative.
    explicit descriptor(int opened);
    ~descriptor();
    descriptor(const descriptor&) = delete;
    descriptor& operator=(const descriptor&) = delete;

    const int number;
  };
  enum need : std::uint8_t { tasks = 1, poll_request = 2 };

  std::size_t collect_for_worker(int timeout_ms);
  std::size_t collect(int timeout_ms);
  /// With the lock. Returns the length of `ready_`, or 0 if no worker has to be called.
  std::size_t enqueue(std::shared_ptr<io_waiter>& who, io_event what, bool is_costly);
  void announce(std::size_t waiting);
  bool run_first(std::deque<io_task>& queue);
  void ring_standby() noexcept;

  const descriptor epoll_, interrupter_, standby_bell_;
  io_workers* const workers_;
  std::atomic<bool> is_bell_ringing_{false};
  std::atomic<bool> is_neglected_{false};  ///< the standby thread does the workers' part
  /// Busy workers read this between any two jobs.
  alignas(64) std::atomic<std::uint8_t> needs_{0};

  alignas(64) std::mutex mutex_;
  std::deque<io_task> ready_;
  std::deque<io_task> costly_;  ///< only for the standby thread
  std::vector<io_source*> sources_;  ///< by descriptor
  std::uint32_t last_source_ = 0;
  bool is_closed_ = false;
  std::atomic<std::uint64_t> begun_{0};
  std::atomic<time_point> polled_at_{};
};

/// A socket's registration in an `io_poller`. Its owner's calls must not overlap.
///
/// The poller reports only changes. The owner therefore tells the source when a read or write has
/// exhausted the socket, and `wait` then needs a change that came after that call had begun:
///
///     const auto changes = source.changes(io_event::input);
///     if (::recv(...) < size) source.on_exhausted(io_event::input, changes);
class io_source {
 public:
  /// The poller and the descriptor must outlive the source.
  io_source(io_poller& poller, int descriptor);
  ~io_source();
  io_source(const io_source&) = delete;
  io_source& operator=(const io_source&) = delete;

  /// The `errno` of a failed registration, or 0. After a failure, each `wait` ends at once.
  int failure() const noexcept { return failure_; }
  /// Calls `who` once, and never within this call. It replaces an earlier waiter for the event.
  void wait(io_event what, std::shared_ptr<io_waiter> who);
  io_poller& poller() const noexcept { return poller_; }
  std::uint64_t changes(io_event of) const noexcept { return side(of).changes.load(); }
  void on_exhausted(io_event of, std::uint64_t changes) noexcept {
    side(of).exhausted_at = changes;
  }
  /// Whether a short read may have left something unread: the end of the stream, or the bytes
  /// behind urgent data. Only `EAGAIN` then exhausts the input.
  bool has_short_reads() const noexcept { return has_short_reads_.load(); }
  /// While set, the tasks for input take so long that they run on the standby thread, where they
  /// delay neither actors nor other sockets.
  void set_costly(bool is_costly) noexcept { is_costly_.store(is_costly); }

 private:
  friend class io_poller;

  struct direction {
    std::atomic<std::uint64_t> changes{0};
    std::uint64_t exhausted_at = 0;
    std::shared_ptr<io_waiter> waiter;  ///< under the poller's mutex
  };

  direction& side(io_event of) noexcept { return sides_[of == io_event::output ? 1 : 0]; }
  const direction& side(io_event of) const noexcept {
    return sides_[of == io_event::output ? 1 : 0];
  }
  /// With the poller's lock. Returns what `io_poller::enqueue` does.
  std::size_t release_waiter(io_event of);

  io_poller& poller_;
  const int descriptor_;
  std::uint32_t number_ = 0;  ///< tells its events from those of the descriptor's earlier sockets
  int failure_ = 0;
  std::atomic<bool> has_short_reads_{false}, is_costly_{false};
  std::array<direction, 2> sides_;
};

}  // namespace coppice::detail
