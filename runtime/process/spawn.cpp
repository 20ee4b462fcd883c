// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/process/spawn_private.hpp>

#include <fcntl.h>
#include <pthread.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <fstream>
#include <mutex>
#include <set>
#include <system_error>
#include <vector>

namespace coppice::detail {

namespace {

/// Those of systemd are meant for the node alone.
bool is_inherited(std::string_view entry, const std::vector<std::string>& replacements) {
  constexpr std::array<std::string_view, 6> own{
      "NOTIFY_SOCKET=", "WATCHDOG_USEC=", "WATCHDOG_PID=",
      "LISTEN_FDS=",    "LISTEN_PID=",    "LISTEN_FDNAMES="};
  const auto has_its_name = [name = entry.substr(0, entry.find('=') + 1)](std::string_view other) {
    return other.starts_with(name);
  };
  return std::none_of(own.begin(), own.end(), has_its_name) &&
         std::none_of(replacements.begin(), replacements.end(), has_its_name);
}

/// A child that the program forks must close these, or the groups would outlive this process.
struct open_lifelines {
  static open_lifelines& get() {
    static open_lifelines& one = *new open_lifelines;
    return one;
  }
  open_lifelines() {
    ::pthread_atfork([] { get().mutex.lock(); }, [] { get().mutex.unlock(); }, &close_all);
  }
  static void close_all() {
    for (const int end : std::exchange(get().ends, {})) ::close(end);
    get().mutex.unlock();
  }

  std::mutex mutex;
  std::set<int> ends;
};

/// Everything that the child needs, because it must not allocate.
struct exec_plan {
  const char *file, *directory;
  std::array<int, 2> lifeline;
  std::vector<int> descriptors;
  std::vector<char*> arguments{}, environment{};
  volatile int failure = 0;  ///< the child's `errno`
};

/// Runs in the child, on the parent's memory. Returns only if a step fails.
void execute(exec_plan& plan) noexcept {
  const pid_t group = ::setsid();
  if (group < 0) return;
  for (const int end : plan.lifeline)
    if (::fcntl(end, F_SETOWN, -group) != 0 || ::fcntl(end, F_SETSIG, SIGKILL) != 0 ||
        ::fcntl(end, F_SETFL, O_ASYNC | O_NONBLOCK) != 0)
      return;
  const int count = static_cast<int>(plan.descriptors.size());
  for (int& each : plan.descriptors)
    if (each < count) each = ::fcntl(each, F_DUPFD, count);
  for (int number = 0; const int each : plan.descriptors)
    if (::dup2(each, number++) < 0) return;
  ::closefrom(count);
  if (*plan.directory != '\0' && ::chdir(plan.directory) != 0) return;
  const struct sigaction by_default {};
  for (int number = 1; number < NSIG; ++number) ::sigaction(number, &by_default, nullptr);
  ::pthread_sigmask(SIG_SETMASK, &by_default.sa_mask, nullptr);
  ::execvpe(plan.file, plan.arguments.data(), plan.environment.data());
}

/// `posix_spawn` does the same, but cannot arm the lifeline before the program runs.
[[gnu::noinline]] pid_t fork_and_execute(exec_plan& plan) noexcept {
  // NOLINTBEGIN(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
  const pid_t child = ::vfork();
  if (child == 0) execute(plan);
  if (child <= 0) plan.failure = errno;
  if (child == 0) ::_exit(127);
  // NOLINTEND(clang-analyzer-security.insecureAPI.vfork,clang-analyzer-unix.Vfork)
  return child;
}

}  // namespace

unique_fd checked_fd(long descriptor, const char* call) {
  if (descriptor < 0) throw std::system_error{errno, std::generic_category(), call};
  return unique_fd{static_cast<int>(descriptor)};
}

pipe_ends::pipe_ends() {
  std::array<int, 2> ends{};
  read = checked_fd(::pipe2(ends.data(), O_CLOEXEC) == 0 ? ends[0] : -1, "pipe");
  write.reset(ends[1]);
}

spawned_process::spawned_process(const std::string& file, const external_options& how,
                                 std::span<const int> descriptors) {
  exec_plan plan{file.c_str(),
                 how.directory.c_str(),
                 {lifeline_.read.get(), lifeline_.write.get()},
                 {descriptors.begin(), descriptors.end()}};
  for (const std::string& word : how.command)
    plan.arguments.push_back(const_cast<char*>(word.c_str()));
  for (const std::string& entry : how.environment)
    plan.environment.push_back(const_cast<char*>(entry.c_str()));
  for (char** entry = environ; entry && *entry; ++entry)
    if (is_inherited(*entry, how.environment)) plan.environment.push_back(*entry);
  plan.arguments.push_back(nullptr);
  plan.environment.push_back(nullptr);

  sigset_t all, before;
  sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // no handler may run in the child
  pid_ = fork_and_execute(plan);
  if (pid_ > 0 && plan.failure != 0) ::waitpid(pid_, nullptr, 0);
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
  if (plan.failure != 0)
    throw std::system_error{
        plan.failure, std::generic_category(),
        "cannot run '" + file +
            (how.directory.empty() ? "'" : "' in the directory '" + how.directory + "'")};
  const std::lock_guard lock{open_lifelines::get().mutex};
  open_lifelines::get().ends.insert(lifeline_.write.get());
}

spawned_process::~spawned_process() {
  kill_group();
  const std::lock_guard lock{open_lifelines::get().mutex};
  open_lifelines::get().ends.erase(lifeline_.write.get());
}

void spawned_process::kill_group() const noexcept {
  [[maybe_unused]] const auto written = ::write(lifeline_.write.get(), "k", 1);
}

std::uint64_t memory_of(int pid, std::string_view field) {
  if (pid == 0) return 0;
  std::ifstream status{"/proc/" + std::to_string(pid) + "/status"};
  for (std::string line; std::getline(status, line);)
    if (line.starts_with(field))
      return std::strtoull(line.c_str() + field.size(), nullptr, 10) << 10;
  return 0;
}

}  // namespace coppice::detail
