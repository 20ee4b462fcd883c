// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/crash/throw_sites_private.hpp>

#include <coppice/runtime/crash/death_report_private.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>

#include <pthread.h>

#include <algorithm>
#include <system_error>
#include <utility>

namespace coppice::detail {

throw_sites::throw_sites(writer write) : write_(std::move(write)) {}

throw_sites::~throw_sites() {
  if (thread_.joinable()) thread_.join();
}

void throw_sites::report(const cause_ptr& why, const std::string& text) {
  const throw_stack* const stack = stack_in(why);
  if (!stack || !defer(*stack, text)) write_(text);
}

void throw_sites::flush(std::chrono::milliseconds limit) {
  std::unique_lock lock{mutex_};
  drained_.wait_for(lock, limit, [this] { return pending_.empty(); });
}

bool throw_sites::defer(const throw_stack& stack, const std::string& text) {
  // Several frames identify a site, because all callers of `map::at` share the innermost ones.
  constexpr std::ptrdiff_t site_frames = 8;
  throw_stack site{stack.begin(), stack.begin() + std::min(std::ssize(stack), site_frames)};
  const std::lock_guard lock{mutex_};
  if (reported_.size() == max_sites || reported_.contains(site)) return false;
  if (pending_.empty()) {
    if (thread_.joinable()) thread_.join();
    try {
      thread_ = std::thread{[this] { write_pending(); }};
    } catch (const std::system_error&) {
      return false;
    }
  }
  reported_.insert(std::move(site));
  pending_.push_back({text, stack});
  return true;
}

void throw_sites::write_pending() {
  ::pthread_setname_np(::pthread_self(), "coppice-stacks");
  std::unique_lock lock{mutex_};
  while (!pending_.empty()) {
    const pending_report next = std::move(pending_.front());
    lock.unlock();
    write_(next.text + "; stack: " + stack_in_one_line(resolve_frames(frames_at(next.stack))));
    lock.lock();
    pending_.pop_front();
  }
  drained_.notify_all();
}

}  // namespace coppice::detail
