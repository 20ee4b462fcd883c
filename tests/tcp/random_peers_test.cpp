// SPDX-License-Identifier: BSD-3-Clause
// Peers that do anything in any order.
#include "virtual_service.hpp"

#include <coppice/actors/postpone.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>

#include <doctest/doctest.h>

#include <random>
#include <string>
#include <string_view>

using namespace tcp_tests;

namespace {

/// A frame is a letter that says what to do, and its number.
class erratic : public coppice::actor<tcp::frame, tcp::half_closed, filler> {
 public:
  erratic(history* faults, const tcp::accepted& a) : faults_(*faults), socket_(a.socket) {}

  coppice::task<> on(const tcp::frame& f) {
    if (std::stoi(f.bytes.substr(1)) != next_++) faults_.add("gap");
    if (has_closed_) faults_.add("stale");
    const char order = f.bytes[0];
    if (order == 'w' || order == 'r') socket_.write(std::string(200'000, 'x'));
    if (order == 'h') socket_.half_close();
    if (order == 'p') coppice::postpone<tcp::frame>(*this, true);
    if (order == 'c') closes_ = true;
    send(self(), filler{});
    if (order != 'r') co_return;
    auto sending = socket_.room(*this);
    const auto sent = co_await sending;
  }
  coppice::task<> on(const filler&) {
    auto waiting = pause(50ms);
    co_await waiting;
    socket_.write("tick");
    if (closes_) socket_.close();
    has_closed_ = closes_;
    coppice::postpone<tcp::frame>(*this, false);
  }
  void on(const tcp::half_closed&) { closes_ = true; }

 private:
  history& faults_;
  tcp::socket socket_;
  int next_ = 0;
  bool closes_ = false, has_closed_ = false;
};

}  // namespace

TEST_CASE("whatever a peer does, frames have no gap, and the connection and its buffers end") {
  for (unsigned seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    tcp::listener_options options{.max_unsent_bytes = mib, .idle_timeout = 2s, .flush_timeout = 1s};
    if (seed % 2 == 0) options.delimiter = "\n";
    else options.find_frame = [](std::string_view bytes) { return bytes.find('\n') + 1; };
    service_of<erratic> s{options, {.child = {.capacity = 1 + seed % 3}}};
    const auto budget = coppice::detail::buffer_budget::of(s.home());
    budget->on_reading(seed % 5 * mib, 0);
    coppice::testing::tcp_peer peer = s.connect();
    for (int step = 0, sent = 0; step < 40; ++step) {
      const auto choice = random() % 40;
      if (choice < 20)
        peer.write_raw("wwwwwrrrrppppp----hc"[choice] + std::to_string(sent++) + '\n');
      else if (choice < 25) peer.set_reading(random() % 2 == 0);
      else if (choice == 25) peer.half_close();
      else if (choice == 26) peer.reset();
      else s.run.advance(static_cast<int>(random() % 100) * 1ms);
    }
    s.run.advance(10s);
    CHECK(s.closes.text() == "");
    CHECK(s.metric("connections") == 0);
    CHECK(budget->held_bytes() == 0);
  }
}
