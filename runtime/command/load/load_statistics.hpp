// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

/// Outcome counts and latency percentiles for `coppice load`. Pure.
namespace coppice::command::load {

/// How a request ended. Values below 1000 are HTTP statuses.
enum class outcome : std::uint16_t {
  timeout = 1'000,  ///< no complete response arrived within the timeout
  connect_failed,  ///< the lookup, connection or TLS handshake failed; nothing was sent
  transfer_failed,  ///< the connection broke or the response was invalid
  not_sent,  ///< the request could not be started within the timeout
  abandoned,  ///< the request was in flight when a second signal ended the run
  cancelled,  ///< the run ended before the request was started
};

constexpr outcome status_outcome(long status) noexcept { return static_cast<outcome>(status); }
constexpr bool is_response(outcome how) noexcept { return how < outcome::timeout; }
constexpr bool is_accepted(outcome how) noexcept { return static_cast<int>(how) / 100 == 2; }
/// The status in decimal, or the name of the enumerator.
std::string outcome_name(outcome how);

/// A latency distribution with 128 buckets per power of two, so its size depends only on the
/// largest value: 26 KiB for an hour.
class latency_histogram {
 public:
  void record(std::chrono::microseconds latency);

  std::uint64_t count() const noexcept { return count_; }
  std::chrono::microseconds maximum() const noexcept { return maximum_; }
  /// The nearest-rank percentile; 990 is p99. The result is never too low and less than 1% too
  /// high. It is zero if the histogram is empty.
  std::chrono::microseconds percentile(std::uint64_t per_mille) const noexcept;

 private:
  std::vector<std::uint64_t> buckets_;
  std::uint64_t count_ = 0;
  std::chrono::microseconds maximum_{};
};

/// The requests that ended during one second or during the whole run.
class statistics {
 public:
  struct row {
    std::uint64_t count = 0;
    latency_histogram latencies{};  ///< excludes cancelled requests, which have no latency
  };

  void record(outcome how, std::chrono::microseconds latency);
  void record_cancelled(std::uint64_t count);

  const std::map<outcome, row>& by_outcome() const noexcept { return by_outcome_; }
  const row& all() const noexcept { return all_; }
  bool has_response() const noexcept;

 private:
  std::map<outcome, row> by_outcome_;
  row all_;
};

}  // namespace coppice::command::load
