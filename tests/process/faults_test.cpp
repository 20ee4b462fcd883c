// SPDX-License-Identifier: BSD-3-Clause
// Everything that can go wrong in the process of a replica.
#include "stage.hpp"

#include <coppice/runtime/process/replica_status_private.hpp>

#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <filesystem>

using namespace staged;
using doctest::Contains;

namespace {

struct process_id {
  int pid = 0;
};
struct commit_fault {
  std::string kind{};
  using reply = process_id;
};

[[gnu::noinline]] int descend(int depth) {
  const volatile int below = depth < 0 ? 0 : descend(depth + 1);
  return below;
}

[[gnu::noinline]] void use_memory(std::size_t bytes, bool frees) {
  void* const block =
      ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  std::memset(block, 1, bytes);
  if (frees) ::munmap(block, bytes);
}

[[gnu::noinline]] void misbehave(const std::string& kind) {
  if (kind == "segv")
    *static_cast<volatile char*>(
        ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) = 1;
  if (kind == "abort") std::fputs("last words\n", stderr), std::abort();
  if (kind == "overflow") descend(0);
  if (kind == "exit") std::exit(0);  // NOLINT(concurrency-mt-unsafe)
  if (kind == "thread") std::thread{misbehave, "segv"}.join();
  if (kind == "garbage") ::dprintf(detail::replica_socket, "garbage");
  if (kind == "close") ::close(detail::replica_socket);
  if (kind == "fork" && ::fork() > 0) ::wait(nullptr);
  if (kind == "freeze") std::raise(SIGSTOP);
  if (kind == "deaf") std::signal(SIGABRT, SIG_IGN);
  if (kind == "peak") use_memory(std::size_t{400} << 20, true);
  for (const volatile bool leaks = kind == "leak"; leaks; ::usleep(2'000))
    use_memory(1 << 20, false);
  for (const volatile bool loops = kind == "loop" || kind == "deaf"; loops;) continue;
}

class risky : public actor<commit_fault> {
 public:
  risky() {
    const rlimit no_core{0, 0};
    ::setrlimit(RLIMIT_CORE, &no_core);
  }
  process_id on(const commit_fault& f) {
    if (f.kind == "timer") send_after(1ms, commit_fault{"loop"});
    misbehave(f.kind);
    return {::getpid()};
  }
};

struct laboratory : stage {
  explicit laboratory(isolation_options limits = {}) : stage(true) {
    plant([=, this](children& top) { pool = top.isolated<risky>({.id = "pool"}, limits); });
  }
  /// Checks that the request behind the fault is served.
  doctest::String error_of(const std::string& kind) {
    CAPTURE(kind);
    auto poison = begin(pool, commit_fault{kind}), next = begin(pool, commit_fault{});
    const auto failed = take(std::move(poison));
    CHECK(failure(failed) == Contains{"crashed: the actor ended"});
    CHECK(take(std::move(next)));
    return failure(failed);
  }

  ref<commit_fault> pool;
};

std::ptrdiff_t open_descriptors() {
  return std::distance(std::filesystem::directory_iterator{"/proc/self/fd"}, {});
}

}  // namespace

TEST_CASE("a fatal signal or `exit` fails one request, with the reason and the stack trace") {
  laboratory l;
  CHECK(l.error_of("segv") == Contains{"misbehave"});
  CHECK(l.error_of("thread") == Contains{"misbehave"});
  CHECK(l.error_of("overflow") == Contains{"descend"});
  const doctest::String aborted = l.error_of("abort"), exited = l.error_of("exit");
  for (const char* part : {"killed by SIGABRT", "misbehave", "ended with: last words"})
    CHECK(aborted == Contains{part});
  for (const char* part : {"exited with code 0", "misbehave"}) CHECK(exited == Contains{part});
  CHECK(has(l.logged(), "crash: crashed: its process exited with code 0"));
}

TEST_CASE("a process that damages its connection is replaced") {
  laboratory l;
  CHECK(l.error_of("garbage") == Contains{"damaged data"});
  CHECK(l.error_of("close") == Contains{"its process"});
}

TEST_CASE("a forked child that returns from the handler does not reply for its parent") {
  laboratory l;
  CHECK(l.ask(l.pool, commit_fault{"fork"})->pid == l.children_of(l.pool)[0].pid);
  l.wait_for_log("end it with `_exit`");
}

TEST_CASE("a handler beyond its limit is ended, whatever it does") {
  laboratory l{{.handler_limit = 1s}};
  CHECK(l.error_of("loop") == Contains{"misbehave"});
  for (const char* kind : {"deaf", "freeze"})
    CHECK(l.error_of(kind) == Contains{"`handler_limit` of 1000 ms"});
  REQUIRE(l.ask(l.pool, commit_fault{"timer"}));
  l.wait_for_log("1000 ms (at /top/pool/1#4), because it was in");
}

TEST_CASE("memory beyond the limit fails the request that has used it") {
  laboratory l{{.memory_bytes = 384 << 20}};
  for (const char* kind : {"leak", "peak"})
    CHECK(l.error_of(kind) == Contains{"`memory_bytes` allows 384 MiB"});
}

TEST_CASE("a kill of an idle process fails no request, and leaves no descriptor or zombie") {
  {
    laboratory l;
    int pid = l.ask(l.pool, commit_fault{})->pid;
    CHECK(l.children_of(l.pool)[0].pid == pid);
    CHECK(l.children_of(l.pool)[0].memory_bytes > 1 << 20);
    const std::ptrdiff_t before = open_descriptors();
    for (int i = 0; i < 10; ++i) {
      ::kill(pid, SIGSTOP);
      ::waitpid(pid, nullptr, WUNTRACED);
      const std::uint64_t sent = l.children_of(l.pool)[0].handled;
      auto unread = l.begin(l.pool, commit_fault{});
      l.wait_for([&] { return l.children_of(l.pool)[0].handled > sent; });
      ::kill(pid, SIGKILL);
      pid = l.take(std::move(unread)).value().pid;
    }
    l.wait_for([&] { return open_descriptors() <= before; });
    ::kill(pid, SIGTERM);
    CHECK(l.ask(l.pool, commit_fault{})->pid == pid);
  }
  CHECK(::waitpid(-1, nullptr, WNOHANG) == -1);
}
