// SPDX-License-Identifier: BSD-3-Clause
// An auction service. Every accepted bid is counted and mailed, and every auction ends and charges
// its winner once, whichever node fails.
#pragma once

#include <coppice/coppice.hpp>

#include <cstdlib>
#include <fstream>
#include <iomanip>
#include <optional>

namespace auctions {

using namespace std::chrono_literals;
using namespace coppice;
using date = std::chrono::sys_time<std::chrono::milliseconds>;  // RFC 3339 in JSON
inline const bool has_demo_bug = std::getenv("AUCTION_BUG");  // NOLINT(concurrency-mt-unsafe)

struct view {
  std::string id{}, title{}, leader{};
  date ends{};
  std::int64_t cents = 0, bids = 0;
  bool closed = false;
};
struct sum {
  std::int64_t total = 0;
};
struct create {
  static constexpr std::string_view name = "auction.create";
  std::string id, title;
  date ends;
  static constexpr auto key = &create::id;
  using reply = view;
};
struct get {
  static constexpr std::string_view name = "auction.get";
  std::string id;
  static constexpr auto key = &get::id;
  using reply = view;
};
struct bid {
  static constexpr std::string_view name = "auction.bid";
  std::string id, request, bidder;
  std::uint32_t cents = 0;
  static constexpr auto key = &bid::id;
  static constexpr auto idempotency_key = &bid::request;  // a repeat gets the first reply
  using reply = view;
};
struct bid_placed {
  static constexpr std::string_view name = "auction.bid_placed";
  std::string id, bidder;
  std::int64_t cents = 0, number = 0;
  static constexpr auto key = &bid_placed::id;
  using reply = done;
};
struct charge {
  static constexpr std::string_view name = "auction.charge";
  std::string bidder;
  std::int64_t cents = 0;
  static constexpr auto key = &charge::bidder;
  using reply = done;
};
struct get_sum {
  static constexpr std::string_view name = "auction.get_sum";
  std::string id;
  static constexpr auto key = &get_sum::id;
  using reply = sum;
};
struct appraise {
  static constexpr std::string_view name = "auction.appraise";
  static constexpr auto priority = coppice::priority::optional;  // shed first under overload
  std::int64_t cents = 0;
  using reply = sum;
};
struct page {
  view auction;
  std::optional<std::int64_t> estimate{};  // left out in the degraded mode
};
struct get_page {
  std::string id;
  using reply = page;
};
struct time_is_up {
  static constexpr std::string_view name = "auction.time_is_up";
};

class auction : public durable<view, create, get, bid, time_is_up> {
 public:
  auction(ref<bid_placed> bids, ref<charge> to) : bids_(std::move(bids)), charges_(std::move(to)) {}

  result<view> on(const create& c) {
    if (state().id.empty()) {
      change() = {.id = c.id, .title = c.title, .ends = c.ends};
      remind_at(*this, "end", c.ends, time_is_up{});  // survives restarts
    }
    if (c.title == state().title && c.ends == state().ends) return state();
    return fail(failure_kind::conflict, "another auction has this id");
  }
  result<view> on(const get&) {
    if (state().id.empty()) return fail(failure_kind::not_found, "no such auction");
    return state();
  }
  result<view> on(const bid& b) {
    if (state().id.empty()) return fail(failure_kind::not_found, "no such auction");
    if (has_demo_bug && b.bidder == "poison") std::abort();
    if (b.bidder.empty() || b.bidder.size() > 64) return fail("a bidder has 1 to 64 bytes");
    if (state().closed || floor<date::duration>(wall_time(*this)) >= state().ends)
      return fail(failure_kind::conflict, "the auction has ended");
    if (b.cents <= state().cents) return fail(failure_kind::conflict, "the bid is too low");
    change().leader = b.bidder;
    change().cents = b.cents;
    // The state and this message are one commit.
    deliver(*this, bids_, bid_placed{b.id, b.bidder, b.cents, ++change().bids});
    return state();
  }
  void on(const time_is_up&) {
    change().closed = true;
    if (state().bids > 0) deliver(*this, charges_, charge{state().leader, state().cents});
  }

