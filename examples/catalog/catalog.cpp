// SPDX-License-Identifier: BSD-3-Clause
// Serves product pages under overload: a pool that grows, requests that are shed, and a mode that
// leaves out the tips.
//
//     coppice load 'http://127.0.0.1:8080/product-{n}' --rate 400 --for 10s
#include <coppice/coppice.hpp>

#include <string>
#include <string_view>
#include <utility>

using namespace std::chrono_literals;
namespace http = coppice::http;

struct text {
  std::string lines;
};
struct get_price {
  static constexpr std::string_view name = "catalog.get_price";
  std::string product;
  using reply = text;
};
struct get_tips {
  static constexpr std::string_view name = "catalog.get_tips";
  static constexpr auto priority = coppice::priority::optional;
  std::string product;
  using reply = text;
};

// Stands for a connection to a database that needs 50 ms for each query.
class database : public coppice::actor<get_price, get_tips> {
 public:
  coppice::task<text> on(const get_price&) { return query("price: 12.50\n"); }
  coppice::task<text> on(const get_tips&) { return query("tip: buy two\n"); }

 private:
  coppice::task<text> query(std::string row) {
    auto waiting = pause(50ms);
    co_await waiting;
    co_return text{std::move(row)};
  }
};

class pages : public coppice::reentrant_actor<http::request> {
 public:
  pages(coppice::ref<get_price> prices, coppice::ref<get_tips> tips, coppice::mode basic)
      : prices_(std::move(prices)), tips_(std::move(tips)), basic_(std::move(basic)) {}

  coppice::task<coppice::result<http::response>> on(const http::request& r) {
    auto pricing = ask(prices_, get_price{r.path}, 1s);
    auto price = co_await pricing;
    if (!price) co_return price.error();  // `overloaded` becomes 503 with Retry-After
    http::response page{.content_type = "text/plain", .body = price->lines};
    if (basic_) co_return page;
    auto advising = ask(tips_, get_tips{r.path}, 300ms);
    auto tips = co_await advising;
    if (tips) page.body += tips->lines;
    co_return page;
  }

 private:
  coppice::ref<get_price> prices_;
  coppice::ref<get_tips> tips_;
  coppice::mode basic_;
};

int main(int argc, char** argv) {
  coppice::program service{"catalog", "Serves product pages."};
  http::listener_options listener;
  service.option("--listen", listener.address, "where the API listens");
  return service.run(argc, argv, [&](coppice::children& top) {
    auto prices = top.replicas<database>(
        {.id = "prices", .role = "data", .replicas = 2, .max_in_flight = 1, .max_replicas = 8});
    auto tips = top.replicas<database>({.id = "tips", .role = "data", .max_in_flight = 1});
    coppice::mode basic = top.mode({.id = "basic", .when = {tips}});
    auto site = top.add<pages>("pages", prices, tips, basic);
    top.replicas<http::listener>({.id = "door", .role = "door"}, listener, site);
  });
}
