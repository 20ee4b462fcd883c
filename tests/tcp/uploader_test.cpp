// SPDX-License-Identifier: BSD-3-Clause
// The manual's TCP client, in virtual time. engines/uploader_test.cpp puts it behind HAProxy.
#include "uploader.hpp"
#include "virtual_service.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <string>
#include <utility>

using namespace tcp_tests;
using coppice::testing::tcp_peer;
using coppice::testing::tcp_server;
using manual_client::report;
using manual_client::uploader;

namespace {

class observed_uploader : public uploader {
 public:
  observed_uploader(std::string server, history* seen)
      : uploader(std::move(server)), seen_(*seen) {}

  using uploader::on;
  void on(const tcp::frame& f) {
    seen_.add(f.bytes);
    uploader::on(f);
  }

 private:
  history& seen_;
};

coppice::ref<report> add_as_in_manual(coppice::children& top, history&) {
  return manual_client::add_uploader(top, "collector:9000");
}

struct uploading_service {
  using adder = std::function<coppice::ref<report>(coppice::children&, history&)>;

  explicit uploading_service(const adder& add = add_as_in_manual)
      : tree{run.system(), "top",
             [this, add](coppice::children& top) { reports = add(top, seen); }} {}

  void send_reports(int count, std::size_t bytes) {
    for (int i = 0; i < count; ++i)
      REQUIRE(coppice::outside{run.system()}.offer(
          reports, report{std::to_string(i) + std::string(bytes, ' ')}));
    run.run_until_idle();
  }
  /// Accepts the client's connection, and answers its ping.
  tcp_peer greet(tcp_server& server) {
    run.run_until_idle();
    tcp_peer peer = server.accept().value();
    REQUIRE(peer.read() == strings{"ping"});
    peer.write("pong");
    run.run_until_idle();
    return peer;
  }

  history seen;
  coppice::testing::executor run;
  coppice::ref<report> reports;
  coppice::supervised_tree tree;
};

struct observed_service : uploading_service {
  observed_service()
      : uploading_service([](coppice::children& top, history& frames) {
          return top.add<observed_uploader>({.id = "uploader", .backoff = {}, .park = true},
                                            "collector:9000", &frames);
        }) {}
};

}  // namespace

TEST_CASE_FIXTURE(observed_service,
                  "after a reset, the next incarnation gets the waiting messages") {
  tcp_server server{run.system(), {.delimiter = "\n"}};
  tcp_peer hung = greet(server);
  hung.set_reading(false);
  send_reports(1'000, 10'000);
  std::string frames = "pong";
  SUBCASE("without any input") {}
  SUBCASE("with frames behind those messages") {
    hung.write_raw("one\ntwo\n");
    run.run_until_idle();
    hung.write_raw("three\nfo");
    frames += " one two three";
  }
  hung.reset();
  run.advance(1s);
  CHECK(seen.text() == frames);
  const strings rest = greet(server).read();
  REQUIRE(rest.size() == 993);  // seven were written to the first connection
  CHECK(std::stoi(rest.front()) == 7);
  CHECK(std::stoi(rest.back()) == 999);
}

TEST_CASE_FIXTURE(uploading_service,
                  "the manual's client keeps its messages for an hour's outage") {
  run.run_until_idle();
  send_reports(3, 0);
  SUBCASE("if connections are refused") { run.advance(1h); }
  SUBCASE("if a proxy accepts and closes them") {
    tcp_server proxy{run.system(), {.delimiter = "\n"}};
    for (int i = 0; i < 36'000; ++i) {
      run.advance(100ms);
      if (auto peer = proxy.accept()) peer->half_close();
    }
  }
  CHECK(coppice::detail_ref::get(reports)->incarnation() < 800);  // one in 5 to 10 s
  tcp_server server{run.system(), {.delimiter = "\n"}};
  run.advance(20s);
  CHECK(greet(server).read() == strings{"0", "1", "2"});
}

TEST_CASE_FIXTURE(observed_service, "a client with the default backoff parks, and loses messages") {
  run.run_until_idle();
  send_reports(3, 0);
  run.advance(10min);
  CHECK(coppice::outside{run.system()}.offer(reports, report{}).error().code() ==
        coppice::errc::parked);
  tcp_server server{run.system(), {.delimiter = "\n"}};
  run.advance(11s);
  CHECK(greet(server).read().empty());
}

TEST_CASE_FIXTURE(uploading_service,
                  "an outgoing socket's buffer counts towards the node's memory") {
  coppice::detail::buffer_budget::of(coppice::detail::core_of(run.system()))
      ->on_reading(5 * mib, 0);
  tcp_server server{run.system(), {.delimiter = "\n"}};
  tcp_peer hung = greet(server);
  hung.set_reading(false);
  send_reports(1, 3 * mib);
  run.advance(4s);
  CHECK(server.accept());
}
