// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/actors/reentrant.hpp>
#include <coppice/runtime/http/listener.hpp>

#include <charconv>
#include <utility>

/// The shop on the web. It is reentrant: while one request waits for an answer others are
/// served. The HTTP listener turns a returned error into a status code.
class gate : public coppice::reentrant_actor<coppice::http::request> {
 public:
  gate(coppice::ref<place> inbox, coppice::ref<look_up> orders, coppice::ref<count_stock> stock,
       coppice::ref<get_balance> accounts)
      : inbox_(std::move(inbox)),
        orders_(std::move(orders)),
        stock_(std::move(stock)),
        accounts_(std::move(accounts)) {}

  coppice::task<coppice::result<coppice::http::response>> on(const coppice::http::request& r) {
    if (r.path == "/order" && r.method == "POST") {
      const place p{key(r, "id"), key(r, "customer"), key(r, "article"), number(r, "quantity")};
      if (p.order.empty() || p.customer.empty() || p.article.empty() || p.quantity < 1)
        co_return coppice::fail("an order needs id, customer, article and quantity");
      auto placing = ask(inbox_, p, 10s);
      auto placed = co_await placing;
      if (!placed) co_return placed.error();
      co_return coppice::http::response{.status = 202};  // the order is committed
    }

    // The other routes read the state of one key.
    const char* const name = r.path == "/order"     ? "id"
                             : r.path == "/stock"   ? "article"
                             : r.path == "/account" ? "customer"
                                                    : nullptr;
    if (!name) co_return coppice::http::refusal(404, "there are /order, /stock and /account");
    const std::string of = key(r, name);
    if (of.empty()) co_return coppice::fail(std::string{name} + " is missing");
    if (r.path == "/order") {
      auto looking = ask(orders_, look_up{of}, 10s);
      auto found = co_await looking;
      if (!found) co_return found.error();
      co_return text(found->state + ' ' + std::to_string(found->paid) + ' ' + found->why);
    }
    if (r.path == "/stock") {
      auto counting = ask(stock_, count_stock{of}, 10s);
      auto left = co_await counting;
      if (!left) co_return left.error();
      co_return text(std::to_string(left->there));
    }
    auto asking = ask(accounts_, get_balance{of}, 10s);
    auto has = co_await asking;
    if (!has) co_return has.error();
    co_return text(std::to_string(has->there));
  }

 private:
  /// Empty: it is missing, or longer than a key may be.
  static std::string key(const coppice::http::request& r, const char* name) {
    const auto found = r.query.find(name);
    return found == r.query.end() || found->second.size() > 256 ? std::string{} : found->second;
  }
  /// 0: it is none.
  static std::int64_t number(const coppice::http::request& r, const char* name) {
    const std::string text = key(r, name);
    const char* const end = text.data() + text.size();
    std::int64_t n = 0;
    const auto read = std::from_chars(text.data(), end, n);
    return read.ec == std::errc{} && read.ptr == end ? n : 0;
  }
  static coppice::http::response text(std::string line) {
    return {.content_type = "text/plain", .body = std::move(line) + '\n'};
  }

  coppice::ref<place> inbox_;
  coppice::ref<look_up> orders_;
  coppice::ref<count_stock> stock_;
  coppice::ref<get_balance> accounts_;
};
