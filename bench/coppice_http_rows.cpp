// SPDX-License-Identifier: BSD-3-Clause
// HTTP at both ends of a service, each beside the library below it: a door beside a loop of Beast,
// both asked by `wrk`; a client beside a loop of `curl_multi`, both asking that loop of Beast.

#include "coppice_http_rows.hpp"
#include "coppice_served.hpp"

#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <curl/curl.h>

#include <atomic>
#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"  // Beast 1.81 uses std::aligned_storage
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/http.hpp>
#pragma GCC diagnostic pop
#include <boost/json.hpp>

namespace coppice::bench {

namespace {

namespace asio = boost::asio;
namespace bhttp = boost::beast::http;
using asio::ip::tcp;
using boost::system::error_code;
using clock = std::chrono::steady_clock;

constexpr int turns = 3;
constexpr std::uint32_t at_a_time = 64;
constexpr auto measured = 2s;
constexpr const char* greeting = "good day";

// ---- a loop of Beast ----------------------------------------------------------------------------

class bare_connection : public std::enable_shared_from_this<bare_connection> {
 public:
  explicit bare_connection(tcp::socket socket) : socket_(std::move(socket)) {}

  void read() {
    asked_ = {};
    bhttp::async_read(socket_, buffer_, asked_,
                      [me = shared_from_this()](error_code failed, std::size_t) {
                        if (!failed) me->answer();
                      });
  }

 private:
  void answer() {
    answer_ = {};
    answer_.version(11);
    answer_.result(bhttp::status::ok);
    answer_.set(bhttp::field::content_type, "text/plain");
    answer_.keep_alive(true);
    answer_.body() = greeting;
    answer_.prepare_payload();
    bhttp::async_write(socket_, answer_, [me = shared_from_this()](error_code failed, std::size_t) {
      if (!failed) me->read();
    });
  }

  tcp::socket socket_;
  boost::beast::flat_buffer buffer_;
  bhttp::request<bhttp::string_body> asked_;
  bhttp::response<bhttp::string_body> answer_;
};

void accept(tcp::acceptor& at) {
  at.async_accept([&at](error_code failed, tcp::socket socket) {
    if (!failed) {
      socket.set_option(tcp::no_delay{true});
      std::make_shared<bare_connection>(std::move(socket))->read();
    }
    accept(at);
  });
}

void serve_bare(const tell& where) {
  asio::io_context context{1};
  tcp::acceptor acceptor{context, {asio::ip::address_v4::loopback(), 0}};
  accept(acceptor);
  where("127.0.0.1:" + std::to_string(acceptor.local_endpoint().port()));
  context.run();
}

// ---- a door -------------------------------------------------------------------------------------

class greeter : public actor<http::request> {
 public:
  http::response on(const http::request&) {
    return {.content_type = "text/plain", .body = greeting};
  }
};

void serve_door(const tell& where) {
  coppice::system home;
  supervised_tree tree{home, "site", [&where](children& top) {
                         http::listener_options at;
                         at.address = "127.0.0.1:0";
                         const auto door =
                             top.add<http::listener>("door", at, top.add<greeter>("greeter"));
                         top.add<porter>("porter", door, &where);
                       }};
  std::this_thread::sleep_for(1h);
}

// ---- a JSON API, with routes and by hand --------------------------------------------------------

struct offer_taken {
  std::string id, leader;
  std::int64_t cents = 0;
};
struct make_offer {
  std::string id, bidder;
  std::int64_t cents = 0;
  using reply = offer_taken;
};
class auctioneer : public actor<make_offer> {
 public:
  offer_taken on(make_offer o) { return {std::move(o.id), std::move(o.bidder), o.cents}; }
};

class hand_written_api : public actor<http::request> {
 public:
  explicit hand_written_api(ref<make_offer> to) : to_(std::move(to)) {}
  void on(const http::request& r, reply_slot<http::response> slot) {
    constexpr std::string_view prefix = "/auctions/";
    const std::size_t end = r.path.find('/', prefix.size());
    check(r.method == "POST" && r.path.starts_with(prefix) && r.path.substr(end) == "/bids",
          "an unknown route");
    const boost::json::value body = boost::json::parse(r.body);
    ask(to_,
        make_offer{r.path.substr(prefix.size(), end - prefix.size()),
                   std::string{body.at("bidder").as_string()}, body.at("cents").as_int64()},
        5s)
        .then([slot = std::move(slot)](const result<offer_taken>& taken) mutable {
          const boost::json::object reply{
              {"id", taken->id}, {"leader", taken->leader}, {"cents", taken->cents}};
          slot.answer(http::response{.body = boost::json::serialize(reply)});
        });
  }

