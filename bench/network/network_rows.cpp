// SPDX-License-Identifier: BSD-3-Clause
// The network rows: what requests and idle connections cost a server. One client measures all
// servers, each of which runs in a process of its own. See "The network" in bench/README.md.

#include "clients.hpp"
#include "figures.hpp"
#include "peers/epoll_server.hpp"
#include "rows.hpp"
#include "servers.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <chrono>
#include <iostream>
#include <list>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace coppice::bench;
using namespace coppice::bench::network;
using namespace std::chrono_literals;

constexpr const char* usage =
    "usage: bench_network_rows ROW [--otp FOLDER] [--seconds N] SERVICE[,COMMAND]...\n"
    "       bench_network_rows --list\n";

/// The programs of one commit.
struct build {
  std::string service, command;
  std::string prefix;  ///< of its figures: its position, if there are several builds
};

struct invocation {
  std::string row;
  std::vector<build> builds;
  std::string otp_modules;  ///< empty: without OTP
  double seconds = 15;  ///< for the turns of all servers together
};

// ---- requests per second of CPU time ---------------------------------------------------------

struct workload {
  strings requests;
  std::size_t connections = 64;
  unsigned frames = 1;  ///< in each request
  std::chrono::milliseconds interval{0};  ///< between requests; 0: a closed loop
};

