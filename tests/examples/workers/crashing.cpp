// SPDX-License-Identifier: BSD-3-Clause
// A service whose handlers crash or hang as the request says.
#include <coppice/coppice.hpp>

#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <thread>
#include <vector>

namespace crashing {

using namespace coppice;

void* const closed_page = ::mmap(nullptr, 1, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
void (*callback)() = nullptr;

int descend(int depth) { return depth < 0 ? 0 : descend(depth + 1) + 1; }

/// Sends 4 MiB with one call, and receives them with one call. The side that is not `blocked`
/// begins when the file `unblocked` exists. The file `transferred` gets both counts.
void transfer(std::string_view blocked) {
  std::array<int, 2> ends{};
  if (::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) != 0) return;
  std::vector<char> out(std::size_t{4} << 20), in(out.size());
  ssize_t sent = blocked == "receive" ? ::write(ends[0], out.data(), 1) : 0, received = 0;
  const auto send = [&] {
    sent += ::write(ends[0], out.data(), out.size() - static_cast<std::size_t>(sent));
    ::close(ends[0]);
  };
  const auto receive = [&] {
    received = ::recv(ends[1], in.data(), in.size(), MSG_WAITALL);
    ::close(ends[1]);
  };
  std::thread other{[&] {
    while (!std::filesystem::exists("unblocked"))
      std::this_thread::sleep_for(std::chrono::milliseconds{10});
    blocked == "send" ? receive() : send();
  }};
  blocked == "send" ? send() : receive();
  other.join();
  std::ofstream{"transferred"} << sent << ' ' << received;
}

void misbehave(const std::string& fault) {
  if (fault == "segv") *static_cast<volatile char*>(closed_page) = 1;
  if (fault == "call") callback();
  if (fault == "fork" && ::fork() == 0)
    for (::setsid();;) ::pause();
  if (fault == "abort") std::abort();
  if (fault == "raise") std::raise(SIGABRT);
  if (fault == "trap") std::raise(SIGTRAP);
  if (fault == "send" || fault == "receive") transfer(fault);
  if (fault == "overflow") descend(0);
  if (fault == "terminate") std::terminate();
  if (fault == "thread") std::thread{misbehave, "segv"}.join();
  if (fault == "join") std::thread{misbehave, "block"}.join();
  while (fault == "block" && !std::filesystem::exists("unblocked"))
    if (::sleep(2) != 0)
      std::filesystem::create_directory("interrupted");  // NOLINT(concurrency-mt-unsafe)
}

struct job {
  static constexpr std::string_view name = "crashing.job";
  std::string id, fault;
  static constexpr auto key = &job::id;
  using reply = done;
};

class worker : public actor<job> {
 public:
  done on(const job& j) { return misbehave(j.fault), done{}; }
};

class forwarder : public actor<job> {
 public:
  explicit forwarder(ref<job> workers) : workers_(std::move(workers)) {}
  task<result<done>> on(const job& j) {
    misbehave(j.fault);
    auto asked = ask(workers_, job{j.id, "none"}, std::chrono::seconds{10});
    auto reply = co_await asked;
    co_return reply;
  }

 private:
  ref<job> workers_;
};

struct poll_due {};
struct poll_count {
  int polls = 0;
};
struct count_polls {
  using reply = poll_count;
};

/// Crashes in one poll for each file `crash-poll`.
class poller : public actor<poll_due, count_polls> {
 public:
  void started() { send_after(std::chrono::milliseconds{100}, poll_due{}); }
  void on(const poll_due&) {
    if (std::filesystem::remove("crash-poll")) misbehave("segv");
    ++polls_;
    started();
  }
  poll_count on(const count_polls&) const { return {polls_}; }

 private:
  int polls_ = 0;
};

/// As a program with its own crash logger or garbage collector does.
void install_own_handler(std::string_view kind) {
  if (kind == "exits") std::signal(SIGSEGV, [](int) { std::_Exit(42); });
  if (kind == "resets") std::signal(SIGSEGV, [](int) { std::signal(SIGSEGV, SIG_DFL); });
  if (kind == "recovers")
    std::signal(SIGSEGV, [](int) { ::mprotect(closed_page, 1, PROT_READ | PROT_WRITE); });
}

}  // namespace crashing

int main(int argc, char** argv) {
  using namespace crashing;
  program service{"crashing", "Crashes on request."};
  http::listener_options listener;
  std::string handler;
  service.option("--listen", listener.address, "where the API listens");
  service.option("--own-handler", handler, "exits, resets or recovers");
  bool has_processes = false;
  service.flag("--processes", has_processes, "adds an isolated group and an external program");
  for (int i = 1; i < argc; ++i) install_own_handler(argv[i]);
  return service.run(argc, argv, [&](children& top) {
    const auto workers = top.keyed<worker>("workers");
    http::routes api;
    api.post<job>("/keyed/{id}/{fault}", workers);
    api.post<job>("/pool/{id}/{fault}", top.replicas<worker>({.id = "pool"}));
    api.post<job>("/queue/{id}/{fault}", top.queue<job>("jobs", workers));
    api.get<count_polls>("/polls", top.add<poller>("poller"));
    if (has_processes) {
      const auto isolated =
          top.isolated<forwarder>({.id = "isolated", .max_in_flight = 1}, {}, workers);
      // In a large instrumented program, finding the source lines of a first crash takes seconds.
      api.post<job>("/isolated/{id}/{fault}", isolated, {.deadline = std::chrono::seconds{25}});
      api.post<job>("/isolated-queue/{id}/{fault}",
                    top.queue<job>({.id = "risky", .retry = {.max_attempts = 2}}, isolated));
      top.external({.id = "helper", .backoff = {}},
                   {.command = {"sh", "-c", "sleep 600 & exec sleep 601"}});
    }
    top.add<http::listener>({.id = "door", .backoff = {}}, listener,
                            top.add<http::router>("api", api));
  });
}