 private:
  ref<make_offer> to_;
};

void serve_api(const tell& where, bool routed) {
  coppice::system home;
  supervised_tree tree{
      home, "site", [&](children& top) {
        const auto offers = top.add<auctioneer>("auctioneer");
        http::routes api;
        api.post<make_offer>("/auctions/{id}/bids", offers);
        const auto door = top.add<http::listener>(
            "door", http::listener_options{.address = "127.0.0.1:0"},
            routed ? top.add<http::router>("api", api) : top.add<hand_written_api>("api", offers));
        top.add<porter>("porter", door, &where);
      }};
  std::this_thread::sleep_for(1h);
}

// ---- those who ask ------------------------------------------------------------------------------

class reader : public actor<> {
 public:
  reader(ref<http::fetch> web, std::string url, std::atomic<std::uint64_t>* answers)
      : web_(std::move(web)), url_(std::move(url)), answers_(answers) {}
  void started() { next(); }

 private:
  void next() {
    ask(web_, http::fetch{.url = url_}, 5s).then([this](const result<http::response>& r) {
      check(r && r->status == 200, "a request has failed");
      answers_->fetch_add(1, std::memory_order_relaxed);
      next();
    });
  }

  ref<http::fetch> web_;
  std::string url_;
  std::atomic<std::uint64_t>* answers_;
};

double fetched_by_actors(const std::string& url) {
  std::atomic<std::uint64_t> answers{0};
  coppice::system home;
  supervised_tree tree{home, "bench", [&](children& all) {
                         http::client_options o;
                         o.per_host = at_a_time;
                         const auto web = all.add<http::client>("web", o);
                         for (std::uint32_t i = 0; i < at_a_time; ++i)
                           all.add<reader>("reader-" + std::to_string(i), web, url, &answers);
                       }};
  tree.wait_until_up(10s).value();
  std::this_thread::sleep_for(200ms);
  const std::uint64_t before = answers;
  const auto since = clock::now();
  std::this_thread::sleep_for(measured);
  const std::uint64_t all = answers - before;
  return static_cast<double>(all) / std::chrono::duration<double>(clock::now() - since).count();
}

std::size_t keep(char* data, std::size_t, std::size_t size, void* to) {
  static_cast<std::string*>(to)->append(data, size);
  return size;
}

double fetched_by_curl(const std::string& url) {
  struct one {
    CURL* handle = curl_easy_init();
    std::string body;
  };
  CURLM* const multi = curl_multi_init();
  std::vector<std::unique_ptr<one>> all;
  for (std::uint32_t i = 0; i < at_a_time; ++i) {
    one& x = *all.emplace_back(std::make_unique<one>());
    curl_easy_setopt(x.handle, CURLOPT_URL, url.c_str());
    curl_easy_setopt(x.handle, CURLOPT_WRITEFUNCTION, &keep);
    curl_easy_setopt(x.handle, CURLOPT_WRITEDATA, &x.body);
    curl_easy_setopt(x.handle, CURLOPT_PRIVATE, &x);
    curl_multi_add_handle(multi, x.handle);
  }
  std::uint64_t answers = 0;
  const auto since = clock::now();
  while (clock::now() - since < measured) {
    int running = 0, left = 0;
    curl_multi_perform(multi, &running);
    while (const CURLMsg* const m = curl_multi_info_read(multi, &left)) {
      CURL* const done = m->easy_handle;
      check(m->data.result == CURLE_OK, curl_easy_strerror(m->data.result));
      one* x = nullptr;
      curl_easy_getinfo(done, CURLINFO_PRIVATE, &x);
      x->body.clear();
      ++answers;
      curl_multi_remove_handle(multi, done);
      curl_multi_add_handle(multi, done);
    }
    curl_multi_poll(multi, nullptr, 0, 1'000, nullptr);
  }
  const std::chrono::duration<double> took = clock::now() - since;
  for (const auto& x : all) {
    curl_multi_remove_handle(multi, x->handle);
    curl_easy_cleanup(x->handle);
  }
  curl_multi_cleanup(multi);
  return static_cast<double>(answers) / took.count();
}

void by_turns(const char* row, const std::function<double()>& ours,
              const std::function<double()>& bare) {
  std::vector<double> us, floor;
  for (int i = 0; i < turns; ++i) {
    us.push_back(ours());
    floor.push_back(bare());
  }
  report(row, percentile(us, 50), "requests/s");
  report_reference(row, percentile(floor, 50), "requests/s");
}

}  // namespace

void http_door(std::chrono::seconds) {
  const served door{&serve_door}, bare{&serve_bare};
  by_turns(
      "http_door", [&] { return asked_by_wrk(door.url(), at_a_time, measured); },
      [&] { return asked_by_wrk(bare.url(), at_a_time, measured); });
}

void http_routes(std::chrono::seconds) {
  const served routed{[](const tell& where) { serve_api(where, true); }};
  const served by_hand{[](const tell& where) { serve_api(where, false); }};
  const auto post_to = [](const served& api) {
    return asked_by_wrk(api.url() + "auctions/vase/bids", at_a_time, measured,
                        BENCH_SOURCES "/post_bid.lua");
  };
  by_turns(
      "http_routes", [&] { return post_to(routed); }, [&] { return post_to(by_hand); });
}

void http_client(std::chrono::seconds) {
  const served bare{&serve_bare};
  by_turns(
      "http_client", [&] { return fetched_by_actors(bare.url()); },
      [&] { return fetched_by_curl(bare.url()); });
}

}  // namespace coppice::bench
