// SPDX-License-Identifier: BSD-3-Clause
// The whole service on one thread, in virtual time, without sockets or a database.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "auction.hpp"

#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
namespace http = coppice::http;

namespace {

struct service {
  service() {
    store.connect(run);
    run.wall_time(std::chrono::sys_days{std::chrono::year{2030} / 1 / 1});
    start();
    REQUIRE(post("/auctions", R"({"id":"a","title":"vase","ends":"2030-01-02T00:00:00Z"})") == 201);
  }
  void start() {
    tree.emplace(run.system(), "auction", [this](auto& top) { api = auctions::build(top); });
    run.run_until_idle();
  }
  unsigned post(const char* path, const char* body, const char* key = "none") {
    const http::request asked{
        .method = "POST", .path = path, .body = body, .headers = {{"idempotency-key", key}}};
    return run.ask(api, asked, 10s).value().status;
  }
  std::string get(const char* path) {
    return run.ask(api, http::request{.method = "GET", .path = path}, 10s).value().body;
  }

  coppice::testing::executor run;
  coppice::testing::memory_store store;
  coppice::ref<http::request> api;
  std::optional<coppice::supervised_tree> tree;
};

}  // namespace

TEST_CASE("a retried bid counts once and the winner is charged, over a crash") {
  service s;
  CHECK(s.post("/auctions/a/bids", R"({"bidder":"ann","cents":100})", "r1") == 201);
  s.store.crash(s.run, s.tree.value());
  s.start();
  CHECK(s.post("/auctions/a/bids", R"({"bidder":"ann","cents":100})", "r1") == 201);
  CHECK(s.post("/auctions/a/bids", R"({"bidder":"bo","cents":100})", "r2") == 409);
  CHECK(s.get("/accounts/ann") == "{\"total\":0}\n");

  s.run.advance(25h);
  CHECK(s.get("/accounts/ann") == "{\"total\":100}\n");
  CHECK(s.get("/auctions/a/statistics") == "{\"total\":1}\n");
  CHECK(s.post("/auctions/a/bids", R"({"bidder":"bo","cents":200})", "r3") == 409);
}

TEST_CASE("under overload pages lose their estimates, and get them back afterwards") {
  service s;
  const auto has_estimate = [&s] {
    return s.get("/auctions/a").find("\"estimate\":null") == std::string::npos;
  };
  CHECK(has_estimate());
  // 500 pages a second, for a pool that can grow to 80.
  for (int n = 0; n < 1'000; ++n) {
    s.run.send(s.api, http::request{.method = "GET", .path = "/auctions/a"});
    s.run.advance(2ms);
  }
  s.run.advance(1s);
  CHECK_FALSE(has_estimate());
  s.run.advance(10s);
  CHECK(has_estimate());
}
