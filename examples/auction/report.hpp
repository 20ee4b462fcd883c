// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <chrono>
#include <cstddef>
#include <utility>

namespace auctions {

using namespace std::chrono_literals;

/// Logs once a day how many auctions the first page of the listing has. It is a singleton, so only
/// one node of the cluster writes the report. Its state counts the reports.
class report : public coppice::durable<sum, time_is_up> {
 public:
  explicit report(coppice::ref<coppice::list_keys> auction_ids)
      : auction_ids_(std::move(auction_ids)) {}

  void started() { remind_every(*this, "daily", 24h, time_is_up{}); }

  coppice::task<> on(const time_is_up&) {
    auto listing = ask(auction_ids_, coppice::list_keys{}, 5s);
    const auto first_page = co_await listing;
    // If the listing has failed, `value()` throws and the reminder is retried.
    const std::size_t id_count = first_page.value().keys.size();

    change().total += 1;
    log(*this, "daily report", {{"number", state().total}, {"ids", id_count}});
  }

 private:
  coppice::ref<coppice::list_keys> auction_ids_;
};

}  // namespace auctions
