// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/log/log_writer_private.hpp>

#include <poll.h>
#include <pthread.h>
#include <unistd.h>

#include <atomic>
#include <condition_variable>
#include <csignal>
#include <deque>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace coppice::detail {

using namespace std::chrono_literals;

namespace {

constexpr auto between_attempts = 1s;
/// A disk that repeatedly fills up is reported only once in this interval.
constexpr auto between_complaints = 60s;

/// Never blocks, so an unread standard error cannot stall the log.
void complain(const std::string& text) noexcept {
  pollfd room{STDERR_FILENO, POLLOUT, 0};
  if (::poll(&room, 1, 0) == 1 && room.revents == POLLOUT) [[maybe_unused]]
    const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

}  // namespace

struct log_writer::state {
  struct record {
    std::string line;
    log_level level;
  };

  state(std::string named, std::string path, log_file_bounds bounds, sink_function to)
      : name(std::move(named)),
        sink(std::move(to)),
        to_file(!sink && !path.empty()),
        file(to_file ? std::move(path) : std::string{}, bounds) {}

  /// Writes queued records until shutdown.
  void run() {
    ::pthread_setname_np(::pthread_self(), "coppice-log");
    std::unique_lock lock{mutex};
    for (;;) {
      changed.wait(lock, [this] { return ending || reopening || !waiting.empty(); });
      const bool last = ending;
      const bool succeeded = step(lock);
      if (given_up) break;
      if (!succeeded) {
        if (last) break;
        changed.wait_for(lock, between_attempts,
                         [this] { return ending || reopening || flush_requested; });
      } else if (ending && waiting.empty()) {
        break;
      }
    }
    ended = true;
    progressed.notify_all();
  }

  /// Writes one record, if there is one. Returns false if the write failed.
  bool step(std::unique_lock<std::mutex>& lock) {
    const bool again = std::exchange(reopening, false);
    flush_requested = false;
    // References to the front of the deque stay valid while other threads append.
    const record* const first = waiting.empty() ? nullptr : &waiting.front();
    if (!synchronous) lock.unlock();
    const auto now = std::chrono::steady_clock::now();
    if (again) file.look(now);
    const bool succeeded = !first || write(*first, now);
    report_trouble(now);
    if (!synchronous) lock.lock();
    ++attempts;
    failing = !succeeded;
    if (first && succeeded) {
      bytes -= first->line.size();
      waiting.pop_front();
      ++written;
    }
    if (failing || waiting.empty()) progressed.notify_all();
    return succeeded;
  }

  bool write(const record& r, log_file::time_point now) {
    if (!sink) return file.write(r.line, now);
    try {
      sink(r.level, std::string_view{r.line}.substr(0, r.line.size() - 1));
    } catch (...) {
      ++sink_failures;  // not retried, because the record itself may be the cause
    }
    return true;
  }

  void report_trouble(log_file::time_point now) {
    write_errors.store(file.failures() + sink_failures, std::memory_order_relaxed);
    const std::string& trouble = file.trouble();
    if (trouble.empty()) {
      complained = false;
    } else if (!std::exchange(complained, true) && now >= complain_again) {
      complain_again = now + between_complaints;
      if (to_file)
        complain(name + ": " + trouble +
                 "; retrying every second. Records that do not fit in the buffer are dropped and "
                 "counted\n");
    }
  }

  const std::string name;
  const sink_function sink;
  const bool to_file;

  std::mutex mutex;
  std::condition_variable changed;  ///< wakes the writer thread
  std::condition_variable progressed;  ///< wakes callers that wait for the writer thread
  std::deque<record> waiting;
  std::size_t bytes = 0;  ///< total size of `waiting`
  std::uint64_t unreported_drops = 0;
  std::uint64_t attempts = 0, written = 0;
  std::optional<std::uint64_t> written_at_timeout;  ///< `written` when the last flush timed out
  bool reopening = false, flush_requested = false, failing = false, ending = false, ended = false;
  bool given_up = false;  ///< the destructor stopped waiting
  bool synchronous = false;
  std::thread thread;

  // Used only by the thread that writes:
  log_file file;
  std::uint64_t sink_failures = 0;
  bool complained = false;
  log_file::time_point complain_again{};

  std::atomic<std::uint64_t> dropped{0}, write_errors{0};
};

log_writer::log_writer(std::string name, std::string path, log_file_bounds bounds,
                       sink_function sink)
    : state_(std::make_shared<state>(std::move(name), std::move(path), bounds, std::move(sink))) {
  // Block all signals in the writer thread: they are for the program's threads, and a SIGPIPE must
  // not terminate the process.
  sigset_t all, before;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  try {
    state_->thread = std::thread{[s = state_] { s->run(); }};
  } catch (const std::system_error&) {
    state_->synchronous = true;
  }
  pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

log_writer::~log_writer() {
  state& s = *state_;
  std::unique_lock lock{s.mutex};
  s.ending = true;
  s.changed.notify_one();
  if (s.synchronous) {
    while (!s.waiting.empty() && s.step(lock)) continue;
  } else {
    const bool stalled = s.written_at_timeout == s.written;
    s.progressed.wait_for(lock, stalled ? 0ms : timeout, [&s] { return s.ended; });
  }
  const std::size_t lost = s.waiting.size();
  const bool ended = s.ended;
  s.given_up = !ended;
  lock.unlock();
  if (s.to_file && lost > 0)
    complain(s.name + ": the last " + std::to_string(lost) + " records of the log are lost\n");
  if (s.synchronous) return;
  if (ended) s.thread.join();
  else s.thread.detach();
}

std::optional<std::uint64_t> log_writer::admit(bool uses_reserve) noexcept {
  state& s = *state_;
  std::lock_guard lock{s.mutex};
  if (uses_reserve && s.bytes < 4 * most_waiting) return 0;
  if (s.bytes < (s.unreported_drops > 0 ? most_waiting / 2 : most_waiting))
    return std::exchange(s.unreported_drops, 0);
  ++s.unreported_drops;
  s.dropped.fetch_add(1, std::memory_order_relaxed);
  return std::nullopt;
}

void log_writer::add(std::string record, log_level level) {
  state& s = *state_;
  std::unique_lock lock{s.mutex};
  s.waiting.push_back({std::move(record), level});
  s.bytes += s.waiting.back().line.size();
  if (!s.synchronous) s.changed.notify_one();
  else
    while (!s.waiting.empty() && s.step(lock)) continue;
}

std::uint64_t log_writer::take_dropped() noexcept {
  std::lock_guard lock{state_->mutex};
  return std::exchange(state_->unreported_drops, 0);
}

void log_writer::reopen() noexcept {
  state& s = *state_;
  std::unique_lock lock{s.mutex};
  s.reopening = true;
  if (s.synchronous) s.step(lock);
  else s.changed.notify_one();
}

void log_writer::flush() noexcept {
  state& s = *state_;
  std::unique_lock lock{s.mutex};
  if (s.synchronous || s.waiting.empty() || s.written_at_timeout == s.written) return;
  s.flush_requested = true;
  s.changed.notify_one();
  const std::uint64_t before = s.attempts;
  const bool settled = s.progressed.wait_for(lock, timeout, [&s, before] {
    return s.waiting.empty() || (s.failing && s.attempts != before);
  });
  if (!settled) s.written_at_timeout = s.written;
}

std::uint64_t log_writer::dropped() const noexcept {
  return state_->dropped.load(std::memory_order_relaxed);
}
std::uint64_t log_writer::write_errors() const noexcept {
  return state_->write_errors.load(std::memory_order_relaxed);
}

}  // namespace coppice::detail
