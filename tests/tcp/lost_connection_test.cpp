// SPDX-License-Identifier: BSD-3-Clause
// What an actor handles while it has no working connection.
#include "virtual_service.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <doctest/doctest.h>

#include <string>
#include <utility>

using namespace tcp_tests;
using coppice::testing::tcp_peer;
using coppice::testing::tcp_server;

namespace {

struct report {
  std::string text;
};

class uploader : public coppice::actor<tcp::frame, report> {
 public:
  explicit uploader(history* seen) : seen_(*seen) {}

  void started() {
    coppice::postpone<report>(*this, true);
    const tcp::connect_options options{.address = "collector:9000", .delimiter = "\n"};
    tcp::connect(*this, options).then([this](const coppice::result<tcp::socket>& connected) {
      socket_ = connected.value();  // an error makes the actor fail
      coppice::postpone<report>(*this, false);
    });
  }
  coppice::task<> on(const report& r) {
    socket_.write(r.text);
    auto sending = socket_.room(*this);
    const auto sent = co_await sending;
  }
  void on(const tcp::frame& f) { seen_.add(f.bytes); }

 private:
  history& seen_;
  tcp::socket socket_;
};

struct uploading_service {
  void send_reports(int count, std::size_t bytes) {
    for (int i = 0; i < count; ++i)
      REQUIRE(coppice::outside{run.system()}.offer(
          reports, report{std::to_string(i) + std::string(bytes, ' ')}));
    run.run_until_idle();
  }

  history seen;
  coppice::testing::executor run;
  coppice::ref<report> reports;
  coppice::supervised_tree tree{run.system(), "top", [this](coppice::children& top) {
                                  reports = top.add<uploader>(
                                      {.id = "uploader", .backoff = {}, .park = true}, &seen);
                                }};
};

/// Gives up on its server after a second.
class impatient : public coppice::actor<tcp::frame, tcp::half_closed, filler> {
 public:
  impatient(history* seen, bool postpones) : seen_(*seen), postpones_(postpones) {}

  coppice::task<> started() {
    auto connecting = tcp::connect(*this, {.address = "slow:9000"});
    const auto connected = co_await connecting;
    socket_ = connected.value();
    coppice::postpone<tcp::frame, tcp::half_closed>(*this, postpones_);
    send_after(postpones_ ? 1s : 0s, filler{});
  }
  coppice::task<> on(const filler&) {
    auto waiting = pause(1s);
    co_await waiting;
    socket_.close();
    coppice::postpone<tcp::frame, tcp::half_closed>(*this, false);
    seen_.add("closed");
  }
  void on(const tcp::frame& f) { seen_.add(f.bytes); }
  void on(const tcp::half_closed&) { seen_.add("end"); }

 private:
  history& seen_;
  const bool postpones_;
  tcp::socket socket_;
};

/// Has a backlog of slow messages.
class backlogged : public coppice::actor<tcp::frame, filler> {
 public:
  backlogged(history* seen, const tcp::accepted& a) : seen_(*seen), socket_(a.socket) {
    for (int i = 0; i < 3; ++i) send(self(), filler{});
  }
  void stopping(const coppice::exit_reason&) { seen_.add(name(socket_.why_closed())); }
  void on(const tcp::frame& f) { seen_.add(f.bytes); }
  coppice::task<> on(const filler&) {
    auto waiting = pause(20s);
    co_await waiting;
    seen_.add(socket_.write("late") ? "sent" : "lost");
  }

 private:
  history& seen_;
  tcp::socket socket_;
};

/// Keeps its mailbox full for a second, by postponing its messages or by awaiting something.
template <bool Postpones>
class crowded : public coppice::actor<tcp::frame, filler, report> {
 public:
  crowded(history* seen, const tcp::accepted&) : seen_(*seen) {
    coppice::postpone<tcp::frame, filler>(*this, Postpones);
    send_after(Postpones ? 1s : 0s, report{});
    crowd();
  }
  coppice::task<> on(const report&) {
    auto waiting = pause(1s);
    co_await waiting;
    crowd();
    coppice::postpone<tcp::frame, filler>(*this, false);
  }
  void on(const tcp::frame& f) { seen_.add(f.bytes); }
  void on(const filler&) {}

