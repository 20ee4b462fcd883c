// SPDX-License-Identifier: BSD-3-Clause
// Nodes of different protocols refuse each other, and only those that ran first serve.
#include "local_cluster.hpp"

#include <coppice/runtime/cluster/protocol_conflicts_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <memory>

using coppice::detail::protocol_conflicts;

TEST_CASE("a node gives way to peers of another protocol that it meets at first contact") {
  protocol_conflicts node{2};
  CHECK_FALSE(node.must_give_way());
  node.on_refusal(0);
  node.on_refusal(1);
  node.on_refusal(1);
  node.on_no_conflict(0);
  CHECK_FALSE(node.has_conflict(0));
  CHECK(node.has_conflict(1));
  CHECK(node.must_give_way());
  node.on_no_conflict(1);
  CHECK_FALSE(node.must_give_way());
}

TEST_CASE("a running node keeps serving when a peer returns with another protocol") {
  protocol_conflicts node{1};
  node.on_no_conflict(0);
  for (int attempt = 0; attempt < 2; ++attempt) {
    node.on_refusal(0);
    CHECK(node.has_conflict(0));
    CHECK_FALSE(node.must_give_way());
  }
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

  nodes.nodes[0].reset();
  REQUIRE(local::eventually([&] { return conflicts(2) == 1; }));
  CHECK(gives_way(2));
  nodes.nodes[1].reset();
  REQUIRE(local::eventually([&] { return !gives_way(2); }));
  restart_with_next_protocol(0);
  CHECK(local::eventually([&] { return nodes[0].opinion_of("gamma") == coppice::opinion::up; }));
  CHECK_FALSE(gives_way(0));
}
