// SPDX-License-Identifier: BSD-3-Clause
// What a listener reports about its connections.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdint>
#include <stdexcept>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

enum class start_mode : std::uint8_t { works, throws, throws_later, rejects, crashes_at_once };

template <class... Events>
class visitor : public actor<tcp::frame, Events...> {
 public:
  visitor(const start_mode* mode, const tcp::accepted&) : mode_(*mode) {
    if (mode_ == start_mode::throws) throw std::runtime_error{"planted"};
  }
  void started() {
    if (mode_ == start_mode::throws_later) throw std::runtime_error{"planted"};
    if (mode_ == start_mode::rejects) this->stop();
    if (mode_ == start_mode::crashes_at_once) this->send(this->self(), tcp::frame{"throw"});
  }
  void on(const tcp::frame& f) {
    if (f.bytes == "throw") throw std::runtime_error{"planted"};
  }
  void on(const tcp::half_closed&) { this->stop(); }

 private:
  const start_mode mode_;
};

template <class Connection = visitor<>>
struct judged_port {
  judged_port() { run.run_until_idle(); }

  /// Clients that leave at once. With an empty text, they are probes.
  void visit(int clients, const std::string& text) {
    for (int i = 0; i < clients; ++i) {
      testing::tcp_peer peer{run.system(), {.delimiter = "\n"}};
      if (!text.empty()) peer.write(text);
      peer.half_close();
      run.advance(10ms);
    }
    run.advance(1s);
  }
  void establish(int clients) {
    for (int i = 0; i < clients; ++i) {
      established.emplace_back(run.system(), testing::tcp_peer_options{}).write("hello\n");
      run.run_until_idle();
    }
  }
  std::string status() {
    std::string all;
    for (const auto& one : home.failures->board().findings(home.clock.now()))
      all += '[' + one.problem + "] " + one.text;
    return all;
  }
  std::uint64_t failures() const { return home.failures->count(detail::failure_type::connection); }

  start_mode mode = start_mode::works;
  testing::executor run;
  detail::core& home = detail::core_of(run.system());
  supervised_tree tree{run.system(), "top", [this](children& top) {
                         const tcp::listener_options options{
                             .delimiter = "\n", .max_frame_bytes = 5, .connections = 150};
                         top.add<tcp::listener>(
                             "port", options, top.dynamic<Connection, tcp::accepted>("all", &mode));
                       }};
  std::vector<testing::tcp_peer> established;
};

}  // namespace

TEST_CASE("failed starts of connections are a problem, which old connections do not hide") {
  judged_port port;
  port.establish(120);
  port.run.advance(1min);
  SUBCASE("in the constructor") { port.mode = start_mode::throws; }
  SUBCASE("in started") { port.mode = start_mode::throws_later; }
  port.visit(9, "hello");
  CHECK(port.status().empty());
  port.visit(1, "hello");
  CHECK(port.status().starts_with("[tcp_errors] 10 of 10 TCP connections to /top/port failed"));
  CHECK(port.status().find("planted") != std::string::npos);
  CHECK(port.failures() == 10);
  port.run.advance(1min);
  CHECK(port.status().empty());
}

TEST_CASE_TEMPLATE("probes are no failures, and hide none", Connection, visitor<>,
                   visitor<tcp::half_closed>) {
  judged_port<Connection> port;
  port.visit(120, "");
  CHECK(port.status().empty());
  SUBCASE("failed starts") {
    port.mode = start_mode::throws;
    port.visit(10, "hello");
    CHECK(port.status().starts_with("[tcp_errors] 10 of 10 "));
  }
  SUBCASE("crashes") {
    port.visit(10, "throw");
    CHECK(port.status().starts_with("[tcp_errors] 10 of 10 TCP connections to /top/port crashed"));
    CHECK(port.failures() == 10);
  }
  SUBCASE("crashes before the listener has learnt of the start") {
    port.mode = start_mode::crashes_at_once;
    port.visit(10, "hello");
    CHECK(port.status().starts_with("[tcp_errors] 10 of 10 TCP connections to /top/port crashed"));
  }
  SUBCASE("a limit that refuses every frame, which is only a warning") {
    port.visit(10, "too long");
    CHECK(port.status().starts_with("[] 10 of 10 "));
    CHECK(port.status().find("frame_too_large") != std::string::npos);
    CHECK(port.failures() == 0);
  }
}

TEST_CASE("a few bad peers among healthy ones are not reported") {
  judged_port port;
  SUBCASE("short connections") { port.visit(120, "hello"); }
  SUBCASE("old connections") {
    port.establish(120);
    port.run.advance(1min);
  }
  port.visit(12, "throw");
  port.visit(40, "too long");
  CHECK(port.status().empty());
}

TEST_CASE("an actor that rejects its peer by stopping has not failed") {
  judged_port port;
  port.mode = start_mode::rejects;
  port.visit(20, "hello");
  CHECK(port.status().empty());
  CHECK(port.failures() == 0);
}

TEST_CASE("one refused connection is a warning, and many are a problem") {
  judged_port port;
  port.establish(151);
  CHECK(port.status().starts_with("[] 1 of 151 TCP connections to /top/port were refused"));
  port.establish(19);
  CHECK(port.status().starts_with("[tcp_refusals] 20 of 170 "));
  CHECK(port.failures() == 0);
}
