// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/shell_command.hpp>

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/command/launcher.hpp>
#include <coppice/runtime/command/status.hpp>

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <system_error>

namespace coppice::command {

namespace {

/// Returns 0 or an error number.
int spawn_shell(std::string command, int output, pid_t& child) {
  posix_spawn_file_actions_t files;
  ::posix_spawn_file_actions_init(&files);
  ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
  ::posix_spawn_file_actions_adddup2(&files, output, STDOUT_FILENO);
  ::posix_spawn_file_actions_adddup2(&files, output, STDERR_FILENO);
  ::posix_spawn_file_actions_addclosefrom_np(&files, STDERR_FILENO + 1);
  posix_spawnattr_t attributes;
  ::posix_spawnattr_init(&attributes);
  ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP);
  std::string shell = "/bin/sh", flag = "-c";
  const std::array<char*, 4> arguments{shell.data(), flag.data(), command.data(), nullptr};
  const int failure =
      ::posix_spawn(&child, shell.c_str(), &files, &attributes, arguments.data(), environ);
  ::posix_spawnattr_destroy(&attributes);
  ::posix_spawn_file_actions_destroy(&files);
  return failure;
}

/// Leaves the child unreaped, so that its group's number cannot be reused yet.
bool has_exited(pid_t child) {
  siginfo_t info{};
  return ::waitid(P_PID, static_cast<id_t>(child), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
         info.si_pid != 0;
}

/// Waits briefly for output. Returns false if there was none.
bool forward_output(pollfd& from, const shell_run& run, int wait_ms) {
  if (::poll(&from, 1, wait_ms) <= 0) return false;
  std::array<char, 65'536> bytes{};
  const ssize_t got = ::read(from.fd, bytes.data(), bytes.size());
  if (got > 0) run.on_output({bytes.data(), static_cast<std::size_t>(got)});
  else from.fd = -1;
  return got > 0;
}

}  // namespace

std::string run_in_shell(const shell_run& run) {
  std::array<int, 2> ends{};
  if (::pipe2(ends.data(), O_CLOEXEC) != 0) return std::generic_category().message(errno);
  const unique_fd output{ends[0]};
  pid_t child = 0;
  if (const int failure = spawn_shell(run.command, unique_fd{ends[1]}.get(), child))
    return "cannot run /bin/sh: " + std::generic_category().message(failure);

  const auto until = std::chrono::steady_clock::now() + run.timeout;
  pollfd readable{output.get(), POLLIN, 0};
  std::string why;
  while (why.empty() && !has_exited(child)) {
    forward_output(readable, run, 5);
    if (run.is_cancelled()) why = "cancelled";
    if (std::chrono::steady_clock::now() > until)
      why = "no result within " + duration_text(run.timeout);
  }
  ::kill(-child, SIGKILL);
  forward_output(readable, run, 0);  // what is left fits into one read
  int status = 0;
  while (::waitpid(child, &status, 0) < 0)
    if (errno != EINTR) return "its exit code is unknown, because SIGCHLD is ignored";
  if (!why.empty() || status == 0) return why;
  return WIFSIGNALED(status) ? to_string(process_end{.signal = WTERMSIG(status)})
                             : "exit code " + std::to_string(WEXITSTATUS(status));
}

}  // namespace coppice::command
