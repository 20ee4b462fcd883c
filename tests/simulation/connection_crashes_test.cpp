// SPDX-License-Identifier: BSD-3-Clause
// The quarantine of TCP connections whose actors crash the process outside a frame's handler.
#include "three_trees.hpp"

#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

using namespace simulated_trees;

namespace {

using step_handler = std::function<void(std::string_view)>;

struct fragile_helper : actor<tcp::frame> {
  explicit fragile_helper(const step_handler& reach) { reach("child"); }
  void on(const tcp::frame&) {}
};

class fragile_guest : public actor<tcp::frame, tcp::half_closed> {
 public:
  fragile_guest(step_handler reach, const tcp::accepted& a)
      : reach_(std::move(reach)), socket_(a.socket) {
    reach_("constructor");
  }
  ~fragile_guest() { reach_("destructor"); }

  task<> started() {
    auto moment = pause(10ms);
    co_await moment;
    reach_("started");
    spawn_child<fragile_helper>(*this, {.id = "helper"}, reach_).value();
  }
  void on(const tcp::frame& f) { socket_.write(f.bytes); }
  void on(const tcp::half_closed&) {
    reach_("half_closed");
    stop();
  }
  void stopping(const exit_reason&) { reach_("stopping"); }

 private:
  const step_handler reach_;
  const tcp::socket socket_;
};

struct port_owner : actor<> {
  explicit port_owner(const children::builder& build) {
    spawn_subtree(*this, "tree", build).value();
  }
};

struct fragile_port {
  explicit fragile_port(bool is_in_subtree = false) : has_owner(is_in_subtree) { nodes.start(); }
  ~fragile_port() { fatal_step.clear(); }

  testing::tcp_peer connect(std::size_t node, const std::string& address = "127.0.0.1:9000") {
    std::optional<testing::tcp_peer> peer;
    nodes.run.run_on(node, [&](auto& n) { peer = testing::tcp_peer{n.system(), {address}}; });
    return std::move(peer).value();
  }
  bool echoes(std::size_t node, testing::tcp_peer& peer) {
    nodes.run.run_on(node, [&](auto&) { peer.write("hello"); });
    nodes.run.advance(50ms);
    return !peer.read().empty();
  }
  /// Returns whether a short connection was served.
  bool visit(std::size_t node) {
    const int before = crashes;
    testing::tcp_peer peer = connect(node);
    const bool is_served = echoes(node, peer);
    if (crashes == before) nodes.run.run_on(node, [&](auto&) { peer.half_close(); });
    nodes.run.advance(2s);
    return is_served;
  }
  void crash_repeatedly(const std::string& step) {
    fatal_step = step;
    for (int i = 0; i < 7; ++i) visit(1);
    REQUIRE(crashes == 5);
  }
  detail::crash_registry& registry(std::size_t node) {
    return cluster_shell_access::of(nodes.run[node].cluster()).crashes();
  }
  void build(children& top, std::size_t node) {
    const step_handler reach = [this, node](std::string_view step) {
      if (step != fatal_step) return;
      ++crashes;
      nodes.run.segfault(node);
      nodes.run.after(300ms, [this, node] { nodes.run.start(node); });
    };
    top.add<tcp::listener>("port", tcp::listener_options{},
                           top.dynamic<fragile_guest, tcp::accepted>("guests", reach));
    const step_handler harmless = [](std::string_view) {};
    top.add<tcp::listener>("other-port", tcp::listener_options{"127.0.0.1:9001"},
                           top.dynamic<fragile_guest, tcp::accepted>("others", harmless));
  }

  std::string fatal_step;
  int crashes = 0;
  const bool has_owner;
  three_trees<int> nodes{{}, false, [this](children& top, int&, std::size_t node) {
                           const children::builder ports = [this, node](children& to) {
                             build(to, node);
                           };
                           if (has_owner) top.add<port_owner>("owner", ports);
                           else ports(top);
                         }};
};

}  // namespace

TEST_CASE("crashes in a connection's lifecycle refuse new connections until a trial succeeds") {
  for (const std::string step :
       {"constructor", "started", "child", "half_closed", "stopping", "destructor"}) {
    INFO(step);
    fragile_port port;
    testing::tcp_peer established = port.connect(0);
    REQUIRE(port.echoes(0, established));

    port.crash_repeatedly(step);
    CHECK_FALSE(port.visit(0));
    CHECK(detail::core_of(port.nodes.run[0].system())
              .metrics.value("coppice_tcp_closed_total",
                             {{"listener", "/app/port"}, {"reason", "quarantined"}}) == 1);
    CHECK(port.registry(0).outages()["/app/guests"].starts_with("the quarantine refuses new conn"));
    CHECK(port.echoes(0, established));
    testing::tcp_peer unrelated = port.connect(0, "127.0.0.1:9001");
    CHECK(port.echoes(0, unrelated));

    port.fatal_step.clear();
    port.nodes.run.advance(30s);
    CHECK(port.visit(1));
    CHECK(port.visit(1));
    CHECK(port.registry(0).read().entries.empty());
  }
}

TEST_CASE("the connections of a listener in an owned subtree are quarantined too") {
  fragile_port port{true};
  port.crash_repeatedly("child");
  CHECK_FALSE(port.visit(0));
  CHECK(port.registry(0).outages().contains("/app/owner/tree/guests"));
}

TEST_CASE("a trial connection runs alone, and is stopped to test its cleanup") {
  fragile_port port;
  port.crash_repeatedly("stopping");
  port.nodes.run.advance(30s);
  testing::tcp_peer trial = port.connect(1), simultaneous = port.connect(1);
  CHECK(port.echoes(1, trial) != port.echoes(1, simultaneous));
  for (int i = 0; i < 3; ++i) CHECK_FALSE(port.visit(1));
  CHECK(port.crashes == 5);

  SUBCASE("it crashes, which doubles the refusal") {
    CHECK_FALSE(port.visit(1));
    port.nodes.run.advance(45s);
    CHECK_FALSE(port.visit(0));
    CHECK(port.crashes == 6);
  }
  SUBCASE("it survives") {
    port.fatal_step.clear();
    CHECK_FALSE(port.visit(1));
    CHECK(trial.is_closed());
    CHECK(port.visit(1));
    CHECK(port.registry(0).read().entries.empty());
  }
}

TEST_CASE("saved reports refuse connections, and a trial that hangs is followed by another") {
  const detail::suspect guests{"/app/guests", "", "coppice::tcp::accepted"};
  detail::quarantine rules{0, 0};
  for (std::uint32_t id = 1; id <= 5; ++id) {
    CHECK(rules.entries().empty());
    const std::string file = detail::format_crash_file(
        {{.id = id, .at_ms = std::int64_t{id} * 120'000, .signal = "SIGSEGV", .blamed = guests}});
    rules.merge(detail::parse_crash_file(file).value().at(0), 0);
  }
  rules.on_trial_connection_ended(guests, 0);  // of an earlier refusal
  CHECK(rules.refusal_of(guests, 29'999, true));
  CHECK_FALSE(rules.refusal_of(guests, 30'000, true));
  CHECK_FALSE(rules.finish_trials(89'999));
  CHECK(rules.refusal_of(guests, 89'999, true));
  CHECK_FALSE(rules.refusal_of(guests, 90'000, true));
  CHECK(rules.release(std::nullopt) == 1);
}
