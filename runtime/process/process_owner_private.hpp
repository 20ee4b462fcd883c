// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/supervision/spec.hpp>

#include <optional>

namespace coppice::detail {

/// The life cycle of an actor whose incarnation is a process. It has started when the process is
/// ready, and it ends only after the process, so that a successor finds its ports and locks free.
class process_owner : public actor<> {
 public:
  task<> started();
  task<> stopping(const exit_reason& why);
  void killed();

 protected:
  explicit process_owner(const coppice::shutdown& limit) : shutdown_(limit) {}
  virtual ~process_owner();

  /// Returns the process's id.
  virtual int launch() = 0;
  virtual void request_exit(const exit_reason& why) = 0;
  virtual void kill_process(const exit_reason& why) = 0;
  /// After the exit: whether a graceful stop has to wait for other processes.
  virtual bool has_descendants() { return false; }

  void on_ready();
  /// `handling` and `is_in_delivery`: for `record_crash`.
  void on_end(const exit_reason& why, const event_type* handling = nullptr,
              bool is_in_delivery = false);
  bool is_ready() const noexcept { return is_ready_; }
  /// A crash that has happened to this incarnation.
  exit_reason crash_reason(std::string what, cause_ptr because) const;

 private:
  class change;
  void force_exit(const exit_reason& why);
  void notify();

  const coppice::shutdown shutdown_;
  waiting* waiter_ = nullptr;
  bool is_ready_ = false, is_killed_ = false;
  std::optional<exit_reason> end_;
  tick stop_by_ = 0;
};

}  // namespace coppice::detail
