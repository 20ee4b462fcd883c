// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#include <chrono>
#include <functional>
#include <string>
#include <string_view>

/// What ends a process is tested in a process of its own: a fork of the test, which must have no
/// other threads at that moment.
namespace tools {

/// Makes `stream` a pipe that is full and that nobody reads.
inline bool fill(int stream) {
  int ends[2];
  if (::pipe2(ends, O_NONBLOCK) != 0) return false;
  const std::string much(4'096, '-');
  while (::write(ends[1], much.data(), much.size()) > 0) continue;
  return ::fcntl(ends[1], F_SETFL, 0) == 0 && ::dup2(ends[1], stream) == stream;
}

class process {
 public:
  /// Runs `body` in a child; its result is the exit code. Standard output and error are kept.
  explicit process(const std::function<int()>& body) {
    int ends[2];
    if (::pipe(ends) != 0) return;
    ::fflush(nullptr);
    id_ = ::fork();
    if (id_ == 0) {
      ::dup2(ends[1], STDOUT_FILENO);
      ::dup2(ends[1], STDERR_FILENO);
      ::close(ends[0]);
      ::close(ends[1]);
      const int code = body();
      ::fflush(nullptr);
      ::_exit(code);
    }
    ::close(ends[1]);
    out_ = ends[0];
  }
  ~process() {
    if (id_ > 0 && !waited_) {
      ::kill(id_, SIGKILL);
      ::waitpid(id_, nullptr, 0);
    }
    ::close(out_);
  }
  process(const process&) = delete;
  process& operator=(const process&) = delete;

  void signal(int number) const { ::kill(id_, number); }

  /// Waits until the child has printed `text`. False: it has not, within 100 s or before its end.
  bool printed(const std::string& text) {
    while (output_.find(text) == std::string::npos)
      if (!read_some()) return false;
    return true;
  }
  /// Waits for the end, 100 s at most. -1: it did not end, -2: by a signal.
  int exit_code() {
    while (read_some()) {
    }
    if (!at_end_) return -1;
    int status = 0;
    ::waitpid(id_, &status, 0);
    waited_ = true;
    return WIFEXITED(status) ? WEXITSTATUS(status) : -2;
  }
  /// Warnings of stalls and of CPU starvation are omitted, because a busy machine can cause both.
  const std::string& output() const { return output_; }

 private:
  void append_output(std::string_view text) {
    constexpr std::string_view stall_warning = " stalls: its handler has been running for ";
    constexpr std::string_view starvation_warning = " the node is starved of CPU time: ";
    for (const char c : text) {
      output_ += c;
      if (c != '\n') continue;
      for (const std::string_view warning : {stall_warning, starvation_warning})
        if (output_.find(warning, line_start_) != std::string::npos) output_.erase(line_start_);
      line_start_ = output_.size();
    }
  }
  bool read_some() {
    pollfd readable{out_, POLLIN, 0};
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(
        until_ - std::chrono::steady_clock::now());
    if (left.count() <= 0 || ::poll(&readable, 1, static_cast<int>(left.count())) <= 0)
      return false;
    char some[4096];
    const ssize_t got = ::read(out_, some, sizeof some);
    if (got <= 0) {
      at_end_ = true;
      return false;
    }
    append_output({some, static_cast<std::size_t>(got)});
    return true;
  }

  pid_t id_ = -1;
  int out_ = -1;
  bool waited_ = false, at_end_ = false;
  std::string output_;
  std::size_t line_start_ = 0;  ///< of the incomplete line at the end of `output_`
  std::chrono::steady_clock::time_point until_ =
      std::chrono::steady_clock::now() + std::chrono::seconds{100};
};

}  // namespace tools
