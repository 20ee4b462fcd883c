// SPDX-License-Identifier: BSD-3-Clause
// `coppice tail`, labels and the counts of actors and messages, on real nodes.
#include <coppice/actors/label.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/command/admin/tail.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <fstream>
#include <functional>
#include <future>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>

#include "dashboard/shop_cluster.hpp"

namespace {

using namespace coppice;
using namespace std::chrono_literals;
using doctest::Contains;

struct packet {
  static constexpr std::string_view name = "shop.packet";
  std::string label{}, crash_with{};
  using reply = done;
};
struct device : actor<packet> {
  done on(const packet& p) {
    if (!p.crash_with.empty()) throw std::runtime_error{p.crash_with};
    set_label(*this, p.label);
    if (!p.label.empty()) log(*this, "hello");
    return {};
  }
};

struct gateway : tools::shop_cluster {
  gateway() { config.nodes.resize(2); }
  node& open(const std::string& name) {
    return start(name, [this](children& top) {
      pump = top.add<device>({.id = "pump", .backoff = {1ms, 1ms, 100}});
      valve = top.add<device>({.id = "valve", .restart = temporary, .own_thread = true});
      pool = top.replicas<device>({.id = "pool", .replicas = 2});
    });
  }
  /// The exit code and the errors. The output goes to the file `tail`.
  doctest::String tail(const std::string& what) const {
    std::ofstream out{folder.path / "tail"};
    std::ostringstream err;
    const int code = command::tail_actor(config, {what}, {out, err});
    return (std::to_string(code) + ' ' + err.str()).c_str();
  }
  bool prints(const std::string& text) const {
    return tools::eventually_contains([&] { return folder.text("tail"); }, text,
                                      tools::slow_polling);
  }
  /// The status for a client that comes while `others` are connected. All then disconnect.
  unsigned status_beside(int others) const {
    unsigned inner = 200;
    const auto end =
        http::follow(call("alpha", "/api/tail?path=/shop/pump"), [&](std::string_view) {
          if (others > 0) inner = status_beside(others - 1);
          return false;
        });
    return end.value().status == 200 ? inner : end->status;
  }

