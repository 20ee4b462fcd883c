// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "events.hpp"

#include <coppice/coppice.hpp>

#include <chrono>
#include <utility>

namespace fleet {

using namespace std::chrono_literals;

/// Counts the offline lockers of all tenants each night. Its state is the latest count.
class report : public coppice::durable<coppice::key_count, due> {
 public:
  /// `by_status` is an index of the twins by their field `online`.
  explicit report(coppice::ref<coppice::count_keys> by_status) : by_status_(std::move(by_status)) {}

  void started() {
    remind_on(*this, "nightly", {.cron = "30 2 * * *", .zone = "Europe/Berlin"}, due{});
  }

  coppice::task<> on(const due&) {
    const bool is_online = false;
    const coppice::count_keys offline_lockers{.equal = {is_online}, .limit = 1'000'000};
    auto counting = ask(by_status_, offline_lockers, 20s);
    const auto offline = co_await counting;

    // If the index has failed, `value()` throws and the reminder is retried.
    change() = offline.value();
    log(*this, "nightly report", {{"offline", state().count}});
  }

 private:
  coppice::ref<coppice::count_keys> by_status_;
};

}  // namespace fleet
