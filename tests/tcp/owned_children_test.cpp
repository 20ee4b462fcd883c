// SPDX-License-Identifier: BSD-3-Clause
// Connections and singletons as parents, and postponed frames.
#include "ports.hpp"
#include "random_family_run.hpp"

#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/testing/tcp.hpp>

using namespace random_family;

namespace {

enum parent_kind : std::uint8_t { single, connected, kinds };

class connection : public member<tcp::frame> {
 public:
  connection(population* all, const tcp::accepted& a)
      : member(&all->counted[connected]), socket_(a.socket) {
    all->set(connected, self());
  }
  using member::on;
  void on(const tcp::frame&) {}

 private:
  tcp::socket socket_;
};

struct hang_up {};
/// Reconnects through its restarts.
class client : public actor<tcp::frame, hang_up> {
 public:
  explicit client(std::string to) : to_(std::move(to)) {}
  task<> started() {
    auto connecting = tcp::connect(*this, {.address = to_, .delimiter = "\n"});
    const auto socket = co_await connecting;
    socket.value().write("hello");
    send_after(100ms, hang_up{});
  }
  void on(const tcp::frame&) {}
  void on(const hang_up&) { stop(); }

 private:
  std::string to_;
};

parent_builder parents_at(const std::string& address) {
  return [address](children& top, population& all) {
    all.set(single,
            top.singleton<member<>>(group_options{.id = "single", .child = with_short_backoff()},
                                    &all.counted[single]));
    top.add<tcp::listener>("listener", tcp::listener_options{.address = address, .delimiter = "\n"},
                           top.dynamic<connection, tcp::accepted>("connections", &all));
    top.add<client>("client", address);
  };
}

struct resume_reading {};
/// Echoes a frame after two minutes, and then postpones frames for as many seconds as it said.
class napper : public actor<tcp::frame, resume_reading> {
 public:
  explicit napper(const tcp::accepted& a) : socket_(a.socket) {}
  task<> on(const tcp::frame& f) {
    auto working = pause(2min);
    co_await working;
    socket_.write(f.bytes);
    postpone<tcp::frame>(*this, true);
    send_after(std::chrono::seconds{std::stoi(f.bytes)}, resume_reading{});
  }
  void on(const resume_reading&) { postpone<tcp::frame>(*this, false); }

 private:
  tcp::socket socket_;
};

}  // namespace

TEST_CASE("connections and singletons own their children in virtual time") {
  stir_in_virtual_time(kinds, parents_at("127.0.0.1:9000"));
}

TEST_CASE("connections and singletons own their children on eight workers" *
          doctest::test_suite("real_time")) {
  stir_on_eight_workers(kinds, parents_at(test_ports::free_address()));
}

TEST_CASE("a postponed frame counts towards the idle timeout until it is released") {
  testing::executor run;
  const supervised_tree tree{run.system(), "app", [](children& top) {
                               top.add<tcp::listener>(
                                   "listener",
                                   tcp::listener_options{.delimiter = "\n", .idle_timeout = 1min},
                                   top.dynamic<napper, tcp::accepted>("connections"));
                             }};
  run.run_until_idle();
  testing::tcp_peer peer{run.system(), {.delimiter = "\n"}};
  peer.write_raw("50\n9999\n0\n");
  run.advance(7min);
  CHECK(peer.read() == std::vector<std::string>{"50", "9999"});
  CHECK(peer.is_closed());
}
