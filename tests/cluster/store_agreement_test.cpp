// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/store_agreement_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <random>
#include <set>
#include <string>
#include <vector>

using namespace std::chrono_literals;
using coppice::store_agreement;
using verdict = store_agreement::verdict;

TEST_CASE("a node uses its store once every peer has answered, also without a store") {
  store_agreement node{2};
  node.propose("file", 10);
  node.hear(0, {});
  node.settle(0);
  CHECK(node.decision() == verdict::undecided);
  node.settle(1);
  CHECK(node.decision() == verdict::admitted);
}

TEST_CASE("one serving peer decides at once, whatever the clocks say") {
  for (const std::string own : {"file", "etcd"}) {
    store_agreement node{2};
    node.hear(1, {"file", 99, true});
    node.propose(own, 10);
    CHECK(node.decision() == (own == "file" ? verdict::admitted : verdict::refused));
  }
}

TEST_CASE("a rolling restart cannot change the store") {
  store_agreement first{1}, last{1};
  first.propose("etcd", 10);
  first.hear(0, {"file", 1, true});
  first.lose(0);
  last.propose("etcd", 20);
  last.hear(0, first.announcement());
  last.settle(0);
  CHECK(first.decision() == verdict::refused);
  CHECK(last.decision() == verdict::refused);
}

TEST_CASE("of two stores that were established during a partition the earlier remains") {
  store_agreement early{1}, late{1};
  early.propose("b", 10);
  late.propose("a", 20);
  early.settle(0);
  late.settle(0);
  REQUIRE(late.decision() == verdict::admitted);
  early.hear(0, late.announcement());
  late.hear(0, early.announcement());
  CHECK(early.decision() == verdict::admitted);
  CHECK(late.decision() == verdict::refused);
}

TEST_CASE("a node that has missed a migration yields to the majority") {
  store_agreement stale{2}, migrated{2};
  stale.propose("file", 10);
  stale.hear(0, {"file", 10, true, true});
  stale.hear(1, {"file", 10, true, true});
  migrated.propose("etcd", 20);
  migrated.hear(0, {"etcd", 20, true, true});
  for (const std::size_t peer : {0U, 1U}) {
    migrated.hear(1, stale.announcement());
    stale.hear(peer, migrated.announcement());
  }
  CHECK(migrated.decision() == verdict::admitted);
  CHECK(stale.decision() == verdict::refused);
}

TEST_CASE("a node that learns its store's identity late keeps its precedence") {
  store_agreement node{1};
  node.propose("", 10);
  node.hear(0, {"other", 20, true});
  CHECK(node.decision() == verdict::admitted);
  CHECK(node.announcement().id.empty());
  node.propose("file", 30);
  CHECK(node.announcement() == coppice::store_announcement{"file", 10, true, true});
}

TEST_CASE("the proposal of a peer that has died blocks no node") {
  store_agreement node{1};
  node.propose("a", 20);
  node.hear(0, {"b", 10});
  node.settle(0);
  CHECK(node.decision() == verdict::undecided);
  node.lose(0);
  CHECK(node.decision() == verdict::admitted);
}

TEST_CASE("a node is cut off from the store only while a peer reaches it") {
  const store_agreement::time_point start{};
  store_agreement node{1};
  node.propose("a", 20);
  node.hear(0, {"a", 10, true, false});
  node.observe(false, start);
  node.observe(false, start + 60s);
  CHECK_FALSE(node.is_cut_off());
  node.hear(0, {"a", 10, true, true});
  node.observe(false, start + 61s);
  CHECK_FALSE(node.is_cut_off());
  node.observe(false, start + 66s);
  CHECK(node.is_cut_off());
  node.observe(true, start + 67s);
  CHECK_FALSE(node.is_cut_off());
}

TEST_CASE("nodes that start together never serve two stores, in any order of messages") {
  constexpr std::size_t count = 4;
  for (unsigned seed = 0; seed < 500; ++seed) {
    std::mt19937 random{seed};
    std::vector<store_agreement> nodes(count, store_agreement{count});
    std::vector<std::function<void()>> pending;
    const auto announce = [&](std::size_t from) {
      for (std::size_t to = 0; to < count; ++to)
        pending.emplace_back([&, from, to, said = nodes[from].announcement()] {
          nodes[to].hear(from, said);
          pending.emplace_back([&, from, to, reply = nodes[to].announcement()] {
            nodes[from].hear(to, reply);
            nodes[from].settle(to);
          });
        });
    };
    std::set<std::string> served;
    const auto deliver = [&] {
      while (!pending.empty()) {
        std::swap(pending[random() % pending.size()], pending.back());
        const auto step = std::move(pending.back());
        pending.pop_back();
        step();
        for (const store_agreement& node : nodes)
          if (node.decision() == verdict::admitted) served.insert(node.announcement().id);
      }
    };
    for (std::size_t i = 0; i < count; ++i)
      pending.emplace_back([&, i] {
        nodes[i].propose(std::to_string(random() % 3), random() % 5);
        announce(i);
      });
    deliver();
    for (std::size_t i = 0; i < count; ++i) announce(i);
    deliver();
    const auto undecided = [](const store_agreement& n) {
      return n.decision() == verdict::undecided;
    };
    CAPTURE(seed);
    REQUIRE(served.size() == 1);
    REQUIRE(std::none_of(nodes.begin(), nodes.end(), undecided));
  }
}

TEST_CASE("absent nodes of a range do not count against the majority") {
  store_agreement node{30};
  for (std::size_t peer = 2; peer < 30; ++peer) node.mark_optional(peer);
  node.propose("file", 20);
  node.hear(0, {"file", 20, true, true});
  REQUIRE(node.decision() == verdict::admitted);
  node.hear(1, {"other", 10, true, true});
  CHECK(node.decision() == verdict::admitted);
}
