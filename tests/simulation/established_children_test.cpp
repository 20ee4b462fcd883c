// SPDX-License-Identifier: BSD-3-Clause
// The quarantine of a dynamic supervisor's children, each of which serves one device's connection.
#include "topology/service.hpp"

#include <coppice/runtime/cluster/cluster_private.hpp>

#include <doctest/doctest.h>

#include <array>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <utility>

using namespace topology;

namespace {

enum class fate : std::uint8_t { none, handled, refused };

struct packet {
  static constexpr std::string_view name = "established.packet";
  std::string bytes{};
  std::uintptr_t outcome_address = 0;  ///< the events of replicas cannot have pointers

  fate& outcome() const { return *reinterpret_cast<fate*>(outcome_address); }
  static constexpr auto idempotency_key = &packet::outcome_address;  // so it is not compared
};
struct open_connection {
  using reply = ref<packet>;
};

/// Crashes on `poison`, and on anything that follows `corrupt`.
class connection : public actor<packet> {
 public:
  explicit connection(std::function<void()> crash, open_connection = {})
      : crash_(std::move(crash)) {}
  void on(const packet& p) {
    if (is_corrupt_ || p.bytes.starts_with("poison")) return crash_();
    is_corrupt_ = p.bytes == "corrupt";
    p.outcome() = fate::handled;
  }

 private:
  std::function<void()> crash_;
  bool is_corrupt_ = false;
};

using packet_node = detail::event_node<packet>;
constexpr detail::node_type reporting_packet = [] {
  detail::node_type type = packet_node::type_record;
  type.on_dead_letter = [](const detail::node* x, dead_letter_reason why) noexcept {
    if (why == dead_letter_reason::parked)
      static_cast<const packet_node*>(x)->value.outcome() = fate::refused;
  };
  return type;
}();

struct gateway {
  struct process {
    ref<open_connection> connections;
    std::map<std::string, ref<packet>> receivers;  ///< by device
    bool has_crashed = false;
  };

  gateway() {
    REQUIRE(nodes.start_all());
    run.advance(1s);
  }
  void build(std::size_t node, children& top) {
    const std::function<void()> crash = [this, node] {
      if (std::exchange(all.at(node).has_crashed, true)) return;
      ++crashes;
      run.segfault(node);
      run.after(300ms, [this, node] { run.start(node); });
    };
    all.at(node).connections = top.dynamic<connection, open_connection>(
        {.own = {.id = "connections"}, .child = {.restart = temporary}}, crash);
    all.at(node).receivers["replica"] = top.replicas<connection>({.id = "pool"}, crash);
  }
  void connect(std::size_t node, const std::string& device) {
    const ref<open_connection>& to = all.at(node).connections;
    if (const auto child = nodes.ask(node, to, open_connection{}))
      all.at(node).receivers[device] = *child;
  }
  /// Returns after 3 ms. `reports`: the sender hears of a dead letter, as a socket does.
  const fate& send(std::size_t node, const std::string& device, const std::string& bytes,
                   bool reports = true) {
    fate& outcome = outcomes.emplace_back();
    if (all.at(node).receivers.contains(device))
      run.run_on(node, [&](testing::simulated_node&) {
        auto* const x = new packet_node{packet{bytes, reinterpret_cast<std::uintptr_t>(&outcome)}};
        if (reports) x->type = &reporting_packet;
        detail_ref::get(all.at(node).receivers.at(device))->send(x);
      });
    run.advance(3ms);
    return outcome;
  }
  std::string next_poison() { return "poison " + std::to_string(outcomes.size()); }
  void visit_of_faulty_device(std::size_t node, milliseconds wait = 0ms) {
    connect(node, "faulty");
    if (send(node, "faulty", "hello") != fate::handled) return;
    run.advance(wait);
    send(node, "faulty", next_poison());
  }
  void crash_five_times(milliseconds wait) {
    for (std::size_t i = 0; i < 5; ++i) visit_of_faulty_device(i % 2, wait);
    REQUIRE(crashes == 5);
  }
  bool is_degraded(std::size_t node) {
    return cluster_shell_access::of(run[node].cluster())
        .crashes()
        .outages()
        .contains("/app/connections");
  }