 private:
  ref<bid_placed> bids_;
  ref<charge> charges_;
};

/// The number of an auction's bids, or what a bidder owes. Each message is applied exactly once.
class total : public durable<sum, bid_placed, charge, get_sum> {
 public:
  done on(const bid_placed&) { return ++change().total, done{}; }
  done on(const charge& c) { return change().total += c.cents, done{}; }
  sum on(const get_sum&) { return state(); }
};

/// A file takes the place of a mail server. A mail can be repeated, like any effect outside.
class mailer : public actor<bid_placed> {
 public:
  result<done> on(const bid_placed& b) {
    std::ofstream to{"mail.txt", std::ios::app};
    if (to << b.number << ' ' << b.cents << ' ' << std::quoted(b.id) << std::endl) return done{};
    return retry_later("cannot write mail.txt");
  }
};

/// Simulates a connection to a slow pricing service.
class appraiser : public actor<appraise> {
 public:
  task<sum> on(const appraise& a) {
    auto query = pause(50ms);
    co_await query;
    co_return sum{2 * a.cents};
  }
};

class pages : public actor<interleaved<get_page>> {
 public:
  pages(ref<get> all, ref<appraise> pool, mode basic)
      : auctions_(std::move(all)), appraisers_(std::move(pool)), basic_(std::move(basic)) {}

  task<result<page>> on(const get_page& p) {
    auto reading = ask(auctions_, get{p.id}, 4s);
    auto found = co_await reading;
    if (!found) co_return found.error();
    if (basic_) co_return page{*found};
    auto appraising = ask(appraisers_, appraise{found->cents}, 500ms);
    auto value = co_await appraising;
    co_return value ? page{*found, value->total} : page{*found};
  }

 private:
  ref<get> auctions_;
  ref<appraise> appraisers_;
  mode basic_;
};

/// Runs once in the cluster.
class report : public durable<sum, time_is_up> {
 public:
  explicit report(ref<list_keys> keys) : keys_(std::move(keys)) {}
  void started() { remind_every(*this, "daily", 24h, time_is_up{}); }
  task<> on(const time_is_up&) {
    auto listing = ask(keys_, list_keys{}, 5s);
    auto first = co_await listing;
    log(*this, "daily report", {{"number", ++change().total}, {"ids", first.value().keys.size()}});
  }

 private:
  ref<list_keys> keys_;
};

/// Every node runs this tree. Returns the actor that serves the API.
inline ref<http::request> build(children& top) {
  const auto accounts = top.keyed<total>("accounts"), statistics = top.keyed<total>("statistics");
  const auto bids = top.topic<bid_placed>("bids");
  top.subscribe("to-mail", bids, top.add<mailer>({.id = "mailer", .own_thread = true}));
  top.subscribe("to-statistics", bids, statistics);
  const auto all = top.keyed<auction>("auctions", bids, accounts);
  const auto keys = top.add<key_listing>("keys", "auctions");
  top.singleton<report>("report", keys);

  // The pool grows with the load. If that is not enough, pages go without their estimates.
  const auto pool =
      top.replicas<appraiser>({.id = "appraisers", .max_in_flight = 1, .max_replicas = 4});
  const auto basic = top.mode({.id = "basic", .when = {pool}, .after = 1s, .recover_after = 5s});

  http::routes api{{.body_bytes = 4'096}};
  api.post<create>("/auctions", all, {.status = 201});
  api.get<list_keys>("/auctions", keys);
  api.get<get_page>("/auctions/{id}", top.add<pages>("pages", all, pool, basic));
  api.post<bid>("/auctions/{id}/bids", all, {.status = 201});
  api.events("/auctions/{id}/feed", bids);
  api.get<get_sum>("/auctions/{id}/statistics", statistics);
  api.get<get_sum>("/accounts/{id}", accounts);
  return top.add<http::router>("api", api);
}

}  // namespace auctions
