// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/supervision/detail/process_options.hpp>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

/// The system calls for child processes. Failures throw `std::system_error`.
namespace coppice::detail {

/// Takes over the result of the system call `call`.
unique_fd checked_fd(long descriptor, const char* call);

struct pipe_ends {
  pipe_ends();
  unique_fd read, write;
};

/// A process with its own session and process group, which ends with this object or this process.
class spawned_process {
 public:
  /// Runs `file` with default signal actions. Its only descriptors are `descriptors`, as 0, 1 and
  /// so on.
  spawned_process(const std::string& file, const external_options& how,
                  std::span<const int> descriptors);
  ~spawned_process();

  int pid() const noexcept { return pid_; }
  /// Cannot hit a later process with the same id.
  void kill_group() const noexcept;

 private:
  int pid_ = 0;
  /// When an end is written to or closed, the kernel sends SIGKILL to the group.
  pipe_ends lifeline_;
};

/// A field of /proc/PID/status such as "VmRSS:", in bytes. 0: the process has ended.
std::uint64_t memory_of(int pid, std::string_view field);

}  // namespace coppice::detail
