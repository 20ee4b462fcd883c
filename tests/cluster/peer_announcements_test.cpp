// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/peer_announcements_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <utility>
#include <vector>

using coppice::hosted_group;
using coppice::hosting;
using coppice::opinion;
using coppice::detail::group_kind;
using coppice::detail::peer_announcements;

namespace {

constexpr std::size_t first_peer = 0, second_peer = 1;

hosted_group stock() { return {.path = "/shop/stock", .copies = 2}; }
hosted_group news(std::uint64_t gaps = 0) {
  return {.path = "/shop/news", .copies = 1, .kind = group_kind::channel, .gaps = gaps};
}

/// Two peers that are up, and have announced nothing.
struct two_peers {
  two_peers() {
    peers.on_status(first_peer, opinion::up, "first");
    peers.on_status(second_peer, opinion::up, "first");
  }
  bool has_met(std::uint64_t registration) const {
    return peers.has_met_peers(registration,
                               [](const std::string& node) { return node == "delta"; });
  }

  peer_announcements peers{{"beta", "delta"}};
};

}  // namespace

TEST_CASE_FIXTURE(two_peers, "a drained peer is listed, but gets no requests") {
  peers.on_announcement(first_peer, {.node = "beta", .groups = {stock()}, .leaving = true});
  peers.on_announcement(second_peer, {.node = "delta", .groups = {stock()}, .stalled_shards = 4});
  const auto places = peers.places_of("/shop/stock");
  REQUIRE(places.size() == 2);
  CHECK(places[0].leaving);
  CHECK(places[1].node == "delta");
  const auto routes = peers.routes_to("/shop/stock", true);
  REQUIRE(routes.size() == 1);
  CHECK(routes[0].peer == second_peer);
  CHECK(peers.stalled_shards(routes[0].peer) == 4);
  CHECK(peers.drained("/shop/stock") == 1);
  CHECK(peers.places_of("/shop/other").empty());
}

TEST_CASE_FIXTURE(two_peers, "only ready peers that share a group contribute their builds") {
  const auto is_local = [](const std::string&) { return true; };
  peers.on_announcement(first_peer, {.node = "beta", .groups = {stock()}, .build = 7});
  peers.on_announcement(second_peer, {.node = "delta", .groups = {news()}, .build = 8});
  CHECK(peers.peer_builds(is_local) == std::set<std::uint64_t>{7});
  CHECK(peers.peer_builds([](const std::string&) { return false; }).empty());
  CHECK(peers.served().groups == std::set<std::string>{"stock"});
  CHECK(peers.served().queues.empty());
  peers.on_announcement(first_peer,
                        {.node = "beta", .groups = {stock()}, .ready = false, .build = 7});
  CHECK(peers.peer_builds(is_local).empty());
  CHECK(peers.catalogs().at(first_peer).serves.empty());
}

TEST_CASE_FIXTURE(two_peers,
                  "a peer is met when it has confirmed the group and announced its own") {
  CHECK_FALSE(has_met(1));
  peers.on_reply(first_peer, 1, 1, {.announces = true});
  CHECK_FALSE(has_met(1));
  peers.on_announcement(first_peer, {.node = "beta", .groups = {}});
  CHECK(has_met(1));
  CHECK_FALSE(has_met(2));
  peers.on_lost_reply(first_peer);
  CHECK_FALSE(has_met(1));
}

TEST_CASE_FIXTURE(two_peers, "a reply shows which channels may have missed the peer's events") {
  const auto has_gap = [this](std::uint64_t confirmed, std::uint32_t session, std::uint64_t of) {
    const auto missed = peers.on_reply(first_peer, confirmed, session, {});
    return missed && missed->runs("/shop/news") && missed->has_gap(of);
  };
  peers.on_announcement(first_peer, {.node = "beta", .groups = {news()}});
  REQUIRE(has_gap(1, 1, 1));
  SUBCASE("none without a change") { CHECK_FALSE(has_gap(1, 1, 1)); }
  SUBCASE("all in a new session") { CHECK(has_gap(1, 2, 1)); }
  SUBCASE("a new channel") { CHECK(has_gap(2, 1, 2)); }
  SUBCASE("no older channel beside a new one") { CHECK_FALSE(has_gap(2, 1, 1)); }
}

TEST_CASE_FIXTURE(two_peers, "after a partition, only the same process gets a channel's events") {
  const hosting said{.node = "beta", .groups = {stock(), news()}};
  peers.on_announcement(first_peer, said);
  CHECK(peers.on_status(first_peer, opinion::unreachable, "first").has_value());
  CHECK_FALSE(peers.on_status(first_peer, opinion::unreachable, "first").has_value());
  CHECK(peers.channel_peers("/shop/news").empty());
  CHECK_FALSE(peers.find_group("/shop/stock").is_announced);
  SUBCASE("the same process") {
    peers.on_status(first_peer, opinion::up, "first");
    CHECK(peers.channel_peers("/shop/news") == std::vector{first_peer});
    CHECK(peers.routes_to("/shop/stock", true).empty());
    CHECK(peers.on_announcement(first_peer, said).has_returned);
  }
  SUBCASE("a new process") {
    peers.on_status(first_peer, opinion::up, "second");
    CHECK(peers.channel_peers("/shop/news").empty());
    CHECK_FALSE(peers.on_announcement(first_peer, said).has_returned);
  }
}

TEST_CASE_FIXTURE(two_peers, "an announcement affects only the groups that have changed") {
  peers.on_announcement(first_peer, {.node = "beta", .groups = {stock(), news()}});
  CHECK_FALSE(
      peers.on_announcement(first_peer, {.node = "beta", .groups = {stock(), news()}}).is_any());
  const auto change =
      peers.on_announcement(first_peer, {.node = "beta", .groups = {stock(), news(1)}});
  CHECK(change.affects("/shop/news", true));
  CHECK(change.has_gap("/shop/news"));
  CHECK_FALSE(change.affects("/shop/stock", false));
}

TEST_CASE_FIXTURE(two_peers, "a drain waits for the peers that are up") {
  peers.on_drain_known(first_peer, peers.drain_step());
  CHECK_FALSE(peers.is_drain_known());
  peers.on_status(second_peer, opinion::suspect, "first");
  CHECK(peers.is_drain_known());
  peers.reset_drain();
  CHECK_FALSE(peers.is_drain_known());
}