strings numbered(const std::function<std::string(unsigned)>& request) {
  strings all;
  for (unsigned number = 0; number < 1'000; ++number) all.push_back(request(number));
  return all;
}

/// A server under a workload.
class contestant {
 public:
  contestant(std::string figure, const launcher& launch, const workload& load)
      : figure_(std::move(figure)), load_(load), server_(launch) {
    clients_.connect(load.connections);
    clients_.run_closed_loop(500ms);
  }

  void take_turn() {
    const double before = cpu_seconds();
    if (requests_ == 0) cpu_at_start_ = before;
    requests_ +=
        is_paced() ? clients_.run_paced(100ms, load_.interval) : clients_.run_closed_loop(100ms);
    cpu_in_turns_ += cpu_seconds() - before;
  }

  /// At full load, the CPU time between turns counts, because a store defers some of its work. At
  /// a low rate it does not, because the cost of idling would grow with the number of servers.
  double rate() const {
    const double cpu = is_paced() ? cpu_in_turns_ : cpu_seconds() - cpu_at_start_;
    return static_cast<double>(requests_ * load_.frames) / cpu;
  }

  const std::string& figure() const { return figure_; }

 private:
  bool is_paced() const { return load_.interval > 0ms; }
  double cpu_seconds() const { return server_.process.cpu_seconds(); }

  std::string figure_;
  const workload& load_;
  server server_;
  clients clients_{server_.port, load_.requests};
  std::size_t requests_ = 0;
  double cpu_at_start_ = 0, cpu_in_turns_ = 0;
};

/// The builds in that mode, followed by the bare epoll loop.
std::list<contestant> start_contestants(const invocation& asked, const std::string& mode,
                                        const workload& load) {
  std::list<contestant> all;
  for (const build& each : asked.builds)
    all.emplace_back(each.prefix + asked.row, service(each.service, mode), load);
  all.emplace_back(std::string{reference_prefix} + asked.row,
                   epoll_loop(mode == "echo" ? "echo" : "http"), load);
  return all;
}

/// Short turns expose all servers to the same changes of the machine's speed.
void compete(const invocation& asked, std::list<contestant>& all, std::string_view unit) {
  const stopwatch time;
  do {
    for (contestant& each : all) each.take_turn();
  } while (time.seconds() < asked.seconds);
  for (const contestant& each : all) report(each.figure(), each.rate(), unit);
}

void echo(const invocation& asked, std::size_t connections, unsigned frames) {
  const workload load{numbered([=](unsigned number) { return echo_frames(number, frames); }),
                      connections, frames};
  auto all = start_contestants(asked, "echo", load);
  if (!asked.otp_modules.empty())
    all.emplace_back(std::string{otp_prefix} + asked.row, otp_echo(asked.otp_modules), load);
  compete(asked, all, "frames/s");
}

void route(const invocation& asked, const std::string& mode, std::size_t connections = 64,
           std::chrono::milliseconds interval = 0ms) {
  const workload load{numbered(post_to_counter), connections, 1, interval};
  auto all = start_contestants(asked, mode, load);
  const std::string beside_nginx = asked.row + "_nginx";
  const bool has_nginx = std::filesystem::exists(nginx_program);
  if (has_nginx) all.emplace_back(std::string{reference_prefix} + beside_nginx, nginx, load);
  else std::cerr << " (skipping nginx: " << nginx_program << " is not installed)\n";
  compete(asked, all, "requests/s");
  // A figure has one reference, so the comparison with nginx repeats ours under another name.
  if (has_nginx && asked.builds.size() == 1) report(beside_nginx, all.front().rate(), "requests/s");
}

// ---- serial stages ---------------------------------------------------------------------------

double actor_cpu_seconds(const server& sampled, const std::string& actor) {
  connection client{sampled.port};
  const std::string response = round_trip(client, get("/cpu/" + actor));
  return std::stod(response.substr(response.rfind(':') + 1));
}

void serial_stage(const invocation& asked) {
  for (const build& each : asked.builds) {
    const server sampled{service(each.service, "sampled")};
    clients load{sampled.port, numbered(post_to_counter)};
    load.connect(64);
    load.run_closed_loop(500ms);
    const double listener = actor_cpu_seconds(sampled, "listener");
    const double router = actor_cpu_seconds(sampled, "router");
    auto threads = sampled.process.threads();
    const double before = sampled.process.cpu_seconds();
    load.run_closed_loop(6s);
    const double total = sampled.process.cpu_seconds() - before;
    double busiest = 0;
    for (const auto& [id, thread] : sampled.process.threads())
      if (thread.name != "bench.worker")
        busiest = std::max(busiest, thread.cpu_seconds - threads[id].cpu_seconds);
    const auto report_stage = [&](const char* stage, double seconds) {
      report(each.prefix + asked.row + variant_separator + stage, seconds / total, "share");
    };
    report_stage("listener", actor_cpu_seconds(sampled, "listener") - listener);
    report_stage("router", actor_cpu_seconds(sampled, "router") - router);
    report_stage("thread", busiest);
  }
}

// ---- idle servers ----------------------------------------------------------------------------

struct idle_options {
  std::string mode = "plain";
  std::string request = post_to_counter(0);  ///< the only one of each connection
  bool has_tls = false;
  std::chrono::seconds window{5};
};

/// Streams and WebSockets are measured for this long, so that each has one keep-alive.
constexpr auto keep_alive_interval = 20s;

void idle_cpu(const invocation& asked, const idle_options& kind) {
  const scratch folder;
  const strings options = kind.has_tls ? tls_options(folder) : strings{};
  const std::unique_ptr<SSL_CTX, decltype(&::SSL_CTX_free)> tls{
      kind.has_tls ? ::SSL_CTX_new(::TLS_client_method()) : nullptr, &::SSL_CTX_free};
  // A system may prefer a slower group, with which 10,000 handshakes take minutes.
  if (tls) ::SSL_CTX_ctrl(tls.get(), SSL_CTRL_SET_GROUPS_LIST, 0, std::string{"X25519"}.data());
  for (const build& each : asked.builds) {
    const server idle{service(each.service, kind.mode, options)};
    clients all{idle.port, {kind.request}, tls.get()};
    all.connect(10'000);
    all.stay_idle(500ms);
    const stopwatch time;
    const double before = idle.process.cpu_seconds();
    all.stay_idle(kind.window);
    report(each.prefix + asked.row, 100 * (idle.process.cpu_seconds() - before) / time.seconds(),
           "%");
  }
}

void idle_bytes(const invocation& asked, std::size_t connections) {
  const auto measure = [&](std::string_view prefix, const launcher& launch) {
    const server idle{launch};
    clients all{idle.port, {echo_frames(0)}};
    all.connect(10);
    const double before = idle.process.resident_bytes();
    all.connect(connections);
    report(std::string{prefix} + asked.row,
           (idle.process.resident_bytes() - before) / static_cast<double>(connections), "bytes");
  };
  for (const build& each : asked.builds) measure(each.prefix, service(each.service, "echo"));
  if (!asked.otp_modules.empty()) measure(otp_prefix, otp_echo(asked.otp_modules));
}

/// The unit is Hz, because the driver takes a figure in `/s` to be better when it is higher.
void idle_cluster(const invocation& asked) {
  for (const build& each : asked.builds) {
    if (each.command.empty())
      throw std::runtime_error("this row needs the `coppice` command: pass SERVICE,COMMAND");
    const cluster idle{each.service, each.command};
    std::this_thread::sleep_for(2s);
    const stopwatch time;
    const double switches = idle.total(&background_process::context_switches);
    const double cpu = idle.total(&background_process::cpu_seconds);
    std::this_thread::sleep_for(5s);
    report(each.prefix + asked.row,
           (idle.total(&background_process::context_switches) - switches) / time.seconds(), "Hz");
    report(each.prefix + asked.row + "_cpu",
           100 * (idle.total(&background_process::cpu_seconds) - cpu) / time.seconds(), "%");
  }
}

// ---- the program -----------------------------------------------------------------------------

using call = const invocation&;

constexpr row<call> rows[] = {
    {"tcp_echo", [](call c) { echo(c, 1'000, 1); }},
    {"tcp_echo_16", [](call c) { echo(c, 64, 16); }},
    {"route_plain", [](call c) { route(c, "plain"); }},
    {"route_plain_500", [](call c) { route(c, "plain", 4, 2ms); }},
    {"route_durable", [](call c) { route(c, "durable"); }},
    {"route_serial_stage", serial_stage},
    {"idle_cpu_tcp",
     [](call c) {
       idle_cpu(c, {"echo", echo_frames(0)});
     }},
    {"idle_cpu_tls",
     [](call c) {
       idle_cpu(c, {"echo", echo_frames(0), true});
     }},
    {"idle_cpu_http", [](call c) { idle_cpu(c, {}); }},
    {"idle_cpu_https", [](call c) { idle_cpu(c, {.has_tls = true}); }},
    {"idle_cpu_stream",
     [](call c) { idle_cpu(c, {.request = get("/events"), .window = keep_alive_interval}); }},
    {"idle_cpu_websocket",
     [](call c) { idle_cpu(c, {.request = open_websocket(), .window = keep_alive_interval}); }},
    {"idle_cluster", idle_cluster},
    {"tcp_idle_1500", [](call c) { idle_bytes(c, 1'500); }},
    {"tcp_idle_15000", [](call c) { idle_bytes(c, 15'000); }},
};

invocation parse(const strings& words) {
  invocation asked;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string& word = words[i];
    const bool has_value = i + 1 < words.size();
    const std::size_t comma = word.find(',');
    if (i == 0) asked.row = word;
    else if (word == "--otp" && has_value) asked.otp_modules = words[++i];
    else if (word == "--seconds" && has_value) asked.seconds = std::stod(words[++i]);
    else
      asked.builds.push_back({word.substr(0, comma),
                              comma == std::string::npos ? "" : word.substr(comma + 1),
                              std::to_string(asked.builds.size() + 1) + ':'});
  }
  if (asked.builds.size() == 1) asked.builds.front().prefix.clear();
  return asked;
}

int run_row(const strings& words) {
  constexpr std::string_view canned =
      "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\nContent-Length: 11\r\n\r\n"
      "{\"value\":1}";
  if (words.size() == 3 && words[0] == "--serve")
    serve_with_epoll(host, static_cast<std::uint16_t>(std::stoul(words[2])),
                     words[1] == "http" ? canned : "");
  const invocation asked = parse(words);
  if (asked.row == "--list") {
    list_rows(rows);
    return 0;
  }
  const auto* const found = find_row(rows, asked.row);
  if (!found || asked.builds.empty()) {
    std::cerr << usage;
    return 2;
  }
  found->run(asked);
  return 0;
}

}  // namespace

int main(int argc, char** argv) try {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = std::min<rlim_t>(files.rlim_max, 65'536);
  ::setrlimit(RLIMIT_NOFILE, &files);
  return run_row({argv + 1, argv + argc});
} catch (const std::exception& failure) {
  std::cerr << "bench_network_rows: " << failure.what() << '\n';
  return 1;
}
