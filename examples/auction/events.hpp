// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/coppice.hpp>

#include <cstdint>
#include <string>
#include <string_view>

/// The types that several actors use. Every other event is declared beside its receiver.
namespace auctions {

/// A count, or an amount in cents. A state is a struct, even if it has only one field.
struct sum {
  std::int64_t total = 0;
};

/// Published on the topic "bids" for each accepted bid.
struct bid_placed {
  static constexpr std::string_view name = "auction.bid_placed";
  std::string id;  ///< of the auction
  std::string bidder;
  std::int64_t cents = 0;
  std::int64_t number = 0;  ///< 1 for the auction's first accepted bid
  static constexpr auto key = &bid_placed::id;  // the bids of one auction stay in order
  using reply = coppice::done;
};

/// From an auction that has ended to the account of its winner.
struct charge {
  static constexpr std::string_view name = "auction.charge";
  std::string bidder;
  std::int64_t cents = 0;
  static constexpr auto key = &charge::bidder;
  using reply = coppice::done;
};

/// A reminder that an actor sets for itself: the end of an auction, or the time of the report.
struct time_is_up {
  static constexpr std::string_view name = "auction.time_is_up";
};

}  // namespace auctions
