// SPDX-License-Identifier: BSD-3-Clause
#include "coppice_process_rows.hpp"

#include "peers/bare_sockets.hpp"
#include "rows.hpp"

#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/process/isolated.hpp>

#include <sys/resource.h>
#include <sys/wait.h>

#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <thread>

namespace coppice::bench {

namespace process_rows {

using namespace std::chrono_literals;

struct work {
  int ms = 0;
  bool crashes = false;
  using reply = done;
};
class worker : public actor<work> {
 public:
  done on(const work& w) {
    std::this_thread::sleep_for(milliseconds{w.ms});
    if (w.crashes) std::raise(SIGSEGV);
    return {};
  }
};

struct timings {
  std::vector<double> us;
};
struct time_asks {
  using reply = timings;
};
class caller : public actor<time_asks> {
 public:
  explicit caller(ref<work> to) : to_(std::move(to)) {}
  task<timings> on(const time_asks&) {
    timings all;
    for (std::uint64_t i = 0; i < remote_round_trips; ++i) {
      const stopwatch one;
      auto asked = ask(to_, work{}, 10s);
      const auto reply = co_await asked;
      require(reply.has_value(), "an ask has failed");
      all.us.push_back(one.seconds() * 1e6);
    }
    co_return all;
  }

 private:
  ref<work> to_;
};

/// A node with both limits set, as the manual recommends.
struct service {
  explicit service(std::uint32_t replicas)
      : home{{.name = "bench", .log = {.level = log_level::off}}, [this, replicas](children& top) {
               pool = top.isolated<worker>({.id = "pool", .replicas = replicas, .max_in_flight = 1},
                                           {.handler_limit = 5s, .memory_bytes = 512 << 20});
               timer = top.add<caller>("caller", pool);
             }} {
    const rlimit no_core{0, 0};
    ::setrlimit(RLIMIT_CORE, &no_core);
    home.start().value();
  }
  bool succeeds(work w) { return home.outside().ask(pool, w, 10s).has_value(); }

  node home;
  ref<work> pool;
  ref<time_asks> timer;
};

double bare_round_trip_us() {
  std::array<int, 2> ends{};
  require(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0, "no socketpair");
  std::uint64_t number = 0;
  const pid_t echo = ::fork();
  ::close(ends[echo == 0 ? 0 : 1]);
  while (echo == 0)
    if (::read(ends[1], &number, sizeof number) <= 0 ||
        ::write(ends[1], &number, sizeof number) <= 0)
      ::_exit(0);
  std::vector<double> us;
  for (std::uint64_t i = 0; i < remote_round_trips; ++i) {
    const stopwatch one;
    require(
        ::write(ends[0], &number, sizeof number) > 0 && ::read(ends[0], &number, sizeof number) > 0,
        "the echo has failed");
    us.push_back(one.seconds() * 1e6);
  }
  ::close(ends[0]);
  ::waitpid(echo, nullptr, 0);
  return percentile(us, 50);
}

double open_descriptors() {
  return static_cast<double>(
      std::distance(std::filesystem::directory_iterator{"/proc/self/fd"}, {}));
}

/// Successful requests per second, from 16 callers. `failed` counts healthy ones.
double throughput(service& s, bool has_poison, std::atomic<int>& failed) {
  constexpr int requests = 2'000;
  std::atomic<int> next{0}, succeeded{0};
  const stopwatch all;
  std::array<std::thread, 16> callers;
  for (std::thread& each : callers)
    each = std::thread{[&] {
      for (int n = next++; n < requests; n = next++) {
        const work w{10, has_poison && n % 100 == 50};
        if (s.succeeds(w)) ++succeeded;
        else if (!w.crashes) ++failed;
      }
    }};
  for (std::thread& each : callers) each.join();
  return succeeded / all.seconds();
}

}  // namespace process_rows

void isolated_ask(std::chrono::seconds) {
  const double bare = process_rows::bare_round_trip_us();
  process_rows::service s{4};
  const auto all =
      s.home.outside().ask(s.timer, process_rows::time_asks{}, std::chrono::minutes{1});
  report("isolated_ask", percentile(all.value().us, 50), "us");
  report_reference("isolated_ask", bare, "us");
}

void isolated_restart(std::chrono::seconds) {
  constexpr int warm_up = 100, crashes = 1'000;
  process_rows::service s{1};
  std::vector<double> ms;
  double descriptors = 0, memory = 0, zombies = 0;
  for (int i = 0; i < warm_up + crashes; ++i) {
    if (i == warm_up) descriptors = process_rows::open_descriptors(), memory = resident_bytes();
    const stopwatch one;
    require(!s.succeeds({.crashes = true}) && s.succeeds({}), "the replica has not recovered");
    ms.push_back(one.seconds() * 1e3);
  }
  while (::waitpid(-1, nullptr, WNOHANG) > 0) ++zombies;
  report("isolated_restart", percentile(ms, 50), "ms");
  report("isolated_restart_p99", percentile(ms, 99), "ms");
  report("isolated_restart_descriptors", process_rows::open_descriptors() - descriptors, "more");
  report("isolated_restart_memory", (resident_bytes() - memory) / (1 << 20), "MiB");
  report("isolated_restart_zombies", zombies, "processes");
}

void isolated_poison(std::chrono::seconds) {
  process_rows::service s{4};
  std::atomic<int> failed{0};
  const double healthy = throughput(s, false, failed);
  report("isolated_poison", throughput(s, true, failed), "requests/s");
  report_reference("isolated_poison", healthy, "requests/s");
  report("isolated_poison_failed", failed, "requests");
}

}  // namespace coppice::bench
