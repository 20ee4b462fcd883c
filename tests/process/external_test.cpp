// SPDX-License-Identifier: BSD-3-Clause
#include "stage.hpp"

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/process/external.hpp>

#include <fcntl.h>

#include <csignal>
#include <fstream>

using namespace staged;

namespace {

struct supervised : stage {
  supervised(const child_options& child, const external_options& options, bool is_real = true)
      : stage(is_real) {
    plant([=, this](children& top) { address = top.external(child, options); });
  }
  child_info info() { return children_of(tree->root()).at(0); }
  std::string start_error() { return tree->ended().value().text(); }
  /// Waits until the process whose id was printed after "child=" is gone or a zombie.
  void wait_for_descendant() {
    const int pid = std::stoi(logged().substr(logged().find("child=") + 6));
    wait_for([pid] {
      std::string line;
      std::getline(std::ifstream{"/proc/" + std::to_string(pid) + "/stat"}, line);
      return line.empty() || has(line, ") Z ");
    });
  }

  ref<> address;
};

external_options script(const std::string& text) {
  return {.command = {"bash", "-c", text}, .ready_line = "listening"};
}

}  // namespace

TEST_CASE("a program gets its arguments as they are, and exit code 0 is a normal end") {
  supervised s{{.id = "p", .restart = restart::transient},
               {.command = {"printf", "[%s]", "a b", "", "$HOME; *"}}};
  s.wait_for([&] { return s.info().state == child_state::stopped; });
  CHECK(has(s.logged(), "info /top/p#1 [a b][][$HOME; *] stream=stdout"));
  CHECK(s.info().restarts == 0);
}

TEST_CASE("a program inherits no descriptor and no ignored signal") {
  const unique_fd inheritable{::fcntl(STDERR_FILENO, F_DUPFD, 50)};
  const auto before = std::signal(SIGUSR2, SIG_IGN);
  external_options options =
      script("test -e /proc/$$/fd/50 || echo $PWD $HOME $(trap -p USR2) listening; sleep 600");
  options.directory = "/";
  options.environment = {"HOME=elsewhere"};
  supervised s{{.id = "p", .shutdown = 10ms}, options};
  std::signal(SIGUSR2, before);
  CHECK(has(s.logged(), "/ elsewhere listening"));
  CHECK(s.info().pid != 0);
}

TEST_CASE("a crashed program backs off with its last errors, and takes its group along") {
  supervised s{{.id = "p", .backoff = {1h, 1h, 5}},
               script("sleep 600 & echo child=$! listening; echo no disk >&2; exit 3")};
  s.wait_for([&] { return s.info().state == child_state::restarting; });
  CHECK(has(s.info().last_reason, "the program 'bash' exited with code 3"));
  CHECK(has(s.info().last_reason, "its standard error ended with: no disk"));
  CHECK(s.info().pid == 0);
  s.wait_for_descendant();
}

TEST_CASE("a stop gives the whole group time after SIGTERM") {
  supervised s{{.id = "p"},
               script("(trap 'sleep 0.1; echo saved; exit' TERM; echo listening; while :; do sleep "
                      "0.01; done) & wait")};
  s.stop();
  s.wait_for_log("saved");
}

TEST_CASE("a group that ignores SIGTERM is killed") {
  supervised s{{.id = "p", .shutdown = 50ms},
               script("trap '' TERM; sleep 600 & echo child=$! listening; wait")};
  const auto pid = static_cast<pid_t>(s.info().pid);
  s.stop();
  CHECK(::kill(pid, 0) == -1);
  s.wait_for_descendant();
}

TEST_CASE("a program that does not become ready fails its start with the reason") {
#if defined(UNDER_THREAD_SANITIZER)  // its `vfork` is `fork`, so the child cannot report `errno`
  supervised missing{{.id = "p"}, {.command = {"no-such-program"}, .ready_line = "x"}};
  CHECK(has(missing.start_error(), "exited with code 127"));
#else
  // A search of PATH would report "Permission denied" if this user cannot enter one of its entries.
  supervised missing{{.id = "p"}, {.command = {"/no-such-program"}}};
  CHECK(has(missing.start_error(), "cannot run '/no-such-program': No such file"));
#endif
  CHECK(has(supervised({.id = "p"}, script("true")).start_error(),
            "exited with code 0 before it printed"));
  CHECK(has(supervised({.id = "p"}, {}).start_error(), "`command` names no program"));
  supervised silent{{.id = "p", .start_deadline = 50ms}, script("sleep 600")};
  CHECK(has(silent.logged(), "has not printed its `ready_line`"));
}

TEST_CASE("in virtual time no program runs, and a test can crash it") {
  supervised s{
      {.id = "p", .backoff = {}}, {.command = {"no-such-program"}, .ready_line = "x"}, false};
  REQUIRE(testing::crash_process(s.address));
  s.wait_for([&] { return s.info().incarnation == 2 && s.info().state == child_state::running; });
  CHECK(has(s.info().last_reason, "a test has crashed the process"));
}
