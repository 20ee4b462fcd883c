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

struct spawned_process {
  int pid = 0;  ///< also of its process group and its session
  /// When either end is closed, the kernel sends SIGKILL to the group. That includes this process's
  /// death, and cannot hit a later process with the same id.
  pipe_ends lifeline;
};

/// Runs `file` with default signal actions. Its only descriptors are `descriptors`, as 0, 1 and so
/// on.
spawned_process spawn_process(const std::string& file, const external_options& how,
                              std::span<const int> descriptors);

/// A field of /proc/PID/status such as "VmRSS:", in bytes. 0: the process has ended.
std::uint64_t memory_of(int pid, std::string_view field);

}  // namespace coppice::detail
