// SPDX-License-Identifier: BSD-3-Clause
// The whole service in virtual time, with an actor in place of the HTTP client.
#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#include "service.hpp"

#include <coppice/actors/reentrant.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <map>
#include <optional>
#include <set>
#include <string>

using namespace travel;
using doctest::Contains;

namespace {

struct provider_books {
  std::map<std::string, std::set<std::string>> keys;  ///< the idempotency keys, by path
  std::chrono::milliseconds delay{0};  ///< between a call's effect and its response
  unsigned status = 200;
};

class fake_provider : public coppice::reentrant_actor<http::fetch> {
 public:
  explicit fake_provider(provider_books* books) : books_(*books) {}

  coppice::task<http::response> on(const http::fetch& call) {
    books_.keys[call.url].insert(call.headers.front().second);
    auto waiting = pause(books_.delay);
    co_await waiting;
    http::response response{.status = books_.status, .body = R"({"charge":"ch0","fee":3})"};
    co_return response;
  }

 private:
  provider_books& books_;
};

std::string token(const std::string& name, std::string_view secret) {
  return "Bearer " + name + '.' + signature_of(name, secret);
}

/// Has a flight with one seat.
struct service {
  service() {
    store.connect(run);
    start();
    REQUIRE(open_flight_as(token("eve", staff_secret)) == 200);
  }

  void start() {
    tree.emplace(run.system(), "travel", [this](coppice::children& top) {
      const auto web = top.add<fake_provider>("web", &provider);
      api = top.add<http::router>("api", build(top, web, ""));
    });
    run.advance(1s);
  }

  http::response call(http::request request, const char* header, const std::string& value) {
    request.headers[header] = value;
    return run.ask(api, request).value();
  }
  unsigned open_flight_as(const std::string& credentials) {
    const http::request put{"PUT", "/flights/f", {}, R"({"seats":1,"cents":100})"};
    return call(put, "authorization", credentials).status;
  }
  void book_as(const std::string& customer) {
    const http::request put{"PUT", "/bookings/1", {}, R"({"flight":"f","card":"c"})"};
    REQUIRE(call(put, "authorization", token(customer, customer_secret)).status == 202);
    run.advance(500ms);
  }
  doctest::String bookings_of(const std::string& customer) {
    const auto page = call({"GET", "/bookings"}, "authorization", token(customer, customer_secret));
    return page.body.c_str();
  }
  unsigned send_webhook(settlement outcome, std::string_view secret = provider_secret) {
    const std::string body = http::to_json(webhook{"ann", "1", outcome});
    return call({"POST", "/webhook", {}, body}, "signature", signature_of(body, secret)).status;
  }

  provider_books provider;
  coppice::testing::executor run;
  coppice::testing::memory_store store;
  coppice::ref<http::request> api;
  std::optional<coppice::supervised_tree> tree;
};

}  // namespace

TEST_CASE_FIXTURE(service, "the webhook confirms a booking, and its seat is then sold out") {
  SUBCASE("after the provider's response") {}
  SUBCASE("before it") { provider.delay = 1s; }
  book_as("ann");
  CHECK(send_webhook(settlement::settled) == 200);
  run.advance(1min);
  CHECK(bookings_of("ann") == Contains(R"("status":"confirmed")"));
  book_as("bo");
  CHECK(bookings_of("bo") == Contains("sold out"));
}

TEST_CASE_FIXTURE(service, "a charge that is not confirmed is refunded once, even after a crash") {
  SUBCASE("no webhook arrives") { book_as("ann"); }
  SUBCASE("the webhook reports a failure") {
    book_as("ann");
    send_webhook(settlement::failed);
  }
  SUBCASE("for a day, the provider charges but responds too late") {
    provider.delay = 5s;
    book_as("ann");
    run.advance(24h);
    CHECK(bookings_of("ann") == Contains(R"("status":"refunding")"));
    provider.delay = 0s;
  }
  store.crash(run, *tree);
  start();
  run.advance(61min);
  CHECK(send_webhook(settlement::settled) == 200);  // too late
  CHECK(bookings_of("ann") == Contains(R"("status":"cancelled")"));
  CHECK(provider.keys["/charges"].size() == 1);
  CHECK(provider.keys["/charges/ch0/refund"].size() == 1);
  book_as("bo");
  CHECK(bookings_of("bo") == Contains(R"("seat":1)"));
}

TEST_CASE_FIXTURE(service, "a declined card cancels the booking without a refund") {
  provider.status = 402;
  book_as("ann");
  CHECK(bookings_of("ann") == Contains("the card was declined"));
  CHECK(provider.keys.size() == 1);
}

TEST_CASE_FIXTURE(service, "a customer can neither open flights nor confirm payments") {
  CHECK(open_flight_as(token("eve", customer_secret)) == 401);
  CHECK(send_webhook(settlement::settled, customer_secret) == 401);
}

TEST_CASE_FIXTURE(service, "a query cannot redirect a signed webhook to another booking") {
  book_as("bo");
  const std::string body = http::to_json(webhook{"ann", "1", settlement::failed});
  const http::request changed{
      "POST", "/webhook", {{"customer", "bo"}, {"outcome", "settled"}}, body};
  CHECK(call(changed, "signature", signature_of(body, provider_secret)).status == 400);
  CHECK(bookings_of("bo") == Contains(R"("status":"settling")"));
}
