// SPDX-License-Identifier: BSD-3-Clause
// Frames that a program's function finds.
#include "virtual_service.hpp"

#include <coppice/actors/detail/failure_account_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>

using namespace tcp_tests;
using coppice::testing::tcp_peer;

namespace {

/// A netstring, such as `5:hello,`.
coppice::result<std::size_t> find_netstring(std::string_view bytes) {
  const std::size_t digits = bytes.substr(0, 9).find_first_not_of("0123456789");
  if (digits == bytes.npos && bytes.size() < 9) return std::size_t{0};
  if (digits == 0 || digits == bytes.npos || bytes[digits] != ':')
    return coppice::error{coppice::errc::invalid, "expected a length and a colon"};
  return digits + 1 + std::stoul(std::string{bytes.substr(0, digits)}) + 1;
}

/// Finds a semicolon, and counts the bytes that it has read.
struct statement_finder {
  std::size_t operator()(std::string_view bytes) {
    while (position < bytes.size()) {
      ++*steps;
      if (bytes[position] == '!') throw std::runtime_error{"planted"};
      if (bytes[position++] == ';') return std::exchange(position, 0);
    }
    return 0;
  }

  std::shared_ptr<std::size_t> steps = std::make_shared<std::size_t>(0);
  std::size_t position = 0;
};

struct refusing_screen final : coppice::detail::message_screen {
  std::optional<coppice::error> refusal_of(const coppice::detail::cell&,
                                           coppice::detail::running_message& x) override {
    if (x.hash() != refused) return std::nullopt;
    return coppice::error{coppice::errc::quarantined, "planted"};
  }
  std::optional<coppice::error> refusal_of_start(const coppice::detail::cell&, bool) override {
    return std::nullopt;
  }
  std::uint32_t process_id() const noexcept override { return 0; }
  bool explains_death(std::uint32_t) override { return false; }
  bool explains_recent_death() override { return false; }
  std::string recent_stalls() override { return {}; }

  std::uint64_t refused = 0;
};

}  // namespace

TEST_CASE("a function's frames are delivered whole, until one is invalid, too long or unfinished") {
  service s{{.idle_timeout = 10s, .find_frame = find_netstring}};
  tcp_peer peer = s.connect();
  CHECK(s.say(peer, {"1:a,5:hel"}) == strings{"1:a,"});
  CHECK(s.say(peer, {"lo,0:,1"}) == strings{"5:hello,0:,"});
  std::string reason;
  SUBCASE("invalid") {
    CHECK(s.say(peer, {":b,x"}) == strings{"1:b,"});
    reason = "invalid_frame";
  }
  SUBCASE("too long") {
    s.say(peer, {"048576:"});
    reason = "frame_too_large";
  }
  SUBCASE("cut off") {
    peer.half_close();
    reason = "incomplete_frame";
  }
  SUBCASE("too slow") {
    for (int i = 0; i < 4; ++i) {
      s.say(peer, {"0"});
      s.run.advance(3s);
    }
    reason = "idle";
  }
  s.run.advance(1s);
  CHECK(s.closes.text() == reason);
  CHECK(s.closed(reason.c_str()) == 1);
}

TEST_CASE("each connection has its own copy of the function, so single bytes take linear time") {
  const statement_finder finder;
  service s{{.max_frame_bytes = 1'000, .find_frame = finder}};
  const auto copies = finder.steps.use_count();
  tcp_peer slow = s.connect(), other = s.connect();
  for (int i = 0; i < 999; ++i) s.say(slow, {"x"});
  CHECK(s.say(other, {"a;"}) == strings{"a;"});
  CHECK(s.say(slow, {";"}) == strings{std::string(999, 'x') + ';'});
  CHECK(*finder.steps == 1'002);

  s.say(slow, {std::string(1'001, 'x')});
  CHECK(s.say(other, {"b;!"}) == strings{"b;"});
  CHECK(s.closes.text() == "frame_too_large none");
  CHECK(s.home().failures->count(coppice::detail::failure_type::crash) == 1);
  CHECK(finder.steps.use_count() == copies);
}

TEST_CASE("a function's pipelined frames wait while the peer does not read the replies") {
  service s{{.find_frame = statement_finder{}}};
  tcp_peer peer = s.connect();
  peer.set_reading(false);
  s.say(peer, strings(200, "send 100000;"));
  peer.half_close();
  s.run.advance(2min);
  peer.set_reading(true);
  s.run.advance(1s);
  CHECK(peer.read().at(0).size() == 20'000'000);
  CHECK(s.closes.text() == "peer_closed");
}

TEST_CASE("the quarantine can identify and refuse the input of a function") {
  const auto screen = std::make_shared<refusing_screen>();
  int calls = 0;
  service s{{.find_frame = [&](std::string_view bytes) {
    if (++calls == 1)
      screen->refused = coppice::detail::this_worker.running->current_message().hash();
    return bytes.size();
  }}};
  tcp_peer peer = s.connect();
  s.say(peer, {"poison"});
  REQUIRE(screen->refused != 0);
  s.home().screen = screen;
  s.home().is_screening = true;
  CHECK(s.serves(peer));
  CHECK(s.say(peer, {"poison"}).empty());
  CHECK(calls == 2);
  CHECK(s.closes.text() == "quarantined");
}
