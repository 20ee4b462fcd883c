// SPDX-License-Identifier: BSD-3-Clause
// Sockets in virtual time.
#include "virtual_service.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <string>
#include <utility>
#include <vector>

using namespace tcp_tests;
using coppice::testing::tcp_peer;
using doctest::Contains;

namespace {

class echo : public coppice::actor<tcp::frame> {
 public:
  explicit echo(const tcp::accepted& a) : socket_(a.socket) {}
  void on(const tcp::frame& f) { socket_.write(f.bytes); }

 private:
  tcp::socket socket_;
};

void build(coppice::children& top) {
  const auto connections = top.dynamic<echo, tcp::accepted>("connections");
  const tcp::listener_options options{.address = "127.0.0.1:9000", .delimiter = "\n"};
  top.add<tcp::listener>({.id = "listener", .backoff = {}}, options, connections);
}

/// Replies a while after the end of its input.
class summariser : public coppice::actor<tcp::frame, tcp::half_closed, filler> {
 public:
  explicit summariser(const tcp::accepted& a) : socket_(a.socket) {}
  void on(const tcp::frame& f) { all_ += f.bytes; }
  void on(const tcp::half_closed&) { send_after(2min, filler{}); }
  void on(const filler&) {
    socket_.write(all_);
    stop();
  }

 private:
  tcp::socket socket_;
  std::string all_;
};

}  // namespace

TEST_CASE("a connection's actor runs in virtual time") {
  coppice::testing::executor run;
  const coppice::supervised_tree tree{run.system(), "service", build};
  run.run_until_idle();

  coppice::testing::tcp_peer peer{run.system(), {.address = "127.0.0.1:9000", .delimiter = "\n"}};
  peer.write("hello");
  run.run_until_idle();
  CHECK(peer.read() == std::vector<std::string>{"hello"});
  run.advance(6min);
  CHECK(peer.is_closed());  // it was idle
}

TEST_CASE("a write adds the big-endian length or the delimiter that a read removes") {
  using namespace std::string_literals;
  const std::string payload(258, 'p');
  const std::vector<std::pair<tcp::listener_options, std::string>> streams{
      {{.length_bytes = 1}, "\x00\x02xy"s},
      {{.length_bytes = 2}, "\x01\x02"s + payload},
      {{.length_bytes = 4}, "\x00\x00\x01\x02"s + payload},
      {{.delimiter = "\r\n"}, "\r\nx\ry\n\r\n"},
      {{}, "raw"}};
  for (const auto& [options, stream] : streams) {
    service s{options};
    tcp_peer raw{s.run.system(), {}};
    for (const char byte : stream) {
      raw.write_raw({&byte, 1});
      s.run.run_until_idle();
    }
    const strings expected{stream};
    CHECK(raw.read() == expected);
  }
}

TEST_CASE("frames from 0 bytes to 1 MiB pass by default, and a longer one closes only its socket") {
  for (const tcp::listener_options& options :
       {tcp::listener_options{.length_bytes = 4}, {.delimiter = "\r\n"}}) {
    service s{options};
    tcp_peer good = s.connect(), bad = s.connect();
    CHECK(s.say(bad, {"first", std::string(mib + 1, 'b'), "last"}) == strings{"first"});
    CHECK(bad.is_closed());
    CHECK(s.closes.text() == "frame_too_large");
    CHECK(s.closed("frame_too_large") == 1);
    const strings frames{"", std::string(mib, 'g'), ""};
    CHECK(s.say(good, frames) == frames);
  }
}

TEST_CASE("a write that does not fit the framing is refused and counted") {
  service lines{{.delimiter = "\n"}}, tiny{{.length_bytes = 1}};
  tcp_peer a = lines.connect(), b = tiny.connect();
  CHECK(lines.say(a, {"two lines"}) == strings{"refused"});
  CHECK(tiny.say(b, {"send 256", "send 255"}) == strings{std::string(255, 'x')});
  CHECK(tiny.metric("refused_writes_total") == 1);
}