 private:
  void crowd() {
    for (int i = 0; i < 2; ++i) send(self(), filler{});
  }

  history& seen_;
};

}  // namespace

TEST_CASE_FIXTURE(uploading_service,
                  "after a reset, the next incarnation gets the waiting messages") {
  tcp_server server{run.system(), {.delimiter = "\n"}};
  run.run_until_idle();
  tcp_peer hung = server.accept().value();
  hung.set_reading(false);
  send_reports(1'000, 10'000);
  std::string frames;
  SUBCASE("without any input") {}
  SUBCASE("with frames behind those messages") {
    hung.write_raw("one\ntwo\n");
    run.run_until_idle();
    hung.write_raw("three\nfo");
    frames = "one two three";
  }
  hung.reset();
  run.advance(1s);
  CHECK(seen.text() == frames);
  const strings rest = server.accept().value().read();
  REQUIRE(rest.size() == 993);  // seven were written to the first connection
  CHECK(std::stoi(rest.front()) == 7);
  CHECK(std::stoi(rest.back()) == 999);
}

TEST_CASE_FIXTURE(uploading_service, "a client keeps its messages while it backs off, and parks") {
  run.run_until_idle();
  const coppice::detail::cell& actor = *coppice::detail_ref::get(reports);
  send_reports(3, 0);
  run.advance(10s);
  CHECK(actor.incarnation() < 10);
  strings expected{"0", "1", "2"};
  SUBCASE("during a long outage") {
    expected.clear();  // parking makes them dead letters
    run.advance(10min);
    CHECK(actor.incarnation() < 100);
    CHECK(coppice::outside{run.system()}.offer(reports, report{}).error().code() ==
          coppice::errc::parked);
  }
  SUBCASE("during a short one") {}
  tcp_server server{run.system(), {.delimiter = "\n"}};
  run.advance(11s);
  CHECK(server.accept().value().read() == expected);
}

TEST_CASE_FIXTURE(uploading_service,
                  "an outgoing socket's buffer counts towards the node's memory") {
  coppice::detail::buffer_budget::of(coppice::detail::core_of(run.system()))
      ->on_reading(5 * mib, 0);
  tcp_server server{run.system(), {.delimiter = "\n"}};
  run.run_until_idle();
  tcp_peer hung = server.accept().value();
  hung.set_reading(false);
  send_reports(1, 3 * mib);
  run.advance(1s);
  CHECK(server.accept());
}

TEST_CASE("no event of a socket is delivered after its close") {
  for (const bool postpones : {false, true})
    for (const char* input : {"old", ""}) {
      history seen;
      coppice::testing::executor run;
      tcp_server server{run.system(), {}};
      run.system().spawn<impatient>({.id = "client"}, &seen, postpones);
      run.advance(500ms);
      tcp_peer peer = server.accept().value();
      peer.write(input);
      peer.half_close();
      run.advance(1min);
      CHECK(seen.text() == "closed");
    }
}

TEST_CASE("after a reset, a connection finishes its handler and its frames, but not its backlog") {
  for (const std::string input : {"", "a\nb\n"}) {
    service_of<backlogged> s{{.delimiter = "\n"}};
    tcp_peer peer = s.connect();
    peer.write_raw(input);
    peer.reset();
    s.run.advance(21s);
    CHECK(s.closes.text() == (input.empty() ? "lost broken" : "lost a b broken"));
    CHECK(s.metric("late_writes_total") == 1);
  }
}

TEST_CASE_TEMPLATE("a full mailbox drops no frame", Connection, crowded<false>, crowded<true>) {
  service_of<Connection> s{{.delimiter = "\n"},
                           {.child = {.capacity = 2, .overflow = coppice::overflow::drop_oldest}}};
  tcp_peer peer = s.connect();
  s.run.advance(10ms);
  peer.write_raw("a\nb\n");
  SUBCASE("of an open connection") {}
  SUBCASE("of a broken one") { peer.reset(); }
  s.run.advance(3s);
  CHECK(s.closes.text() == "a b");
}
