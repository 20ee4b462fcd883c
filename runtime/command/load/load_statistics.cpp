// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_statistics.hpp>

#include <algorithm>
#include <cstddef>

namespace coppice::command::load {

namespace {

constexpr std::uint64_t buckets_per_doubling = 128;

std::size_t bucket_of(std::uint64_t value) {
  std::uint64_t shift = 0;
  while (value >> shift >= 2 * buckets_per_doubling) ++shift;
  return shift * buckets_per_doubling + (value >> shift);
}

std::chrono::microseconds largest_in(std::size_t bucket) {
  const std::uint64_t shift = std::max<std::uint64_t>(bucket / buckets_per_doubling, 1) - 1;
  const std::uint64_t end = (bucket - shift * buckets_per_doubling + 1) << shift;
  return std::chrono::microseconds{static_cast<std::int64_t>(end - 1)};
}

}  // namespace

std::string outcome_name(outcome how) {
  switch (how) {
    case outcome::timeout: return "timeout";
    case outcome::connect_failed: return "connect_failed";
    case outcome::transfer_failed: return "transfer_failed";
    case outcome::not_sent: return "not_sent";
    case outcome::abandoned: return "abandoned";
    case outcome::cancelled: return "cancelled";
  }
  return std::to_string(static_cast<int>(how));
}

void latency_histogram::record(std::chrono::microseconds latency) {
  const std::size_t bucket = bucket_of(static_cast<std::uint64_t>(latency.count()));
  if (bucket >= buckets_.size()) buckets_.resize(bucket + 1);
  ++buckets_[bucket];
  ++count_;
  maximum_ = std::max(maximum_, latency);
}

std::chrono::microseconds latency_histogram::percentile(std::uint64_t per_mille) const noexcept {
  const std::uint64_t rank = (count_ * per_mille + 999) / 1'000;
  std::uint64_t seen = 0;
  for (std::size_t bucket = 0; bucket < buckets_.size(); ++bucket) {
    seen += buckets_[bucket];
    if (seen >= rank) return std::min(largest_in(bucket), maximum_);
  }
  return maximum_;
}

void statistics::record(outcome how, std::chrono::microseconds latency) {
  for (row* const counted : {&by_outcome_[how], &all_}) {
    ++counted->count;
    counted->latencies.record(latency);
  }
}

void statistics::record_cancelled(std::uint64_t count) {
  if (count == 0) return;
  by_outcome_[outcome::cancelled].count += count;
  all_.count += count;
}

bool statistics::has_response() const noexcept {
  return !by_outcome_.empty() && is_response(by_outcome_.begin()->first);
}

}  // namespace coppice::command::load