TEST_CASE("the actor's pace limits reading, and its own delays are no idle time") {
  service s{{.length_bytes = 4,
             .max_frame_bytes = 50'000,
             .max_unsent_bytes = 200'000,
             .max_buffered_bytes = 250'000}};
  tcp_peer peer = s.connect();
  strings frames(100, std::string(50'000, 'f'));
  frames.front() = "wait";
  CHECK(s.say(peer, frames).empty());
  s.run.advance(11min);
  CHECK(peer.read() == frames);
  CHECK(s.serves(peer));
}

TEST_CASE("a peer that half-closes still gets its replies") {
  service s;
  tcp_peer peer = s.connect();
  s.say(peer, {"wait", "one", "later"});
  std::string reason = "peer_closed";
  SUBCASE("between frames") {}
  SUBCASE("in a frame") {
    peer.write_raw({"\0\0", 2});
    reason = "incomplete_frame";
  }
  peer.half_close();
  s.run.advance(10min + 21s);
  CHECK(peer.read() == strings{"wait", "one", "now"});
  CHECK(peer.is_closed());
  CHECK(s.closes.text() == reason);
  CHECK(s.metric("connections") == 0);
}

TEST_CASE("a peer that half-closes may read a long reply at its own pace") {
  service s;
  tcp_peer peer = s.connect();
  peer.set_reading(false);
  peer.write("send 1000000");
  peer.half_close();
  for (int i = 0; i < 8; ++i) {
    s.run.advance(50s);
    peer.set_reading(true);  // takes one buffer
    peer.set_reading(false);
  }
  SUBCASE("to its end") {
    peer.set_reading(true);
    s.run.advance(1s);
    CHECK(peer.read().size() == 1);
    CHECK(s.closes.text() == "peer_closed");
  }
  SUBCASE("but not stop reading") {
    s.run.advance(299s);
    CHECK(s.closes.text().empty());
    s.run.advance(2s);
    CHECK(s.closes.text() == "slow_peer");
  }
}

TEST_CASE("an outgoing socket keeps reading while its writes wait") {
  history seen;
  coppice::testing::executor run;
  coppice::testing::tcp_server server{run.system(), {.delimiter = "\n"}};
  run.system().spawn<client>({.id = "client"}, &seen,
                             tcp::connect_options{.address = "quotes:9000", .delimiter = "\n"});
  run.run_until_idle();
  tcp_peer peer = server.accept().value();
  peer.set_reading(false);
  peer.write_raw("upload\nreply\n");
  run.run_until_idle();
  CHECK(seen.text() == "upload reply");
}

TEST_CASE("an actor that lists half_closed decides when to stop") {
  coppice::testing::executor run;
  const coppice::supervised_tree tree{run.system(), "top", [](coppice::children& top) {
                                        top.add<tcp::listener>(
                                            "listener", tcp::listener_options{},
                                            top.dynamic<summariser, tcp::accepted>("all"));
                                      }};
  run.run_until_idle();
  tcp_peer peer{run.system(), {}};
  peer.write("abc");
  peer.half_close();
  run.advance(3min);
  CHECK(peer.read() == strings{"abc"});
  CHECK(peer.is_closed());
}

TEST_CASE("an actor that stops has its writes flushed within the deadline") {
  service s;
  tcp_peer late = s.connect(), never = s.connect();
  for (tcp_peer* peer : {&late, &never}) {
    peer->set_reading(false);
    s.say(*peer, {"send 1000000 and stop", "unread"});
  }
  s.run.advance(4s);
  late.set_reading(true);
  s.run.advance(500ms);
  CHECK(late.read() == strings{std::string(1'000'000, 'x')});
  CHECK(s.metric("connections") == 1);
  s.run.advance(1s);
  CHECK(s.metric("connections") == 0);
  CHECK(s.metric("unflushed_total") == 1);

  tcp_peer deaf = s.connect();
  deaf.set_reading(false);
  s.say(deaf, {"send 10 and stop"});  // the transport takes it, but cannot deliver it
  s.run.advance(6s);
  CHECK(s.metric("unflushed_total") == 2);
}

TEST_CASE("a peer that does not read is first paused, and closed at a limit") {
  service s;
  tcp_peer pausing = s.connect(), stuck = s.connect(), flooded = s.connect();
  for (tcp_peer* peer : {&pausing, &stuck, &flooded}) peer->set_reading(false);
  s.say(pausing, strings(8, "send 1000000"));
  s.say(stuck, strings(8, "send 1000000"));
  s.say(flooded, {"send 5000000"});
  CHECK(s.closes.text().empty());  // one write may have any size
  tcp_peer behind = s.connect();
  behind.set_reading(false);
  s.say(behind, {"flood"});
  CHECK(s.closes.text() == "slow_peer");
  s.run.advance(4min);
  pausing.set_reading(true);
  s.run.advance(2min);
  CHECK(pausing.read().size() == 8);
  CHECK(s.closed("slow_peer") == 3);
}

TEST_CASE("bytes that complete no frame do not keep a connection open") {
  service s{{.delimiter = "\n", .idle_timeout = 10s}};
  tcp_peer healthy = s.connect(), dribbling = s.connect();
  for (int second = 0; second < 11; ++second) {
    CHECK(s.serves(healthy));
    dribbling.write_raw("x");
    s.run.advance(1s);
  }
  CHECK(dribbling.is_closed());
  CHECK(s.closes.text() == "idle");
}

TEST_CASE(
    "beyond the listener's memory limit, the oldest unfinished frames lose their connections") {
  service s{{.delimiter = "\n", .max_buffered_bytes = 5 * mib + 9'000}};
  tcp_peer pipelining = s.connect();
  s.say(pipelining, strings(1'000, "wait"));
  s.run.advance(1s);
  std::vector<tcp_peer> peers;
  for (int i = 0; i < 7; ++i) {
    peers.emplace_back(s.connect()).write_raw(std::string(mib, 'h'));
    s.run.advance(1s);
  }
  for (std::size_t i = 0; i < peers.size(); ++i) CHECK(peers[i].is_closed() == (i < 2));
  CHECK(!pipelining.is_closed());
  CHECK(s.closed("buffer_limit") == 2);
}

TEST_CASE("at the connection limit, only a silent connection is replaced") {
  service s{{.length_bytes = 4, .connections = 2}};
  tcp_peer active = s.connect(), silent = s.connect();
  CHECK(s.serves(active));
  CHECK(s.connect().is_closed());
  s.run.advance(2s);
  tcp_peer newer = s.connect();
  CHECK(s.serves(newer));
  CHECK(silent.is_closed());
  s.run.advance(2s);
  CHECK(s.connect().is_closed());
  s.restart_listener();
  CHECK(s.connect().is_closed());
  CHECK(s.closed("connection_limit") == 3);
  CHECK(s.serves(active));
}

TEST_CASE("a connection that gets no actor is closed and counted") {
  service s{{.length_bytes = 4}, {.max_children = 1}};
  tcp_peer unwelcome = s.connect("unwelcome");
  CHECK(unwelcome.read() == strings{"go away"});
  CHECK(unwelcome.is_closed());
  const tcp_peer only = s.connect();
  CHECK(s.connect().is_closed());
  s.home().memory = coppice::detail::memory_pressure::critical;
  CHECK(s.connect().is_closed());
  s.run.advance(1s);
  for (const char* reason : {"start_failed", "connection_limit", "low_memory"})
    CHECK(s.closed(reason) == 1);
  CHECK(s.metric("connections") == 1);
}

TEST_CASE("connections that end are not restarted, even with a supervisor's default options") {
  service s;
  tcp_peer healthy = s.connect("ann");
  for (int round = 0; round < 5; ++round)
    for (const char* word : {"throw", "close"}) {
      tcp_peer peer = s.connect();
      CHECK(s.say(peer, {"before", word, "after"}) == strings{"before"});
      CHECK(peer.is_closed());
    }
  CHECK(s.say(healthy, {"who"}).at(0).starts_with("ann@127.0.0.1:"));
  CHECK(s.metric("connections") == 1);
}

TEST_CASE("a full mailbox leaves no gap in the stream") {
  service s{{.length_bytes = 4}, {.child = {.capacity = 2}}};
  tcp_peer peer = s.connect();
  CHECK(s.say(peer, {"fill", "a", "fill", "b"}) == strings{"a", "b"});
}

TEST_CASE("a drain stops accepting, tells the connections, and waits for them until its deadline") {
  service s;
  const auto& board = coppice::detail::drain_board::of(s.home());
  tcp_peer polite = s.connect(), stubborn = s.connect();
  s.drain(true);
  CHECK(s.connect().is_closed());
  s.restart_listener();
  CHECK(s.connect().is_closed());
  CHECK(s.say(polite, {"stop"}) == strings{"draining", "stop"});
  s.run.advance(4s);
  CHECK(stubborn.read() == strings{"draining"});
  CHECK(board.is_held());

  SUBCASE("the deadline passes") {
    s.run.advance(2s);
    CHECK(s.closes.text() == "none drained");
    CHECK(!board.is_held());
  }
  SUBCASE("it is undone") {
    s.drain(false);
    s.run.advance(1min);
    tcp_peer fresh = s.connect();
    CHECK(s.serves(fresh));
    CHECK(s.serves(stubborn));
    s.drain(true);
    CHECK(stubborn.read() == strings{"draining"});
  }
}

TEST_CASE(
    "a supervisor's backoff reconnects, and no frame of an old socket reaches the new actor") {
  history seen;
  coppice::testing::executor run;
  const coppice::supervised_tree tree{
      run.system(), "top", [&seen](coppice::children& top) {
        const tcp::connect_options options{.address = "quotes:9000", .delimiter = "\n"};
        top.add<client>({.id = "client", .backoff = {}, .park = true}, &seen, options);
      }};
  run.advance(2min);
  CHECK(seen.text().starts_with("cannot connect to quotes:9000: nothing is listening"));
  coppice::testing::tcp_server server{run.system(), {.delimiter = "\n"}};
  for (const char* input : {"a\nb\n", "stop\nold\n", "close\n"}) {
    run.advance(11s);
    tcp_peer peer = server.accept().value();
    CHECK(peer.read() == strings{"who"});
    peer.write_raw(input);
  }
  run.advance(1min);
  CHECK(seen.text().ends_with(" a b stop close"));
  CHECK(!server.accept());  // an actor that closes its own socket goes on
}

TEST_CASE("invalid options fail the listener's start, and name the option") {
  const auto failure = [](const tcp::listener_options& options) {
    return doctest::String{service{options}.tree->ended().value().text().c_str()};
  };
  CHECK(failure({.address = "9000"}) == Contains{"expected host:port"});
  CHECK(failure({.length_bytes = 3}) == Contains{"`length_bytes` is 3"});
  CHECK(failure({.length_bytes = 2, .delimiter = "\n"}) == Contains{"but not both"});
  const auto whole = [](std::string_view bytes) { return bytes.size(); };
  CHECK(failure({.delimiter = "\n", .find_frame = whole}) == Contains{"with `find_frame`"});
  CHECK(failure({.idle_timeout = -1s}) == Contains{"`idle_timeout` is -1000 ms"});
  CHECK(failure({.connections = 0}) == Contains{"`connections` is 0"});
  CHECK(failure({.max_frame_bytes = 512 * mib}) == Contains{"raise `max_buffered_bytes`"});
  CHECK(failure({.tls_ca = "ca.crt"}) == Contains{"`tls_ca` needs"});
}

TEST_CASE("a test's peer may outlive the system") {
  tcp_peer peer = service{}.connect();
  peer.write(std::string(mib, 'x'));
  CHECK(peer.is_closed());
}
