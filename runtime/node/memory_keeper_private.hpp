// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <sys/types.h>
#include <unistd.h>

#include <memory>

namespace coppice {

/// Owns a file descriptor and closes it on destruction.
struct descriptor {
  explicit descriptor(int n) noexcept : number(n) {}
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;
  ~descriptor() { close(); }
  void close() noexcept {
    if (number >= 0) ::close(number);
    number = -1;
  }
  int number;
};

/// A process beside this one that shares its memory, has nothing else of it, and sleeps until it is
/// gone.
///
/// The system frees the memory of a process that has been killed before it closes the files, some
/// 70 us for each MiB: peers hear of a node with 10 GiB two thirds of a second late. Memory that
/// somebody else has as well is not freed, so the connections end at once, and it is freed when the
/// keeper wakes and ends. No signal but SIGKILL and SIGSTOP reaches it, and without it all is as it
/// was: also where both are killed at once, as by the OOM killer. A second after an `exec` it ends
/// too; a fork without `exec` delays that, as it has this process's files.
///
/// What it costs: until it has freed the memory that stays in use, and what is mapped of a file
/// keeps that open, with its locks. It has the rights that the process had when it was made, on a
/// stack in memory that the process can write: one that gives up rights does so before.
class memory_keeper {
 public:
  /// The one of this process; it stays as long as somebody has it. Any thread. An error where the
  /// system has no `pidfd_open` or `close_range` (Linux before 5.9, or a sandbox), or no process is
  /// left to be had.
  static result<std::shared_ptr<const memory_keeper>> of_this_process();

  /// For `of_this_process`.
  explicit memory_keeper(pid_t owner);
  memory_keeper(const memory_keeper&) = delete;
  memory_keeper& operator=(const memory_keeper&) = delete;
  ~memory_keeper();

  pid_t number() const noexcept { return number_; }

 private:
  std::unique_ptr<char[]> stack_;
  descriptor files_{-1};  ///< closed when this process ends, or goes on as another program
  const pid_t owner_;
  pid_t number_ = 0;
};

}  // namespace coppice
