// SPDX-License-Identifier: BSD-3-Clause
// The whole service on one thread, in virtual time, without sockets or a database.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "service.hpp"

#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <optional>
#include <string>

using namespace std::chrono_literals;
namespace http = coppice::http;

namespace {

/// The service with one auction, "a", which ends in 24 hours.
class running_service {
 public:
  running_service() {
    store_.connect(executor_);
    executor_.wall_time(std::chrono::sys_days{2030y / std::chrono::January / 1});
    start();

    const http::request creation{
        .method = "POST",
        .path = "/auctions",
        .body = R"({"id":"a","title":"vase","ends":"2030-01-02T00:00:00Z"})",
    };
    REQUIRE(call(creation).status == 201);
  }

  /// Loses everything that has not been committed, as a killed process does.
  void crash_and_restart() {
    store_.crash(executor_, tree_.value());
    start();
  }

  void advance(std::chrono::milliseconds time) { executor_.advance(time); }

  /// Returns the status of the response.
  unsigned place_bid(const std::string& idempotency_key, const std::string& body) {
    const http::request request{
        .method = "POST",
        .path = "/auctions/a/bids",
        .body = body,
        .headers = {{"idempotency-key", idempotency_key}},
    };
    return call(request).status;
  }

  /// Returns the body of the response.
  std::string get(const std::string& path) {
    return call(http::request{.method = "GET", .path = path}).body;
  }

  void get_without_waiting(const std::string& path) {
    executor_.send(api_, http::request{.method = "GET", .path = path});
  }

  std::chrono::milliseconds time_for_page(const std::string& comparisons) {
    const http::request request{
        .method = "GET",
        .path = "/auctions/a",
        .query = {{"comparisons", comparisons}},
    };
    const auto before = executor_.now();
    REQUIRE(call(request).status == 200);
    return executor_.now() - before;
  }

  bool page_has_estimate() {
    const std::string page = get("/auctions/a");
    return page.find(R"("estimate":null)") == std::string::npos;
  }

 private:
  void start() {
    const auto build = [this](coppice::children& top) { api_ = auctions::build(top); };
    tree_.emplace(executor_.system(), "auction", build);
    executor_.run_until_idle();
  }

  http::response call(const http::request& request) {
    return executor_.ask(api_, request, 10s).value();
  }

  coppice::testing::executor executor_;
  coppice::testing::memory_store store_;
  coppice::ref<http::request> api_;
  std::optional<coppice::supervised_tree> tree_;
};

}  // namespace

TEST_CASE_FIXTURE(running_service,
                  "a retried bid counts once and the winner is charged, over a crash") {
  CHECK(place_bid("r1", R"({"bidder":"ann","cents":100})") == 201);
  crash_and_restart();

  // The retry gets the first reply, although a new bid of the same amount is too low.
  CHECK(place_bid("r1", R"({"bidder":"ann","cents":100})") == 201);
  CHECK(place_bid("r2", R"({"bidder":"bo","cents":100})") == 409);
  CHECK(get("/accounts/ann") == "{\"total\":0}\n");

  advance(25h);  // past the end of the auction
  CHECK(get("/accounts/ann") == "{\"total\":100}\n");
  CHECK(get("/auctions/a/statistics") == "{\"total\":1}\n");
  CHECK(place_bid("r3", R"({"bidder":"bo","cents":200})") == 409);
}

TEST_CASE_FIXTURE(running_service, "each comparison takes 50 ms, and a page gets at most eight") {
  const auto with_one = time_for_page("1");
  CHECK(time_for_page("4") == with_one + 3 * 50ms);
  CHECK(time_for_page("1000") == with_one + 7 * 50ms);
}

TEST_CASE_FIXTURE(running_service,
                  "under overload pages lose their estimates, and get them back afterwards") {
  CHECK(page_has_estimate());

  // 500 pages a second, while the full pool can make only 80 estimates a second.
  for (int visitor = 0; visitor < 1'000; ++visitor) {
    get_without_waiting("/auctions/a");
    advance(2ms);
  }
  advance(1s);
  CHECK_FALSE(page_has_estimate());

  advance(10s);  // longer than the mode's `recover_after`
  CHECK(page_has_estimate());
}
