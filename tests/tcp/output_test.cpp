// SPDX-License-Identifier: BSD-3-Clause
// Sending much data: room, the output's timer, half-closing and the node's memory.
#include "virtual_service.hpp"

#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

using namespace tcp_tests;
using coppice::testing::tcp_peer;

namespace {

class download : public coppice::actor<tcp::frame> {
 public:
  download(history* closes, const tcp::accepted& a) : closes_(*closes), socket_(a.socket) {}
  void stopping(const coppice::exit_reason&) { closes_.add(name(socket_.why_closed())); }

  coppice::task<> on(const tcp::frame&) {
    for (int part = 0; part < 200; ++part) {
      socket_.write(std::string(65'536, 'x'));
      auto sending = socket_.room(*this);
      const auto sent = co_await sending;
      if (!sent) break;
    }
    socket_.half_close();
  }

 private:
  history& closes_;
  tcp::socket socket_;
};

class relay : public coppice::actor<coppice::interleaved<tcp::frame>,
                                    coppice::interleaved<tcp::half_closed>> {
 public:
  relay(std::string server, const tcp::accepted& a)
      : address_(std::move(server)), client_(a.socket) {}

  coppice::task<> started() {
    auto connecting = tcp::connect(*this, {.address = address_});
    const auto connected = co_await connecting;
    server_ = connected.value();
  }
  coppice::task<> on(const tcp::frame& f) {
    const tcp::socket& to = f.of(client_) ? server_ : client_;
    to.write(f.bytes);
    to.idle_timeout(5min);
    auto sending = to.room(*this);
    const auto sent = co_await sending;  // a socket that fails stops the actor
  }
  void on(const tcp::half_closed& end) {
    (end.of(client_) ? server_ : client_).half_close();
    if (++ended_ == 2) stop();
  }

 private:
  std::string address_;
  tcp::socket client_, server_;
  int ended_ = 0;
};

struct relayed_connection {
  relayed_connection() {
    run.run_until_idle();
    near.emplace(run.system(), coppice::testing::tcp_peer_options{});
    run.run_until_idle();
    far = server.accept().value();
  }

  coppice::testing::executor run;
  coppice::testing::tcp_server server{run.system(), {.address = "upstream:9001"}};
  coppice::supervised_tree tree{
      run.system(), "top", [](coppice::children& top) {
        top.add<tcp::listener>(
            "listener", tcp::listener_options{},
            top.dynamic<relay, tcp::accepted>("relays", std::string{"upstream:9001"}));
      }};
  std::optional<tcp_peer> near, far;
};

}  // namespace

TEST_CASE("a download goes at its peer's pace, and ends only if that makes no progress") {
  service_of<download> s{{.length_bytes = 4, .idle_timeout = 20s}};
  tcp_peer slow = s.connect(), stalled = s.connect(), gone = s.connect();
  for (tcp_peer* peer : {&slow, &stalled, &gone}) {
    peer->set_reading(false);
    s.say(*peer, {"get"});
  }
  gone.reset();
  for (int i = 0; i < 202; ++i) {
    s.run.advance(19s);
    if (i < 2) CHECK(s.closed("slow_peer") == i);
    slow.set_reading(true);  // takes one buffer
    slow.set_reading(false);
  }
  CHECK(slow.read().size() == 200);
  s.run.advance(20s);
  CHECK(s.closes.text() == "broken slow_peer idle");
}

TEST_CASE("a peer that keeps sending is still slow if it does not read") {
  service s{{.length_bytes = 4, .idle_timeout = 10s}};
  tcp_peer peer = s.connect();
  peer.set_reading(false);
  for (int i = 0; i < 11; ++i) {
    s.say(peer, {"send 100000", "idle 10"});
    s.run.advance(1s);
  }
  CHECK(s.closes.text() == "slow_peer");
}

TEST_CASE("a connection's own idle timeout applies to its input and output, and to no other") {
  service s;
  tcp_peer brief = s.connect(), endless = s.connect(), usual = s.connect(), wrong = s.connect();
  s.say(wrong, {"idle -1"});
  CHECK(wrong.is_closed());
  s.say(brief, {"idle 5"});
  endless.set_reading(false);
  s.say(endless, {"idle 0", "send 1000000"});
  s.run.advance(6s);
  CHECK(brief.is_closed());
  CHECK(!usual.is_closed());
  s.run.advance(11min);
  CHECK(usual.is_closed());
  endless.set_reading(true);
  CHECK(s.say(endless, {"ping"}).size() == 2);
}

TEST_CASE("a half-closed socket sends what was written, refuses more, and keeps reading") {
  service s;
  tcp_peer peer = s.connect();
  peer.set_reading(false);
  s.say(peer, {"send 1000000", "half"});
  s.run.advance(1min);
  peer.set_reading(true);
  CHECK(s.say(peer, {"late"}).size() == 1);
  CHECK(peer.is_closed());
  CHECK(s.metric("late_writes_total") == 1);
  peer.half_close();
  s.run.advance(1s);
  CHECK(s.closes.text() == "peer_closed");
  CHECK(s.metric("connections") == 0);
}

TEST_CASE("a closing socket discards input until it pauses, within the flush timeout") {
  service s;
  tcp_peer brief = s.connect(), endless = s.connect();
  for (int i = 1; i <= 60; ++i) {
    if (i <= 20) brief.write("stop");
    endless.write("stop");
    s.run.advance(100ms);
    if (i % 20 == 0) CHECK(s.metric("connections") == 3 - i / 20);
  }
  CHECK(s.metric("unflushed_total") == 0);
}

TEST_CASE_FIXTURE(relayed_connection, "a relay carries each direction and its end independently") {
  const strings request{std::string(6 * mib, 'q')}, response{std::string(6 * mib, 'r')};
  near->set_reading(false);
  far->write(response[0]);
  near->write(request[0]);
  near->half_close();
  run.advance(2min);
  CHECK((far->read() == request));
  CHECK(far->is_closed());
  far->half_close();
  near->set_reading(true);
  run.advance(1s);
  CHECK((near->read() == response));
  CHECK(near->is_closed());
}

TEST_CASE_FIXTURE(relayed_connection, "a relay stays open while data flows in one direction") {
  for (int i = 0; i < 4; ++i) {
    far->write("x");
    run.advance(4min);
  }
  CHECK(near->read() == strings{"xxxx"});
  SUBCASE("until it is idle") { run.advance(2min); }
  SUBCASE("until one side breaks") { far->reset(); }
  run.advance(1s);
  CHECK(near->is_closed());
}

TEST_CASE("the largest buffers go first when their sum exceeds the node's memory") {
  service s{{.delimiter = "\n"}};
  const auto budget = coppice::detail::buffer_budget::of(s.home());
  budget->on_reading(10 * mib, 5 * mib);  // that leaves at most 4 MiB
  tcp_peer small = s.connect(), large = s.connect(), last = s.connect(), uploading = s.connect();
  for (tcp_peer* peer : {&small, &large, &last}) peer->set_reading(false);
  s.say(small, {"send 300000"});
  s.say(large, {"send 2000000"});
  uploading.write_raw(std::string(mib, 'u'));
  s.run.run_until_idle();
  CHECK(s.closes.text().empty());
  s.say(last, {"send 1500000"});
  CHECK(s.closed("buffer_limit") == 1);
  last.set_reading(true);
  CHECK(s.say(last, {"ping"}).size() == 2);

  budget->on_reading(10 * mib, 12 * mib);  // the rest of the node has grown
  CHECK(uploading.is_closed());
  small.set_reading(true);
  CHECK(s.say(small, {"ping"}).size() == 2);
  CHECK(budget->held_bytes() == 0);
}
