// SPDX-License-Identifier: BSD-3-Clause
// A third node relays between real sockets, with and without TLS.
#include "local_cluster.hpp"

#include <coppice/runtime/wire/certificates.hpp>

#include <doctest/doctest.h>

#include <array>

using namespace coppice;
using namespace std::chrono_literals;
using local::eventually;

namespace {

struct mirrored {
  std::string text;
};
struct mirror_request {
  static constexpr std::string_view name = "test.mirror";
  std::string text;
  using reply = mirrored;
};
struct mirror : actor<mirror_request> {
  mirrored on(const mirror_request& request) { return {request.text}; }
};

/// Only alpha may call beta. Gamma, which has no role, is the only possible relay.
struct triangle {
  explicit triangle(bool has_tls) {
    REQUIRE(wire::create_authority(home.path, "test"));
    for (const std::string name : {"alpha", "beta", "gamma"}) {
      REQUIRE(wire::issue_certificate(home.path, name));
      entries.push_back({name, "", {}, "unix:" + (home.path / name).string(), ""});
    }
    entries[0].roles = {"caller"};
    for (std::size_t i = 0; i < nodes.size(); ++i)
      nodes[i] = std::make_unique<local::node>(
          entries, entries[i].name,
          [](cluster_options& o) {
            o.allow = {{{"caller"}, {"/mirror"}, {"test.*"}}};
            o.liveness.unreachable_after = o.liveness.indirect_limit = o.limits.session_limit = 60s;
          },
          [&](wire::socket_options& o) {
            o.accepts_tickets = true;
            if (has_tls)
              o.tls = {.ca = home.path / "ca.crt",
                       .certificate = home.path / (o.node + ".crt"),
                       .key = home.path / (o.node + ".key")};
          });
    for (auto& each : nodes) each->shell().start().value();
  }
  bool has_relay(const std::string& name) {
    return eventually([&] {
      const member beta = nodes[0]->cluster->members()[1], alpha = nodes[1]->cluster->members()[0];
      return beta.opinion == opinion::up && beta.relay == name && alpha.opinion == opinion::up &&
             alpha.relay == name;
    });
  }

  local::folder home;
  std::vector<cluster_options::entry> entries;
  std::array<std::unique_ptr<local::node>, 3> nodes;
};

}  // namespace

TEST_CASE("a relay carries a session with the permissions of its two ends") {
  for (const bool has_tls : {true, false}) {
    CAPTURE(has_tls);
    triangle t{has_tls};
    local::node &alpha = *t.nodes[0], &beta = *t.nodes[1];
    REQUIRE(t.has_relay(""));
    beta.system->spawn<mirror>({.id = "mirror"});
    const auto far = alpha.cluster->find<mirror_request>("beta:/mirror", 30s).value();
    const std::string large(std::size_t{3} * 1024 * 1024, 'x');

    beta.shell().cut_from("alpha", 10min);
    CHECK((alpha.outside().ask(far, mirror_request{large}, 60s).value().text == large));
    CHECK(t.has_relay("gamma"));
    beta.shell().cut_from("alpha", 0ms);

    CHECK(t.has_relay(""));
    CHECK(alpha.outside().ask(far, mirror_request{"again"}, 60s).value().text == "again");
    CHECK(alpha.cluster->traffic().sessions_ended == 0);
  }
}

TEST_CASE("a connection whose ticket was never issued is refused") {
  class outcome final : public wire::link_events {
   public:
    void on_open(const wire::link_ptr&) override { is_open = true; }
    void on_bytes(wire::link&, std::span<const std::byte>) override {}
    void on_writable(wire::link&) override {}
    void on_closed(wire::link&, bool, std::string_view) override {}
    void on_dial_failed(std::string_view, bool, std::string_view) override {}
    void on_relayed_dial_failed(std::string_view, std::string_view, std::string_view) override {
      has_failed = true;
    }
    void on_time() override {}
    std::atomic<bool> is_open{false}, has_failed{false};
  } seen;
  triangle t{true};
  wire::socket_options options;
  options.cluster = "test";
  options.tls = {.ca = t.home.path / "ca.crt",
                 .certificate = t.home.path / "alpha.crt",
                 .key = t.home.path / "alpha.key"};
  wire::socket_carrier stranger{options};
  REQUIRE(stranger.start("", seen));

  stranger.dial_through({"beta", "gamma", t.entries[2].address, {}});

  CHECK(eventually([&] { return seen.has_failed.load(); }));
  CHECK_FALSE(seen.is_open);
  CHECK(eventually([&] { return t.nodes[2]->logged("without a valid ticket"); }));
}
