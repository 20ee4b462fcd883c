// SPDX-License-Identifier: BSD-3-Clause
// What stands behind an event that a keyed group has sent on: its bytes never change.
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/wire/exchange_private.hpp>

#include <doctest/doctest.h>

#include <string>
#include <vector>

using namespace coppice::detail;
using coppice::wire::get_route;
using coppice::wire::put_route;

namespace {

struct looked {};
struct look {
  static constexpr std::string_view name = "test.look";
  std::string at;
  static constexpr auto key = &look::at;
  using reply = looked;
};

struct carrier final : answer_sink {
  explicit carrier(call_mark m) : sent(m) {}
  void answered(request* x) noexcept override { destroy(x); }
  const call_mark* mark() const noexcept override { return &sent; }
  call_mark sent;
};

std::vector<std::byte> route_of(const node& x) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  put_route(to, x);
  return bytes;
}
std::vector<std::byte> bytes(std::initializer_list<int> all) {
  std::vector<std::byte> made;
  for (const int b : all) made.push_back(static_cast<std::byte>(b));
  return made;
}
bool read(const std::vector<std::byte>& from, node& into) {
  reader r{from, 1'000};
  coppice::wire::route found;
  const bool good = get_route(r, into.type->kind == node_kind::request, found);
  apply_route(found, into, "beta");
  return good;
}

}  // namespace

TEST_CASE("an ask tells its number, the oldest one, and which it follows") {
  carrier c{{.from = "alpha", .number = 300, .oldest = 5, .after = 7, .follows_one_way = true}};
  request_node<look> x{look{"a"}};
  CHECK(route_of(x).empty());
  x.from(&c);
  const auto sent = route_of(x);
  CHECK(sent == bytes({0x94, 0xcd, 0x01, 0x2c, 0x05, 0x07, 0xc3}));

  auto* const there = new request_node<look>{look{"a"}};
  there->from(&c);
  REQUIRE(read(sent, *there));
  REQUIRE(there->mark());
  CHECK(there->mark()->from == "beta");
  CHECK(there->mark()->number == 300);
  CHECK(there->mark()->oldest == 5);
  CHECK(there->mark()->after == 7);
  CHECK(there->mark()->follows_one_way);
  answer_failed(there, coppice::errc::failed, nullptr);
}

TEST_CASE(
    "a queue's delivery tells its lane and number besides, and a group the key that it chose") {
  carrier c{{.from = "alpha", .number = 3, .oldest = 2, .after = 1}};
  c.sent.lane = "q/7";
  c.sent.event = 200;
  c.sent.key = "5";
  request_node<look> x{look{"a"}};
  x.from(&c);
  const auto sent = route_of(x);
  CHECK(sent == bytes({0x97, 3, 2, 1, 0xc2, 0xa3, 'q', '/', '7', 0xcc, 200, 0xa1, '5'}));
  auto* const there = new request_node<look>{look{"a"}};
  there->from(&c);
  REQUIRE(read(sent, *there));
  CHECK(there->mark()->lane == "q/7");
  CHECK(there->mark()->event == 200);
  CHECK(there->mark()->key == "5");
  answer_failed(there, coppice::errc::failed, nullptr);
  c.sent.number = 0;  // no group has sent it on yet
  CHECK(route_of(x).size() == sent.size());
  CHECK_FALSE(c.sent.is_sent_on());
}

TEST_CASE("a delivery appends its timeout and progress, and a newer event its schema") {
  coppice::testing::executor run;
  carrier c{{.from = {}, .lane = "q/7", .event = 20}};
  c.sent.delivery = std::make_shared<attempt>(core_of(run.system()), 0, 100,
                                              delivery_progress{4, 5, 6, 7, {{8, 9}}, 10, 11});
  request_node<look> x{look{"a"}};
  x.from(&c);
  std::vector<std::byte> sent;
  writer to{sent};
  put_route(to, x, coppice::wire::event_schema{"{s}", "ab"});
  CHECK(sent == bytes({0x9b, 0,    0,   0,    0xc2, 0xa3, 'q', '/',  '7',  20,   0xa0,
                       0xc2, 0xc2, 100, 0x97, 4,    5,    6,   7,    0x91, 0x92, 8,
                       9,    10,   11,  0xa3, '{',  's',  '}', 0xa2, 'a',  'b'}));
  reader from{sent, 1'000};
  coppice::wire::route found;
  REQUIRE(get_route(from, true, found));
  CHECK(found.timeout == 100);
  CHECK(found.progress.settled == c.sent.delivery->progress.settled);
  CHECK(found.progress.key == 10);
  CHECK(found.progress.follows == 11);
  CHECK(found.schema.value().names == "ab");
}

TEST_CASE("without that an ask is an ordinary one, and what is appended later is passed over") {
  carrier c{{}};
  auto* x = new request_node<look>{look{"a"}};
  x->from(&c);
  REQUIRE(read({}, *x));
  CHECK(x->mark() == &c.sent);
  REQUIRE(read(bytes({0x95, 1, 1, 0, 0xc2, 0xc0}), *x));
  CHECK(x->mark()->number == 1);
  answer_failed(x, coppice::errc::failed, nullptr);
  x = new request_node<look>{look{"a"}};
  x->from(&c);
  CHECK_FALSE(read(bytes({0x92, 1, 1}), *x));
  answer_failed(x, coppice::errc::failed, nullptr);
}

TEST_CASE("a one-way event says whether it was forwarded, and whether it has waited") {
  event_node<look> x{look{"a"}};
  CHECK(route_of(x).empty());
  REQUIRE(read(bytes({1}), x));
  CHECK(forwarding_of(x) == forwarding::direct);
  CHECK(route_of(x) == bytes({1}));
  REQUIRE(read(bytes({2}), x));
  CHECK(forwarding_of(x) == forwarding::held);
  CHECK(route_of(x) == bytes({2}));
  CHECK_FALSE(read(bytes({4}), x));
}

TEST_CASE("a request says whether it has waited in its sender's group") {
  carrier c{{.from = "alpha", .number = 3, .oldest = 2, .after = 1, .was_held = true}};
  request_node<look> x{look{"a"}};
  x.from(&c);
  const auto sent = route_of(x);
  CHECK(sent == bytes({0x9b, 3, 2, 1, 0xc2, 0xa0, 0, 0xa0, 0xc2, 0xc3, 0, 0x90}));
  auto* const there = new request_node<look>{look{"a"}};
  there->from(&c);
  REQUIRE(read(sent, *there));
  CHECK(forwarding_of(*there) == forwarding::held);
  answer_failed(there, coppice::errc::failed, nullptr);
}
