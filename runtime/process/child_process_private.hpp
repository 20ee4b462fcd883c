// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/process/output_lines_private.hpp>
#include <coppice/runtime/process/reactor_private.hpp>
#include <coppice/runtime/process/spawn_private.hpp>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

struct process_exit {
  bool is_success = false;
  std::string how{};  ///< as in "was killed by SIGSEGV"
  cause_ptr error_output{};  ///< its last lines, if any
};

/// A process with its group, whose output goes to the log of the actor that owns it. It must live
/// until that incarnation ends, and calls back on it. Its destruction kills the group.
class child_process {
 public:
  struct callbacks {
    std::function<void()> on_ready;  ///< the `ready_line` has appeared, if there is one
    std::function<void(const process_exit&)> on_exit;
  };

  /// `extra` become the descriptors from 3 on. Throws `std::system_error`.
  child_process(cell& owner, const std::string& file, const external_options& how,
                const std::vector<int>& extra, callbacks to);
  ~child_process();

  /// 0: it has exited.
  int pid() const noexcept { return has_exited_ ? 0 : child_->pid(); }
  void terminate_group() const noexcept;
  void kill_group() const noexcept { child_->kill_group(); }
  /// After the exit: whether other members of the group are left.
  bool has_group_members() const noexcept;

 private:
  struct stream {
    const char* name;
    output_lines lines;
    std::optional<watched_fd> pipe{};
  };

  unique_fd open(stream& s, reactor& io);
  void watch(stream& s);
  /// False: there was nothing.
  bool read(stream& s);
  void take(stream& s, std::string_view bytes);
  void reap();

  cell& owner_;
  const incarnation_ref self_;
  const callbacks to_;
  stream output_, errors_;
  std::optional<spawned_process> child_;
  std::shared_ptr<watched_fd> pidfd_;
  bool has_exited_ = false;
};

}  // namespace coppice::detail
