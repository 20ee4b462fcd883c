// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/optional_peers_private.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using coppice::opinion;
using coppice::detail::optional_peers;

namespace {

constexpr coppice::detail::peer_index required = 0, first = 1, second = 2;
constexpr optional_peers::time_point start{};

}  // namespace

TEST_CASE(
    "an optional peer is absent before it connects and after it leaves; a required one never") {
  optional_peers peers{{false, true, true}};
  CHECK_FALSE(peers.is_absent(required, start));
  CHECK(peers.is_absent(first, start));
  peers.on_opinion(first, opinion::up, start);
  CHECK_FALSE(peers.is_absent(first, start));
  CHECK(peers.running() == std::vector{first});
  CHECK(peers.take_report_due());
  CHECK_FALSE(peers.take_report_due());
  peers.on_opinion(first, opinion::left, start);
  peers.on_opinion(required, opinion::left, start);
  CHECK(peers.is_absent(first, start));
  CHECK_FALSE(peers.is_absent(required, start));
  CHECK(peers.running().empty());
}

TEST_CASE("an optional peer that disappears is lost for 15 minutes, and then absent") {
  optional_peers peers{{false, true, true}};
  peers.on_opinion(first, opinion::up, start);
  peers.on_opinion(first, opinion::unreachable, start + 1h);
  CHECK_FALSE(peers.is_absent(first, start + 1h + 14min));
  CHECK(peers.is_absent(first, start + 1h + 15min));
}

TEST_CASE("a peer is expected for as long as a connected one reports it") {
  optional_peers peers{{false, true, true}};
  peers.on_report(required, {first, second});
  peers.on_report(required, {second});
  CHECK(peers.is_absent(first, start));
  CHECK_FALSE(peers.is_absent(second, start));
  peers.on_opinion(required, opinion::unreachable, start);
  CHECK(peers.is_absent(second, start));
}
