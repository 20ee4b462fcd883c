// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "appraiser.hpp"
#include "auction.hpp"
#include "events.hpp"
#include "mailer.hpp"
#include "pages.hpp"
#include "report.hpp"
#include "total.hpp"

#include <coppice/coppice.hpp>

#include <chrono>

/// An auction service. Every accepted bid is counted and mailed, and every auction ends and charges
/// its winner once, whichever node fails.
namespace auctions {

using namespace std::chrono_literals;

/// Adds the service's actors to `top`, and returns the one that serves the API. Every node runs
/// this tree.
inline coppice::ref<coppice::http::request> build(coppice::children& top) {
  const auto accounts = top.keyed<total>("accounts");
  const auto statistics = top.keyed<total>("statistics");

  // Each subscription receives every bid, so a failing mailer does not delay the statistics. The
  // mailer has its own thread, because writing a file blocks.
  const auto bids = top.topic<bid_placed>("bids");
  const auto mail = top.add<mailer>({.id = "mailer", .own_thread = true});
  top.subscribe("to-mail", bids, mail);
  top.subscribe("to-statistics", bids, statistics);

  const auto auction_group = top.keyed<auction>("auctions", bids, accounts);
  const auto auction_ids = top.add<coppice::key_listing>("keys", "auctions");
  top.singleton<report>("report", auction_ids);

  // The pool grows with the load. If that is not enough, the mode "basic" turns on, and pages go
  // without their estimates.
  const auto appraisers =
      top.replicas<appraiser>({.id = "appraisers", .max_in_flight = 1, .max_replicas = 4});
  const auto basic_mode =
      top.mode({.id = "basic", .when = {appraisers}, .after = 2s, .recover_after = 4s});
  const auto auction_pages = top.add<pages>("pages", auction_group, appraisers, basic_mode);

  coppice::http::routes api{{.body_bytes = 4'096}};
  api.post<create>("/auctions", auction_group, {.status = 201});
  api.get<coppice::list_keys>("/auctions", auction_ids);
  api.get<get_page>("/auctions/{id}", auction_pages);
  api.post<bid>("/auctions/{id}/bids", auction_group, {.status = 201});
  api.events("/auctions/{id}/feed", bids);
  api.get<get_sum>("/auctions/{id}/statistics", statistics);
  api.get<get_sum>("/accounts/{id}", accounts);
  return top.add<coppice::http::router>("api", api);
}

}  // namespace auctions
