// SPDX-License-Identifier: BSD-3-Clause
#include "local_cluster.hpp"
#include "record_flow.hpp"

#include <doctest/doctest.h>

#include <thread>

using namespace coppice;
using namespace std::chrono_literals;
using local::eventually;

namespace {

member seen(local::node& by, std::size_t which) { return by.cluster->members().at(which); }

}  // namespace

TEST_CASE("an opinion's age is told apart from a peer's silence") {
  local::cluster c{2};
  REQUIRE(c.all_up());
  // Heard every 100 ms, and up for all the time.
  CHECK(eventually([&] { return seen(c[0], 1).since > 1s; }));
  CHECK(seen(c[0], 1).silent_for < seen(c[0], 1).since);
  const auto of_peer = seen(c[0], 1).since;  // first, because both ages grow
  CHECK(seen(c[0], 0).since >= of_peer);
}

TEST_CASE("the longer a peer is silent, the more surprising that is") {
  local::cluster c{2};
  REQUIRE(c.all_up());
  c.nodes[1].reset();
  REQUIRE(eventually([&] { return c[0].opinion_of("beta") == opinion::left; }));
  CHECK(eventually([&] { return seen(c[0], 1).phi > 100; }));
}

TEST_CASE("heartbeats go on while deep mailboxes occupy all workers") {
  record_flow::ledger book;
  local::cluster c{2, [](cluster_options& o) { o.liveness = {}; }};
  REQUIRE(c.all_up());
  // Each worker stays in one slice for 6.4 s, which exceeds the default limit of silence.
  const record_flow::stage::hook slowly = [](auto&) { std::this_thread::sleep_for(100ms); };
  for (int i = 0; i < 2; ++i) {
    const auto slow = c[0].system->spawn<record_flow::stage>({.id = "slow"}, &book,
                                                             ref<record_flow::record>{}, slowly);
    for (int k = 0; k < 9'000; ++k) c[0].outside().send(slow, record_flow::record{});
  }
  REQUIRE(local::eventually([&] { return book.handled >= 120; }));
  CHECK_FALSE(c[1].logged("node alpha is unreachable"));
}
