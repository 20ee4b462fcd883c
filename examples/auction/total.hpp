// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <string>
#include <string_view>

namespace auctions {

struct get_sum {
  static constexpr std::string_view name = "auction.get_sum";
  std::string id;  ///< of an auction, or of a bidder
  static constexpr auto key = &get_sum::id;
  using reply = sum;
};

/// A durable counter. In the group "statistics" it counts one auction's bids, and in the group
/// "accounts" it adds up what one bidder owes.
///
/// The handlers need not detect repeats: a durable actor applies a delivered message exactly once.
class total : public coppice::durable<sum, bid_placed, charge, get_sum> {
 public:
  coppice::done on(const bid_placed&) {
    change().total += 1;
    return {};
  }

  coppice::done on(const charge& owed) {
    change().total += owed.cents;
    return {};
  }

  sum on(const get_sum&) { return state(); }
};

}  // namespace auctions
