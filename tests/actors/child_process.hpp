// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <string>

/// What ends its process, or happens at its end, is a test case of its own that is skipped but for
/// a process that another case starts for it.
namespace child_process {

struct outcome {
  std::string output;  ///< of both streams
  int status = -1;     ///< as `waitpid` has it

  bool is_clean() const { return WIFEXITED(status) && WEXITSTATUS(status) == 0; }
};

/// Runs one skipped test case of this program in a process of its own. One that hangs is ended.
inline outcome run(const char* test_case) {
  constexpr unsigned hang_seconds = 120;
  int ends[2];
  REQUIRE(pipe(ends) == 0);
  const std::string filter = std::string{"--test-case="} + test_case;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): nothing changes the environment
  const char* const emulator = std::getenv("COPPICE_EMULATOR");  // see tests/systems/arm64.sh
  const std::filesystem::path self = std::filesystem::read_symlink("/proc/self/exe");
  const pid_t child = fork();
  if (child == 0) {
    alarm(hang_seconds);
    dup2(ends[1], STDOUT_FILENO);
    dup2(ends[1], STDERR_FILENO);
    close(ends[0]);
    if (emulator)
      execl(emulator, emulator, self.c_str(), "--no-skip", filter.c_str(),
            static_cast<char*>(nullptr));
    execl("/proc/self/exe", "child", "--no-skip", filter.c_str(), static_cast<char*>(nullptr));
    _exit(127);
  }
  REQUIRE(child > 0);
  close(ends[1]);
  outcome r;
  char buffer[512];
  for (ssize_t n; (n = read(ends[0], buffer, sizeof buffer)) > 0;)
    r.output.append(buffer, static_cast<std::size_t>(n));
  close(ends[0]);
  waitpid(child, &r.status, 0);
  return r;
}

}  // namespace child_process
