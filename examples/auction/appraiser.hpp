// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <chrono>
#include <cstdint>
#include <string_view>

namespace auctions {

using namespace std::chrono_literals;

/// Asks for an estimate of an auction's final price.
struct appraise {
  static constexpr std::string_view name = "auction.appraise";
  static constexpr auto priority = coppice::priority::optional;  // shed first under overload
  std::int64_t cents = 0;  ///< the highest bid so far
  std::uint32_t comparisons = 1;  ///< how many past sales the estimate considers
  using reply = sum;
};

/// Simulates a connection to a slow pricing service, which makes 20 comparisons a second.
class appraiser : public coppice::actor<appraise> {
 public:
  coppice::task<sum> on(const appraise& item) {
    auto delay = pause(item.comparisons * 50ms);
    co_await delay;
    co_return sum{.total = 2 * item.cents};
  }
};

}  // namespace auctions
