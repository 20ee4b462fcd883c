// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

namespace auctions {

/// In JSON, a date is an RFC 3339 string.
using date = std::chrono::sys_time<std::chrono::milliseconds>;

/// The state of an auction, which is also the reply to its requests.
struct view {
  std::string id{};  ///< empty until the auction is created
  std::string title{};
  std::string leader{};  ///< the highest bidder
  date ends{};
  std::int64_t cents = 0;  ///< the highest bid
  std::int64_t bids = 0;  ///< the number of accepted bids
  bool closed = false;
};

struct create {
  static constexpr std::string_view name = "auction.create";
  std::string id;
  std::string title;
  date ends;
  static constexpr auto key = &create::id;  // each auction has its own actor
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
  std::string id;  ///< of the auction
  std::string request;  ///< from the header `Idempotency-Key`
  std::string bidder;
  std::uint32_t cents = 0;
  static constexpr auto key = &bid::id;
  static constexpr auto idempotency_key = &bid::request;  // a repeat gets the first reply
  using reply = view;
};

/// demo.sh sets this variable to show what happens when a handler crashes its process.
// NOLINTNEXTLINE(concurrency-mt-unsafe): no other thread runs before main
inline const bool has_demo_bug = std::getenv("AUCTION_BUG") != nullptr;

/// One auction. It accepts rising bids until its end, and then charges the winner.
class auction : public coppice::durable<view, create, get, bid, time_is_up> {
 public:
  auction(coppice::ref<bid_placed> bids, coppice::ref<charge> accounts)
      : bids_(std::move(bids)), accounts_(std::move(accounts)) {}

  coppice::result<view> on(const create& wanted) {
    if (!exists()) {
      change() = view{.id = wanted.id, .title = wanted.title, .ends = wanted.ends};
      // Unlike a timer, a reminder is stored, so it survives restarts.
      remind_at(*this, "end", wanted.ends, time_is_up{});
      return state();
    }

    // A client that has lost the reply can safely send the same request again.
    const bool is_repeat = wanted.title == state().title && wanted.ends == state().ends;
    if (!is_repeat) {
      return coppice::fail(coppice::failure_kind::conflict, "another auction has this id");
    }
    return state();
  }

  coppice::result<view> on(const get&) {
    if (!exists()) {
      return coppice::fail(coppice::failure_kind::not_found, "no such auction");
    }
    return state();
  }

  coppice::result<view> on(const bid& offered) {
    // Validate first, because a handler that returns an error still commits its changes.
    if (!exists()) {
      return coppice::fail(coppice::failure_kind::not_found, "no such auction");
    }
    if (has_demo_bug && offered.bidder == "poison") {
      std::abort();
    }
    // The bidder becomes the key of an account, and the length of a key is limited.
    if (offered.bidder.empty() || offered.bidder.size() > 64) {
      return coppice::fail("a bidder has 1 to 64 bytes");
    }
    if (has_ended()) {
      return coppice::fail(coppice::failure_kind::conflict, "the auction has ended");
    }
    if (offered.cents <= state().cents) {
      return coppice::fail(coppice::failure_kind::conflict, "the bid is too low");
    }

    change().leader = offered.bidder;
    change().cents = offered.cents;
    change().bids += 1;

    // The state and this message are one commit, so no accepted bid goes unpublished.
    const bid_placed accepted{
        .id = offered.id,
        .bidder = offered.bidder,
        .cents = offered.cents,
        .number = state().bids,
    };
    deliver(*this, bids_, accepted);
    return state();
  }

  void on(const time_is_up&) {
    change().closed = true;
    if (state().bids > 0) {
      deliver(*this, accounts_, charge{.bidder = state().leader, .cents = state().cents});
    }
  }

 private:
  /// Every key has an actor, so only the state shows whether the auction was created.
  bool exists() const { return !state().id.empty(); }

  /// The reminder can be late, so the clock is checked too.
  bool has_ended() const {
    // Compared in milliseconds, because a distant end would overflow in nanoseconds.
    const date current_time = std::chrono::floor<date::duration>(wall_time(*this));
    return state().closed || current_time >= state().ends;
  }

  coppice::ref<bid_placed> bids_;
  coppice::ref<charge> accounts_;
};

}  // namespace auctions
