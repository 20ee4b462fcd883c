// SPDX-License-Identifier: BSD-3-Clause
// An event stream that may have missed a message ends, so that its client reconnects.
#include "ledger.hpp"

#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <array>

using namespace simulated_ledger;

namespace {

struct headline {
  static constexpr std::string_view name = "test.headline";
  int desk = 0;
  static constexpr auto key = &headline::desk;
  using reply = done;
};

/// Its clients follow the node beta.
struct newsroom {
  static constexpr std::size_t alpha = 0, beta = 1, gamma = 2;
  static constexpr int desks = 12;

  newsroom()
      : cluster{1, {"alpha", "beta", "gamma"}, [this](testing::simulated_node& n, children& top) {
                  const auto topic = top.topic<headline>("news");
                  if (n.index() == alpha) news = topic;
                  if (n.index() != beta) return;
                  http::routes api;
                  api.events("/{desk}", topic);
                  router = top.add<http::router>("api", api);
                }} {}
  ~newsroom() {
    news = {};
    router = {};
  }
  newsroom(const newsroom&) = delete;
  newsroom& operator=(const newsroom&) = delete;

  template <class To, class E>
  typename E::reply ask_on(std::size_t node, const To& to, E event) {
    std::optional<testing::executor::question<E>> asked;
    cluster.run.run_on(node, [&](testing::simulated_node& n) {
      asked.emplace(n.run().begin_ask(to, std::move(event), 10s));
    });
    REQUIRE(cluster.run.advance_until([&] { return asked->answered(); }, 11s));
    return asked->take().value();
  }
  std::shared_ptr<http::stream> follow(int desk = 0) {
    return ask_on(beta, router, http::request{.method = "GET", .path = '/' + std::to_string(desk)})
        .records;
  }
  void drain(bool on) {
    auto drained = cluster.drain(beta, on);
    REQUIRE(cluster.run.advance_until([&] { return drained.answered(); }, 10s));
  }
  /// The desks' partitions are spread over all nodes.
  void check_that_new_streams_work() {
    for (int desk = 0; desk < desks; ++desk) {
      const auto stream = follow(desk);
      ask_on(alpha, news, headline{desk});
      cluster.run.advance(100ms);
      CHECK_FALSE(stream->caught_up());
      CHECK_FALSE(stream->closed());
    }
  }

  ref<headline> news;
  ref<http::request> router;
  ledger cluster;
};

}  // namespace

TEST_CASE("an event stream stays open while the cluster is healthy") {
  newsroom n;
  const auto stream = n.follow();
  n.check_that_new_streams_work();
  n.cluster.run.reset(n.alpha, n.beta);  // the session resumes, and loses nothing
  n.cluster.run.advance(30s);
  CHECK_FALSE(stream->closed());
}

TEST_CASE("a drain ends the node's event streams, and new ones until it is undrained") {
  newsroom n;
  const auto stream = n.follow();
  n.drain(true);
  n.cluster.run.advance(100ms);
  CHECK(stream->closed());
  CHECK(n.follow()->closed());
  n.drain(false);
  n.cluster.run.advance(2s);
  n.check_that_new_streams_work();
}

TEST_CASE("event streams end when a peer dies, and again when it has learned of them") {
  newsroom n;
  const auto before = n.follow();
  n.cluster.run.end(n.gamma, testing::crash::killed);
  n.cluster.run.advance(5s);
  CHECK(before->closed());
  const auto meanwhile = n.follow();
  n.cluster.run.advance(10s);
  CHECK_FALSE(meanwhile->closed());
  n.cluster.run.start(n.gamma);
  n.cluster.run.advance(5s);
  CHECK(meanwhile->closed());
  n.check_that_new_streams_work();
}

TEST_CASE("an event stream that is opened while its node is cut off ends with the partition") {
  newsroom n;
  const auto before = n.follow();
  for (const std::size_t peer : {n.alpha, n.gamma}) {
    n.cluster.run.cut(n.beta, peer);
    n.cluster.run.cut(peer, n.beta);
  }
  n.cluster.run.advance(20s);
  CHECK(before->closed());
  const auto meanwhile = n.follow();
  n.cluster.run.mend();
  n.cluster.run.advance(20s);
  CHECK(meanwhile->closed());
  n.check_that_new_streams_work();
}

TEST_CASE("event streams end after a pause of their node in which its peers gave it up") {
  newsroom n;
  const auto stream = n.follow();
  n.cluster.run.stall(n.beta, 1h);
  REQUIRE(n.cluster.run.advance_until(
      [&] { return n.cluster.run[n.alpha].opinion_of(n.beta) == opinion::unreachable; }, 1min));
  n.cluster.run.go_on(n.beta);
  n.cluster.run.advance(10s);
  CHECK(stream->closed());
  n.check_that_new_streams_work();
}
