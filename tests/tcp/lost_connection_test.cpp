// SPDX-License-Identifier: BSD-3-Clause
// What an actor handles while it has no working connection.
#include "virtual_service.hpp"

#include <coppice/actors/postpone.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include <doctest/doctest.h>

#include <numeric>
#include <string>

using namespace tcp_tests;
using coppice::testing::tcp_peer;
using coppice::testing::tcp_server;

namespace {

struct report {
  std::string text;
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

class slow_checker : public coppice::actor<slow_call> {
 public:
  coppice::task<coppice::done> on(const slow_call&) {
    auto working = pause(1'010ms);
    co_await working;
    co_return coppice::done{};
  }
};

/// A frame is the number of asks after which it is stored. Each ask also leaves a message waiting.
class checking : public coppice::actor<tcp::frame, filler> {
 public:
  checking(history* seen, const tcp::accepted& a) : seen_(*seen), socket_(a.socket) {}
  void on(const tcp::frame& f) { check(std::stoi(f.bytes)); }
  void on(const filler&) { seen_.add("filler"); }
  void stopping(const coppice::exit_reason&) { seen_.add(name(socket_.why_closed())); }

 private:
  void check(int steps) {
    if (steps == 0) return seen_.add("stored");
    for (int line = 0; line < 20; ++line) socket_.write("ok");
    send(self(), filler{});
    ask(checker_, slow_call{}, 60s).then([this, steps](const auto&) { check(steps - 1); });
  }

  history& seen_;
  tcp::socket socket_;
  const coppice::ref<slow_call> checker_ = coppice::spawn_child<slow_checker>(*this, {}).value();
};

}  // namespace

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

TEST_CASE("after a reset, a frame's asks get 5 s without the mailbox, and the rest is counted") {
  for (const int steps : {1, 4, 9}) {
    service_of<checking> s{{.delimiter = "\n"}};
    tcp_peer peer = s.connect();
    peer.write(std::to_string(steps));
    peer.reset();
    s.run.advance(steps < 5 ? steps * 1s + 100ms : 5'100ms);
    CHECK(s.closes.text() == (steps < 5 ? "stored broken" : "broken"));
    // Each step's filler, and the last `then`.
    const auto lost = s.run.system().dead_letters();
    CHECK(std::reduce(lost.begin(), lost.end()) == (steps < 5 ? steps : 6));
  }
}

TEST_CASE("after a reset, a chain of asks that keeps writing is stopped early") {
  service_of<checking> s{{.delimiter = "\n", .flush_timeout = 1h}};
  tcp_peer peer = s.connect();
  peer.write("50");
  peer.reset();
  s.run.advance(11s);
  CHECK(s.closes.text() == "broken");
  CHECK(s.metric("late_writes_total") == 11 * 20);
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
