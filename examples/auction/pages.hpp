// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "appraiser.hpp"
#include "auction.hpp"

#include <coppice/coppice.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

namespace auctions {

using namespace std::chrono_literals;

/// What a visitor sees of an auction.
struct page {
  view auction;
  std::optional<std::int64_t> estimate{};  ///< in cents; empty under overload
};

/// This event needs no `name`, because it never leaves its node.
struct get_page {
  std::string id;
  std::uint32_t comparisons = 1;  ///< from the query; more make the estimate slower
  using reply = page;
};

/// Combines an auction with its estimate. The actor is reentrant, so a page that waits for a
/// reply does not delay the others.
class pages : public coppice::reentrant_actor<get_page> {
 public:
  pages(coppice::ref<get> auction_group, coppice::ref<appraise> appraisers,
        coppice::mode basic_mode)
      : auctions_(std::move(auction_group)),
        appraisers_(std::move(appraisers)),
        basic_mode_(std::move(basic_mode)) {}

  coppice::task<coppice::result<page>> on(const get_page& wanted) {
    auto reading = ask(auctions_, get{.id = wanted.id}, 4s);
    const auto found = co_await reading;
    if (!found) {
      co_return found.error();
    }
    page shown{.auction = *found};

    // In the degraded mode, the overloaded appraisers get no further requests.
    if (basic_mode_) {
      co_return shown;
    }

    // The limit keeps one visitor from occupying an appraiser for long.
    const std::uint32_t comparisons = std::clamp(wanted.comparisons, 1U, 8U);
    const appraise item{.cents = found->cents, .comparisons = comparisons};

    // A page is useful without its estimate, so a failed appraisal is no error.
    auto appraising = ask(appraisers_, item, comparisons * 500ms);
    const auto estimate = co_await appraising;
    if (estimate) {
      shown.estimate = estimate->total;
    }
    co_return shown;
  }

 private:
  coppice::ref<get> auctions_;
  coppice::ref<appraise> appraisers_;
  coppice::mode basic_mode_;
};

}  // namespace auctions
