// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "rows.hpp"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <random>
#include <utility>
#include <vector>

/// The requests of an open-loop load, and the figures that follow from their outcomes. Pure. All
/// times are in milliseconds, and points in time count from the start of the load.
namespace coppice::bench {

inline constexpr double request_deadline = 500;

/// The time from `begin` up to, but not including, `end`.
struct period {
  double begin = 0, end = 0;

  bool contains(double time) const { return begin <= time && time < end; }
  double seconds() const { return (end - begin) / 1'000; }
};

struct scheduled_request {
  double due = 0;
  std::uint32_t stream = 0;
  std::uint32_t key = 0;
  bool is_critical = false;

  double sent = 0, answered = 0;
  bool has_reply = false;  ///< rather than an error
  bool was_executed = false;

  /// Counts from the scheduled time, so that a slow sender cannot hide a delay.
  double latency() const { return answered - due; }
  bool succeeded() const { return has_reply && latency() <= request_deadline; }
};
using request_list = std::vector<scheduled_request>;

/// A Poisson process: the gaps between its requests are random and exponentially distributed.
struct arrivals {
  std::uint32_t stream = 0;
  period during;
  double per_second = 0;
  std::uint32_t keys = 1;  ///< each request has a random key below this
  double critical_share = 0;
  bool is_regular = false;  ///< equal gaps instead, so that no short window has a lower load
};

/// The requests of all processes in the order of their times. The seed is fixed.
inline request_list make_schedule(const std::vector<arrivals>& processes) {
  request_list all;
  std::uint64_t seed = 0;
  for (const arrivals& each : processes) {
    std::mt19937_64 random{++seed};
    std::exponential_distribution<double> gap{each.per_second / 1'000};
    std::uniform_int_distribution<std::uint32_t> key{0, each.keys - 1};
    std::bernoulli_distribution is_critical{each.critical_share};
    for (double due = each.during.begin + gap(random); due < each.during.end;) {
      all.push_back({due, each.stream, key(random), is_critical(random)});
      due += each.is_regular ? 1 / gap.lambda() : gap(random);
    }
  }
  std::sort(all.begin(), all.end(), [](const auto& a, const auto& b) { return a.due < b.due; });
  return all;
}

template <class Predicate>
request_list select(const request_list& from, Predicate is_wanted) {
  request_list found;
  std::copy_if(from.begin(), from.end(), std::back_inserter(found), is_wanted);
  return found;
}
inline request_list of_stream(const request_list& from, std::uint32_t stream) {
  return select(from, [stream](const scheduled_request& r) { return r.stream == stream; });
}
inline request_list due_in(const request_list& from, period during) {
  return select(from, [during](const scheduled_request& r) { return during.contains(r.due); });
}

/// Successful replies per second that arrived in this period.
inline double goodput(const request_list& all, period during) {
  const auto count = std::count_if(all.begin(), all.end(), [during](const scheduled_request& r) {
    return r.succeeded() && during.contains(r.answered);
  });
  return static_cast<double>(count) / during.seconds();
}

/// The percentage that did not succeed. An empty list counts as a total failure.
inline double failed_percent(const request_list& all) {
  if (all.empty()) return 100;
  const auto failed =
      std::count_if(all.begin(), all.end(), [](const auto& r) { return !r.succeeded(); });
  return 100 * static_cast<double>(failed) / static_cast<double>(all.size());
}

/// A failed request counts as at least a whole deadline, however fast it was refused.
inline double latency_p99(const request_list& all) {
  std::vector<double> latencies;
  for (const scheduled_request& r : all)
    latencies.push_back(r.has_reply ? r.latency() : std::max(r.latency(), request_deadline));
  return percentile(std::move(latencies), 99);
}

/// How far the sender was behind the schedule.
inline double lag_p99(const request_list& all) {
  std::vector<double> lags;
  for (const scheduled_request& r : all) lags.push_back(r.sent - r.due);
  return percentile(std::move(lags), 99);
}

/// The time from the start of `after` until service is normal: no further request fails, and for
/// one deadline none takes longer than `normal_latency`. Later slow replies are the machine's
/// noise.
inline double recovery_time(const request_list& all, period after, double normal_latency) {
  double recovered = after.begin;
  for (const scheduled_request& r : due_in(all, after)) {
    const bool is_slow = r.latency() > normal_latency && r.due < recovered + request_deadline;
    if (is_slow || !r.succeeded()) recovered = r.due;
  }
  return recovered - after.begin;
}

}  // namespace coppice::bench
