// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/caf/stall_meter_private.hpp>

#include <coppice/actors/detail/processors.hpp>

#include <algorithm>
#include <cstdint>
#include <ctime>
#include <sstream>
#include <string>

namespace coppice::detail {

/// The order matters: the run delay must include each wait that the other two show to have ended.
std::optional<thread_usage> usage_of_thread(int thread) {
  using namespace std::chrono_literals;
  const std::string task = "/proc/self/task/" + std::to_string(thread);
  const auto before = std::chrono::steady_clock::now().time_since_epoch();
  const std::string status = read_kernel_file(task + "/stat");
  const std::size_t name_end = status.rfind(") ");
  // The id that `pthread_getcpuclockid` returns. The CPU time in schedstat can be a second old.
  const auto cpu_clock = static_cast<clockid_t>(~static_cast<unsigned>(thread) << 3 | 6);
  timespec cpu{};
  if (name_end == std::string::npos || ::clock_gettime(cpu_clock, &cpu) != 0) return std::nullopt;
  std::int64_t old_cpu = 0, run_delay = 0, time_slices = 0;
  std::istringstream{read_kernel_file(task + "/schedstat")} >> old_cpu >> run_delay >> time_slices;
  if (time_slices == 0) return std::nullopt;
  return thread_usage{.before = before,
                      .after = std::chrono::steady_clock::now().time_since_epoch(),
                      .is_runnable = status[name_end + 2] == 'R',
                      .cpu = cpu.tv_sec * 1s + cpu.tv_nsec * 1ns,
                      .run_delay = run_delay * 1ns};
}

void stall_meter::on_sample(milliseconds running,
                            const std::optional<thread_usage>& usage) noexcept {
  using std::chrono::floor;
  const milliseconds interval = limit_ / 4;
  milliseconds own = running, waited{};
  if (usage && (first_ || !may_block_ || usage->is_runnable)) {
    waited = floor<milliseconds>(measure(*usage));
    own = std::min(running, interval + floor<milliseconds>(own_time_));
  }
  is_stalled_ = own >= limit_ && (!allows_lock_waits_ || running / 10 >= limit_);
  is_starved_ = !is_stalled_ && running >= limit_ && waited > 2 * own;
  due_ = running + (own < limit_ ? std::min(limit_ - own, interval) : interval);
}

std::chrono::nanoseconds stall_meter::measure(const thread_usage& now) noexcept {
  if (!first_) {
    first_ = last_ = now;
    waiting_since_ = now.after;
    return {};
  }
  const auto ended_waits = now.run_delay - first_->run_delay;
  const bool has_run = now.cpu != last_.cpu;
  // A runnable thread may be in a wait that the run delay does not include yet. If the thread has
  // run since the last sample, that wait has begun after that sample.
  if (!now.is_runnable || has_run) {
    const auto known_until = now.is_runnable ? last_.before : now.before;
    own_time_ =
        std::max({own_time_, now.cpu - first_->cpu, known_until - first_->after - ended_waits});
  }
  if (has_run || !last_.is_runnable) waiting_since_ = now.after;
  last_ = now;
  return ended_waits + std::max(now.before - waiting_since_, std::chrono::nanoseconds{0});
}

}  // namespace coppice::detail
