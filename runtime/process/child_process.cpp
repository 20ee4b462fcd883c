// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/child_process_private.hpp>

#include <coppice/actors/log.hpp>
#include <coppice/runtime/process/process_registry_private.hpp>

#include <fcntl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstring>

namespace coppice::detail {

namespace {

process_exit collect_exit(int pidfd) {
  constexpr auto by_pidfd = static_cast<idtype_t>(3);  // P_PIDFD, which glibc has from 2.36
  siginfo_t info{};
  if (::waitid(by_pidfd, static_cast<id_t>(pidfd), &info, WEXITED | WNOHANG) != 0 ||
      info.si_pid == 0)
    return {false,
            "has ended with an unknown status (does the program ignore SIGCHLD or call `wait`?)"};
  const std::string number = std::to_string(info.si_status);
  if (info.si_code == CLD_EXITED) return {info.si_status == 0, "exited with code " + number};
  const char* const name = ::sigabbrev_np(info.si_status);
  return {false, "was killed by " + (name ? "SIG" + std::string{name} : "signal " + number)};
}

}  // namespace

child_process::child_process(cell& owner, const std::string& file, const external_options& how,
                             const std::vector<int>& extra, callbacks to)
    : owner_(owner),
      self_(owner),
      to_(std::move(to)),
      output_{"stdout", output_lines{how.ready_line}},
      errors_{"stderr", output_lines{how.ready_line}} {
  reactor& io = process_registry::of(owner.home()).io(owner.home());
  {
    const unique_fd input = checked_fd(::open("/dev/null", O_RDONLY | O_CLOEXEC), "/dev/null");
    const unique_fd output = open(output_, io), errors = open(errors_, io);
    std::vector<int> descriptors = extra;
    descriptors.insert(descriptors.begin(), {input.get(), output.get(), errors.get()});
    child_.emplace(file, how, descriptors);
  }
  try {
    pidfd_ = std::make_shared<watched_fd>(
        io, checked_fd(::syscall(SYS_pidfd_open, child_->pid(), 0), "pidfd_open"));
  } catch (...) {
    kill_group();
    ::waitpid(child_->pid(), nullptr, 0);
    throw;
  }
  pidfd_->when_readable([this, self = self_] { self.post([this] { reap(); }); });
}

child_process::~child_process() {
  if (!has_exited_) pidfd_->when_readable([pidfd = pidfd_] { collect_exit(pidfd->get()); });
}

void child_process::terminate_group() const noexcept {
  if (has_exited_) return;
  ::kill(-child_->pid(), SIGTERM);
  ::kill(-child_->pid(), SIGCONT);
}

bool child_process::has_group_members() const noexcept {
  // A node that is process 1 inherits orphans.
  while (::waitpid(-child_->pid(), nullptr, WNOHANG) > 0) continue;
  return ::kill(-child_->pid(), 0) == 0;
}

/// Returns the child's end.
unique_fd child_process::open(stream& s, reactor& io) {
  pipe_ends ends;
  ::fcntl(ends.read.get(), F_SETFL, O_NONBLOCK);
  s.pipe.emplace(io, std::move(ends.read));
  watch(s);
  return std::move(ends.write);
}

void child_process::watch(stream& s) {
  if (!s.pipe) return;
  s.pipe->when_readable([this, &s, self = self_] {
    self.post([this, &s] {
      read(s);
      watch(s);
    });
  });
}

bool child_process::read(stream& s) {
  if (!s.pipe) return false;
  std::array<char, 16'384> bytes;
  const ssize_t size = ::read(s.pipe->get(), bytes.data(), bytes.size());
  if (size == 0) s.pipe.reset();
  if (size > 0) take(s, {bytes.data(), static_cast<std::size_t>(size)});
  return size > 0;
}

void child_process::take(stream& s, std::string_view bytes) {
  const bool was_ready = s.lines.has_awaited();
  const std::array fields{log_field{"stream", s.name}};
  for (const std::string& line : s.lines.add(bytes))
    if (listens(owner_, log_level::info)) log(owner_, log_level::info, line, fields, true);
  if (!was_ready && s.lines.has_awaited()) to_.on_ready();
}

void child_process::reap() {
  constexpr int max_reads = 64;  // other members of the group may go on writing
  process_exit end = collect_exit(pidfd_->get());
  has_exited_ = true;
  for (stream* const s : {&output_, &errors_}) {
    for (int reads = 0; reads < max_reads && read(*s);) ++reads;
    take(*s, "\n");
  }
  if (const std::string tail = errors_.lines.tail(); !tail.empty())
    end.error_output = make_cause("its standard error ended with: " + tail);
  to_.on_exit(end);
}

}  // namespace coppice::detail
