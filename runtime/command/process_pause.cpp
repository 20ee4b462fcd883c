// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/process_pause.hpp>

#include <coppice/runtime/base/unique_fd_private.hpp>

#include <poll.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>

namespace coppice::command {

namespace {

/// In the child of a process with threads, so it makes only system calls.
[[noreturn]] void hold_stopped(int target, int parent, int time_ms) {
  sigset_t all;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, nullptr);
  ::setsid();
  ::prctl(PR_SET_NAME, "pause-holder");  // `pkill -9 coppice` must not match it
  // Inherited copies would keep other pauses and the caller's pipes open.
  ::dup2(target, STDIN_FILENO);
  ::dup2(parent, STDOUT_FILENO);
  ::close_range(STDERR_FILENO, ~0U, 0);
  const int failure =
      ::syscall(SYS_pidfd_send_signal, STDIN_FILENO, SIGSTOP, nullptr, 0) == 0 ? 0 : errno;
  pollfd closed{STDOUT_FILENO, POLLIN, 0};
  if (::write(STDOUT_FILENO, &failure, sizeof failure) > 0) ::poll(&closed, 1, time_ms);
  ::syscall(SYS_pidfd_send_signal, STDIN_FILENO, SIGCONT, nullptr, 0);
  ::_exit(0);
}

}  // namespace

result<std::unique_ptr<process_pause>> process_pause::begin(const process_id& target,
                                                            std::chrono::milliseconds time) {
  const auto cannot = [&target](int why) {
    return error{errc::failed, "cannot pause process " + std::to_string(target.number) + ": " +
                                   std::generic_category().message(why)};
  };
  const unique_fd handle{static_cast<int>(::syscall(SYS_pidfd_open, target.number, 0))};
  if (!handle) return cannot(errno);
  if (identify(target.number) != target) return cannot(ESRCH);
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) return cannot(errno);
  const pid_t child = ::fork();
  if (child == 0) hold_stopped(handle.get(), ends[1], static_cast<int>(time.count()));
  int failure = child < 0 ? errno : ECHILD;
  ::close(ends[1]);
  std::unique_ptr<process_pause> pause{new process_pause{child, ends[0]}};
  while (::read(ends[0], &failure, sizeof failure) < 0 && errno == EINTR) continue;
  if (failure != 0) return cannot(failure);
  return pause;
}

process_pause::~process_pause() {
  ::close(socket_);
  while (child_ > 0 && ::waitpid(child_, nullptr, 0) < 0 && errno == EINTR) continue;
}

}  // namespace coppice::command