  ref<packet> pump, valve, pool;
};

TEST_CASE_FIXTURE(gateway,
                  "the command prints turns without values until the actor or its node ends") {
  node& alpha = open("alpha");
  auto result = std::async(std::launch::async, [this] { return tail("/shop/valve"); });
  CHECK(prints("following alpha:/shop/valve ("));
  CHECK(alpha.outside().ask(valve, packet{"secret"}, 60s));
  CHECK_FALSE(alpha.outside().ask(valve, packet{"", "secret"}, 60s));
  CHECK(result.get() == "0 ");
  CHECK(prints(" #1 shop.packet ok "));
  CHECK(prints(" #1 shop.packet crashed "));
  CHECK(prints(" #1 exited: crashed\nthe actor has ended\n"));
  CHECK(folder.text("tail").find("secret") == std::string::npos);
  CHECK(logs("alpha", "audit: tail /shop/valve"));

  result = std::async(std::launch::async, [this] { return tail("alpha:/shop/pump"); });
  CHECK(prints("following alpha:/shop/pump"));
  for (int i = 0; i < 5'000; ++i) alpha.outside().send(pump, packet{});
  alpha.outside().send(pump, packet{"", "secret"});
  CHECK(prints(" skipped\n"));
  CHECK(prints(" #2 restarted\n"));
  CHECK(alpha.stop(60s));
  CHECK(result.wait_for(60s) == std::future_status::ready);
}

TEST_CASE_FIXTURE(gateway, "the command says why it cannot follow a path") {
  open("alpha");
  open("beta");
  CHECK(tail("alpha") == Contains{"2 'alpha' is not an actor"});
  CHECK(tail("/shop/pump") == Contains{"choose one of alpha:/shop/pump, beta:/shop/pump"});
  CHECK(tail("/shop/none") == Contains{"1 no node that has answered has /shop/none"});
  CHECK(tail("alpha:/shop/none") ==
        Contains{"1 alpha: there is no actor /shop/none; `coppice tree`"});
  CHECK(tail("alpha:/shop/pool") == Contains{"1 alpha: /shop/pool is a group"});
  CHECK(tail("alpha:/shop") == Contains{"1 alpha: /shop is a supervisor"});
}

TEST_CASE_FIXTURE(gateway,
                  "tails need an admin, are limited, and end with the clients of an idle actor") {
  const std::string certs = folder.path / "certs";
  REQUIRE(wire::create_authority(certs, "shop"));
  for (const char* name : {"alpha", "beta"}) REQUIRE(wire::issue_certificate(certs, name));
  config.tls = {certs + "/ca.crt", certs + "/{node}.crt", certs + "/{node}.key"};
  config.nodes[0].http_tls = true;
  open("alpha");
  tls = {"shop", certs + "/ca.crt", certs + "/beta.crt", certs + "/beta.key"};
  CHECK(status_beside(0) == 403);
  tls = {"shop", certs + "/ca.crt", certs + "/alpha.crt", certs + "/alpha.key"};
  CHECK(status_beside(8) == 503);
  CHECK(tools::eventually([this] { return status_beside(7) == 200; }, tools::slow_polling));
}

TEST_CASE_FIXTURE(gateway,
                  "a label is in the tree, the log and the records of a crash and a kill") {
  node& alpha = open("alpha");
  const auto page = [this](const char* path) {
    return http::get(call("alpha", path)).value().body;
  };
  REQUIRE(alpha.outside().ask(pump, packet{"north\x1b[2J\"\xff"}, 60s));
  const std::string label = "north\ufffd[2J\"\ufffd", field = " label=\"north\ufffd[2J\\\"\ufffd\"";
  CHECK(page("/api/tree?format=text").c_str() == Contains{field.c_str()});
  CHECK(boost::json::parse(page("/api/tree?path=/shop/pump")).at("label") == label.c_str());
  CHECK(shows("alpha", "nodes/alpha/search?q=north", "/matches/0/label", label.c_str()));
  CHECK(logs("alpha", "incarnation=1" + field + " hello"));
  CHECK_FALSE(alpha.outside().ask(pump, packet{"", "jammed"}, 60s));
  CHECK(logs("alpha", "incarnation=1" + field + " type="));
  CHECK_FALSE(event("crash", "/shop/pump", field).is_null());
  CHECK(page("/metrics").find("north") == std::string::npos);

  REQUIRE(alpha.outside().ask(valve, packet{"south"}, 60s));
  REQUIRE(http::post(call("alpha", "/api/kill"), R"({"path":"/shop/valve"})"));
  CHECK(logs("alpha", R"(incarnation=1 label="south" type=)"));
}

TEST_CASE_FIXTURE(gateway, "each message counts once, also after its actor has ended") {
  node& alpha = open("alpha");
  CHECK(shows("alpha", "cluster", "/nodes/0/summary/gauges/actors", 4));
  for (const ref<packet>& to : {pump, valve, pool})
    for (int i = 0; i < 100; ++i) REQUIRE(alpha.outside().ask(to, packet{}, 60s));
  for (const ref<packet>& to : {pump, valve})
    CHECK_FALSE(alpha.outside().ask(to, packet{"", "jammed"}, 60s));
  CHECK(shows("alpha", "cluster", "/nodes/0/summary/counters/messages", 302));
  open("beta");
  // The dashboard reaches beta through a proxy, which is not an actor of the application.
  CHECK(shows("alpha", "cluster", "/nodes/1/summary/gauges/actors", 4));
  CHECK(tools::eventually_contains(
      [this] { return http::get(call("alpha", "/metrics")).value().body; }, "\ncoppice_actors 3\n",
      tools::slow_polling));
}

}  // namespace
