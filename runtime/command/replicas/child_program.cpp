// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/replicas/child_program_private.hpp>

#include <coppice/runtime/base/staged_file_private.hpp>

#include <csignal>

#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

namespace coppice::command {

namespace {

std::vector<char*> pointers_to(std::vector<std::string>& words) {
  std::vector<char*> pointers(words.size() + 1);
  for (std::size_t i = 0; i < words.size(); ++i) pointers[i] = words[i].data();
  return pointers;
}

}  // namespace

child_program::child_program(std::vector<std::string> words, std::vector<std::string> environment,
                             int kept) {
  const std::vector<char*> arguments = pointers_to(words), variables = pointers_to(environment);
  const pid_t parent = ::getpid(), number = ::fork();
  if (number < 0) throw bad_result{file_error(words.front(), "start the program")};
  if (number > 0) {
    id_ = identify(number).value_or(process_id{number});
    return;
  }
  ::setpgid(0, 0);  // the parent decides what Ctrl-C means
  ::prctl(PR_SET_PDEATHSIG, SIGKILL);
  sigset_t none;
  sigemptyset(&none);
  ::pthread_sigmask(SIG_SETMASK, &none, nullptr);
  ::dup2(STDERR_FILENO, STDOUT_FILENO);
  if (kept >= 0) ::fcntl(kept, F_SETFD, 0);
  if (::getppid() == parent) ::execve(arguments.front(), arguments.data(), variables.data());
  ::_exit(127);
}

child_program::~child_program() {
  if (end_) return;
  ::kill(id_.number, SIGKILL);
  has_ended(id_, launch_options{}.kill_deadline);
  end();
}

std::optional<process_end> child_program::end() {
  if (int status = 0; !end_ && ::waitpid(id_.number, &status, WNOHANG) != 0)
    end_ = WIFSIGNALED(status) ? process_end{.signal = WTERMSIG(status)}
                               : process_end{.code = WEXITSTATUS(status)};
  return end_;
}

void child_program::stop(std::chrono::milliseconds patience) {
  if (!end_ && ::kill(id_.number, SIGTERM) == 0) has_ended(id_, patience);
}

std::vector<std::string> own_environment() {
  std::vector<std::string> all;
  for (char** each = environ; *each; ++each) all.emplace_back(*each);
  return all;
}

}  // namespace coppice::command