  const environment planned{.nodes = 3};
  int crashes = 0;
  std::deque<fate> outcomes;
  std::array<process, 3> all;
  service nodes{planned,
                {[this](testing::simulated_node& n, children& top) { build(n.index(), top); },
                 [this](std::size_t machine) { all.at(machine) = {}; },
                 {}},
                false};
  testing::simulation& run = nodes.run;
};

}  // namespace

TEST_CASE("established children stay served while a device reconnects with ever new poison") {
  gateway g;
  g.connect(2, "healthy");
  g.crash_five_times(1s);
  for (int i = 0; i < 28; ++i) {
    for (const std::size_t node : {2U, 1U, 0U}) g.visit_of_faulty_device(node);
    CHECK(g.send(2, "healthy", "PING") == fate::handled);
    CHECK(g.is_degraded(2));
    g.run.advance(1s);
  }
  CHECK(g.crashes == 5);

  // Its hello passes the trial, and a device that connects before its next poison is established.
  g.run.advance(5s);
  CHECK_FALSE(g.is_degraded(2));
  g.connect(2, "late");
  g.visit_of_faulty_device(0, 2s);
  for (int i = 0; i < 8; ++i) {
    g.visit_of_faulty_device(2);
    for (const char* const device : {"healthy", "late"})
      CHECK(g.send(2, device, "PING") == fate::handled);
    g.run.advance(5s);
  }
  CHECK(g.crashes == 6);
}

TEST_CASE("a device that waits before its poison is refused after five crashes too") {
  gateway g;
  g.connect(2, "healthy");
  g.crash_five_times(16s);
  g.connect(2, "faulty");
  g.run.advance(16s);
  CHECK(g.send(2, "faulty", g.next_poison()) == fate::refused);
  CHECK(g.send(2, "healthy", "PING") == fate::handled);
  CHECK(g.is_degraded(2));
}

TEST_CASE("if all established children crash, each node crashes once more") {
  gateway g;
  for (std::size_t i = 0; i < 5; ++i) {
    for (const std::size_t node : {1U, 2U}) g.connect(node, "any");
    g.visit_of_faulty_device(0);
    g.run.advance(1s);
  }
  for (std::size_t i = 1; i < 12; ++i) {
    g.send(i % 3, "any", g.next_poison());
    g.run.advance(1s);
    g.connect(i % 3, "any");
  }
  CHECK(g.crashes == 7);
}

TEST_CASE("established children handle a message that has crashed others because of their state") {
  gateway g;
  g.connect(2, "healthy");
  for (std::size_t node = 0; node < 3; ++node) {
    g.connect(node, "faulty");
    g.send(node, "faulty", "corrupt");
    CHECK((g.send(node, "faulty", "PING") == fate::refused) == (node == 2));
    CHECK(g.send(2, "healthy", "PING") == fate::handled);
    g.run.advance(12s);
  }
  CHECK(g.crashes == 2);
  CHECK(g.is_degraded(2));
}

TEST_CASE("replicas are not spared") {
  gateway g;
  g.send(0, "replica", "poison");
  CHECK(g.send(2, "replica", "poison") == fate::refused);
  CHECK(g.crashes == 1);
}

TEST_CASE("a message whose sender hears of dead letters does not wait behind a held one") {
  gateway g;
  g.connect(0, "faulty");
  for (const char* const bytes : {"corrupt", "PING"}) g.send(0, "faulty", bytes);
  g.connect(2, "new");
  const fate& held = g.send(2, "new", "PING", false);
  CHECK(g.send(2, "new", "hello") == fate::handled);
  CHECK(g.send(2, "new", "PING") == fate::refused);
  CHECK(held == fate::none);
  g.run.advance(12s);
  CHECK(held == fate::handled);
}
