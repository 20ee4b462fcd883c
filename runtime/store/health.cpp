// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/health_private.hpp>

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

namespace coppice::store {

std::string fingerprint(std::string_view id) {
  std::string digits;
  if (!id.empty()) detail::append_hex(digits, detail::route_hash(id), 16);
  return digits;
}

std::string shard_name(std::size_t number) {
  return "shard " + std::to_string(number) + " of the store";
}

void health::await() {
  const auto now = std::chrono::steady_clock::now();
  const std::lock_guard lock{mutex_};
  outage_.await(now);
  log_change(outage_.at(now));
}

void health::report(availability outcome, const std::string& reason) {
  const auto now = std::chrono::steady_clock::now();
  const std::lock_guard lock{mutex_};
  outage_.report(outcome, reason, now);
  log_change(outage_.at(now));
}

void health::log_change(const outage::view& now) {
  constexpr std::size_t most_lines_per_outage = 8;
  if (!log_) return;
  if (now.state == availability::available) {
    if (!logged_.empty()) log_(false, "the store answers again");
    logged_.clear();
  } else if (logged_.size() < most_lines_per_outage && logged_.insert(now.reason).second) {
    log_(true, std::string{"the store is "} +
                   (now.state == availability::full ? "full" : "unreachable") +
                   ", durable actors wait for it: " + now.reason);
  }
}

bool health::connect(std::string_view id) {
  if (!id.empty()) {
    const std::lock_guard lock{mutex_};
    if (identity_.empty()) identity_ = fingerprint(id);
    if (identity_ != fingerprint(id)) return false;
  }
  if (connected_.exchange(true)) return true;
  if (on_connected_) on_connected_();
  else admit(true);
  return true;
}

void health::report_rewind(std::uint64_t lost_transactions) {
  lost_transactions_ += lost_transactions;
  ++rewinds_;
  if (log_) log_(true, rewind_report());
}

std::string health::rewind_report(const std::string& subject) const {
  if (rewinds_ == 0) return {};
  return subject + " went back in time and has lost acknowledged commits, from up to " +
         std::to_string(lost_transactions_) +
         " of this node's transactions; see CoppiceStoreLostCommits in docs/operating/alerts.md";
}

outage::view health::current() const {
  const std::lock_guard lock{mutex_};
  return outage_.at(std::chrono::steady_clock::now());
}

std::string health::identity() const {
  const std::lock_guard lock{mutex_};
  return identity_;
}

}  // namespace coppice::store
