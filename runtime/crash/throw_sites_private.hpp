// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/throw_stack_private.hpp>
#include <coppice/actors/result.hpp>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <deque>
#include <functional>
#include <mutex>
#include <set>
#include <string>
#include <thread>

namespace coppice::detail {

/// Adds the stack to the first report of each throw site. Reading a program's symbols can take
/// seconds, and must delay neither the actor's restart nor its caller. A temporary thread therefore
/// completes those reports. Thread-safe.
class throw_sites {
 public:
  using writer = std::function<void(const std::string& text)>;

  /// Further sites get no stack, which bounds both the memory and the work of resolving symbols.
  static constexpr std::size_t max_sites = 1'000;

  /// `write` may be called on several threads at once, until the destructor has returned.
  explicit throw_sites(writer write);
  ~throw_sites();
  throw_sites(const throw_sites&) = delete;
  throw_sites& operator=(const throw_sites&) = delete;

  /// Writes `text` at once, unless `why` describes an exception from a new site. That report is
  /// written later, and ends with "; stack: ...".
  void report(const cause_ptr& why, const std::string& text);
  /// Waits until all reports are written, or for `limit`.
  void flush(std::chrono::milliseconds limit);

 private:
  struct pending_report {
    std::string text;
    throw_stack stack;
  };

  /// False: the site is known, there are too many, or no thread can be started.
  bool defer(const throw_stack& stack, const std::string& text);
  void write_pending();

  const writer write_;
  std::mutex mutex_;
  std::condition_variable drained_;
  std::set<throw_stack> reported_;
  std::deque<pending_report> pending_;  ///< the thread runs while there are any
  std::thread thread_;
};

}  // namespace coppice::detail
