// SPDX-License-Identifier: BSD-3-Clause
// Nodes of different protocols refuse each other, and only those that ran first serve.
#include "local_cluster.hpp"

#include <coppice/runtime/cluster/protocol_conflicts_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <memory>

using coppice::detail::protocol_conflicts;

TEST_CASE("a starting node gives way until no peer of another protocol is left") {
  protocol_conflicts node{2};
  CHECK_FALSE(node.must_give_way());
  node.on_stopped(0);
  node.on_refusal(1);
  CHECK(node.must_give_way());
  SUBCASE("although the peers restart one after the other") {
    node.on_refusal(0);
    node.on_stopped(1);
  }
  SUBCASE("although a peer has the node's own protocol") { node.on_session(0, false); }
  CHECK(node.must_give_way());
  node.on_stopped(0);
  node.on_stopped(1);
  CHECK_FALSE(node.must_give_way());
  CHECK(node.is_established());
}

TEST_CASE("a node serves while its peers are silent, and gives way when they return") {
  for (const bool is_optional : {false, true}) {
    protocol_conflicts node{2};
    if (is_optional) node.on_refusal(0);
    for (int attempt = 0; attempt < 2; ++attempt)
      for (const std::size_t peer : {0U, 1U}) node.on_silence(peer, is_optional);
    CHECK_FALSE(node.must_give_way());
    node.on_refusal(0);
    CHECK(node.must_give_way());
  }
}

TEST_CASE("a silent peer that has shown another protocol keeps a node from being established") {
  for (const bool is_optional : {false, true}) {
    protocol_conflicts node{2};
    node.on_refusal(0);
    node.on_refusal(1);
    node.on_silence(0, is_optional);
    node.on_stopped(1);
    node.on_silence(0, is_optional);
    CHECK_FALSE(node.is_established());
    node.on_stopped(0);
    CHECK(node.is_established());
  }
}

TEST_CASE("an established node keeps serving when a peer starts with another protocol") {
  protocol_conflicts node{2};
  node.on_session(0, false);
  SUBCASE("the peer was connected") { node.on_session(1, false); }
  SUBCASE("its machine was off") { node.on_silence(1, false); }
  SUBCASE("the node has joined an established peer") {
    node.on_refusal(1);
    node.on_session(0, true);
  }
  node.on_refusal(1);
  CHECK(node.has_conflict(1));
  CHECK_FALSE(node.must_give_way());
}

TEST_CASE("optional peers that were never seen do not keep a node from being established") {
  protocol_conflicts node{3};
  for (const std::size_t peer : {0U, 1U, 2U}) node.on_silence(peer, true);
  CHECK(node.is_established());
}

TEST_CASE("a rolling update to another protocol halts at its first node, until the others stop" *
          doctest::test_suite("real_time")) {
  local::cluster nodes{3};
  REQUIRE(nodes.all_up());
  const auto restart_with_next_protocol = [&nodes](std::size_t i) {
    nodes.nodes[i].reset();
    nodes.nodes[i] = std::make_unique<local::node>(
        nodes.entries, nodes.entries[i].name, [](coppice::cluster_options& x) { ++x.protocol; });
    REQUIRE(nodes[i].shell().start());
  };
  const auto gives_way = [&nodes](std::size_t i) { return nodes[i].shell().hosts().gives_way(); };
  const auto conflicts = [&nodes](std::size_t i) {
    return nodes[i].shell().protocol_problems().size();
  };

  restart_with_next_protocol(2);
  REQUIRE(local::eventually([&] { return conflicts(0) + conflicts(1) + conflicts(2) == 4; }));
  CHECK(gives_way(2));
  CHECK_FALSE(gives_way(0));
  CHECK_FALSE(gives_way(1));
  CHECK(nodes[0].logged("stop all nodes before you start the new release"));
  CHECK(nodes[0].opinion_of("gamma") != coppice::opinion::up);

  // A node of the running protocol can still be restarted.
  nodes.nodes[0].reset();
  nodes.nodes[0] = nodes.make(0);
  REQUIRE(nodes[0].shell().start());
  REQUIRE(local::eventually(
      [&] { return conflicts(0) == 1 && nodes[0].opinion_of("beta") == coppice::opinion::up; }));
  CHECK_FALSE(gives_way(0));

  nodes.nodes[0].reset();
  REQUIRE(local::eventually([&] { return conflicts(2) == 1; }));
  CHECK(gives_way(2));
  nodes.nodes[1].reset();
  REQUIRE(local::eventually([&] { return !gives_way(2); }));
  restart_with_next_protocol(0);
  CHECK(local::eventually([&] { return nodes[0].opinion_of("gamma") == coppice::opinion::up; }));
  CHECK_FALSE(gives_way(0));
}
