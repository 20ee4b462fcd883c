// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/failed_messages_private.hpp>

#include <algorithm>

namespace coppice::detail {

void failed_messages::record(std::uint64_t number, const retry_record& stored, tick now,
                             std::int64_t wall_now) {
  entry& e = all_[number];
  if (const std::int64_t first = failing_since(stored); first != 0 && !e.failing_since) {
    const tick since = now - std::max<std::int64_t>(wall_now - first, 0);
    e.failing_since = since;
    by_age_.emplace(since, number);
  }
  e.builds = stored.builds;
  e.kills_process = stored.kills_process;
  cancel_request(number);
  if (e.builds != settled_builds_ && e.extra_deliveries == 0) settled_builds_ = 0;
}

void failed_messages::erase(std::uint64_t number) {
  const auto removed = all_.extract(number);
  if (!removed) return;
  if (const std::optional<tick> since = removed.mapped().failing_since)
    by_age_.erase({*since, number});
  cancel_request(number);
}

std::optional<std::pair<tick, std::uint64_t>> failed_messages::oldest() const {
  if (by_age_.empty()) return std::nullopt;
  return *by_age_.begin();
}

void failed_messages::on_settled_builds(std::uint64_t builds) {
  if (std::exchange(settled_builds_, builds) == builds) return;
  for (const auto& [number, e] : all_)
    if (e.builds != builds && e.extra_deliveries == 0 && !e.kills_process)
      for_build_.insert(number);
}

void failed_messages::request_for_operator(std::uint64_t number) { for_operator_.insert(number); }

bool failed_messages::is_requested(std::uint64_t number) const {
  return for_operator_.contains(number) || for_build_.contains(number);
}

void failed_messages::cancel_request(std::uint64_t number) {
  for_operator_.erase(number);
  for_build_.erase(number);
}

std::optional<failed_messages::request> failed_messages::next_requested() const {
  if (!for_operator_.empty()) return request{*for_operator_.begin(), true};
  if (!for_build_.empty()) return request{*for_build_.begin(), false};
  return std::nullopt;
}

void failed_messages::begin_extra(request which) {
  cancel_request(which.number);
  entry& e = all_.at(which.number);
  e.is_for_operator = which.is_for_operator;
  e.extra_deliveries = max_extra_deliveries;
}

bool failed_messages::is_extra(std::uint64_t number) const {
  const auto found = all_.find(number);
  return found != all_.end() && found->second.extra_deliveries > 0;
}

bool failed_messages::continue_extra(std::uint64_t number, errc code, bool begun) {
  std::uint8_t& left = all_.at(number).extra_deliveries;
  if (!begun && is_consumer_unavailable(code)) --left;
  else left = 0;
  return left > 0;
}

}  // namespace coppice::detail
