// SPDX-License-Identifier: BSD-3-Clause
// TCP connections under a node's real drain and quarantine.
#include "three_trees.hpp"

#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/testing/tcp.hpp>

#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

using namespace simulated_trees;

namespace {

using lines = std::vector<std::string>;

struct lookup {
  using reply = done;
};

class terminal : public actor<tcp::frame, tcp::draining, lookup> {
 public:
  terminal(std::function<void()> crash, const tcp::accepted& a)
      : crash_(std::move(crash)), socket_(a.socket) {}

  void on(const tcp::frame& f) {
    if (f.bytes.starts_with("boom")) crash_();
    else if (f.bytes.starts_with("then"))
      ask(self(), lookup{}, 1s).then([this](const auto&) { crash_(); });
    else socket_.write(f.bytes);
  }
  done on(const lookup&) { return {}; }
  void on(const tcp::draining&) { socket_.write("draining"); }
  void stopping(const exit_reason&) { socket_.write(name(socket_.why_closed())); }

 private:
  const std::function<void()> crash_;
  const tcp::socket socket_;
};

struct edge : three_trees<int> {
  edge()
      : three_trees{{}, false, [this](children& top, int&, std::size_t node) {
                      const std::function<void()> crash = [this, node] {
                        run.segfault(node);
                        run.after(300ms, [this, node] { run.start(node); });
                      };
                      top.add<tcp::listener>(
                          "listener", tcp::listener_options{.delimiter = "\n"},
                          top.dynamic<terminal, tcp::accepted>("terminals", crash));
                    }} {
    start();
  }

  testing::tcp_peer connect(std::size_t node) {
    std::optional<testing::tcp_peer> peer;
    run.run_on(node, [&](auto& n) { peer = testing::tcp_peer{n.system(), {.delimiter = "\n"}}; });
    return std::move(peer).value();
  }
  lines say(std::size_t node, testing::tcp_peer& peer, const std::string& text) {
    run.run_on(node, [&](auto&) { peer.write(text); });
    run.advance(1s);
    return peer.read();
  }
};

}  // namespace

TEST_CASE("a node without groups waits for its TCP connections") {
  edge e;
  testing::tcp_peer peer = e.connect(0);
  CHECK(e.say(0, peer, "hello") == lines{"hello"});
  SUBCASE("in a drain") { e.drain(0); }
  SUBCASE("in a graceful stop") {
    e.run.shut_down(0, 30s);
    e.run.advance(10s);
  }
  CHECK(peer.read() == lines{"draining", "drained"});
  CHECK(peer.is_closed());
}

TEST_CASE("fatal frames close new connections, and established ones stay served") {
  edge e;
  testing::tcp_peer healthy = e.connect(0);
  std::string fatal = "boom ";
  int crashes = 5;
  SUBCASE("in the handler") {}
  SUBCASE("in a continuation, whose first crash counts for the second frame") {
    fatal = "then ";
    crashes = 6;
  }
  for (int i = 0; i < crashes; ++i) {
    testing::tcp_peer faulty = e.connect(1);
    CHECK(e.say(1, faulty, "hello") == lines{"hello"});
    e.say(1, faulty, fatal + std::to_string(i));
    e.run.advance(2s);
  }
  testing::tcp_peer faulty = e.connect(0);
  CHECK(e.say(0, faulty, fatal + "again") == lines{"quarantined"});
  CHECK(faulty.is_closed());
  CHECK(e.say(0, healthy, "reading") == lines{"reading"});
}
