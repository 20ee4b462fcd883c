// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/caf/handler_times_private.hpp>
#include <coppice/actors/caf/scheduler_private.hpp>
#include <coppice/actors/detail/busy_wait_private.hpp>

#include <utility>

namespace coppice::detail {

/// A thread dedicated to one cell, so that its handlers may block.
class scheduler::own_thread final : public execution_unit {
 public:
  explicit own_thread(scheduler& owner);
  ~own_thread() override;

  result<void> begin();
  /// Call before the first `wake`.
  void adopt(cell_ptr x) noexcept { cell_ = std::move(x); }

  void exec_later(caf::resumable* job) override { owner_.inject(job); }
  void on_backlog(cell& receiver) override { owner_.on_backlog(receiver); }
  void wake() noexcept;
  void quit() noexcept;
  std::thread& thread() { return thread_; }

  slice_mark mark;
  handler_watch watched;
  std::atomic<bool> ended{false};

 private:
  void run();
  void wait_for_next() noexcept;

  scheduler& owner_;
  handler_times times_;
  busy_wait how_;
  cell_ptr cell_;  ///< keeps its address, the key to this thread, from being reused
  parker park_;
  std::atomic<bool> wanted_{false};
  std::atomic<bool> quitting_{false};
  std::thread thread_;
};

}  // namespace coppice::detail
