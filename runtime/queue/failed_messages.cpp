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
  e.has_crashed = std::ranges::any_of(stored.causes, [](const queue_cause& cause) {
    return static_cast<errc>(cause.code) == errc::crashed;
  });
  e.builds = stored.builds;
  requested_.erase(number);
  if (e.builds != settled_builds_ && e.extra_deliveries == 0) settled_builds_ = 0;
}

void failed_messages::erase(std::uint64_t number) {
  const auto removed = all_.extract(number);
  if (!removed) return;
  if (const std::optional<tick> since = removed.mapped().failing_since)
    by_age_.erase({*since, number});
  requested_.erase(number);
}

std::optional<std::pair<tick, std::uint64_t>> failed_messages::oldest() const {
  if (by_age_.empty()) return std::nullopt;
  return *by_age_.begin();
}

void failed_messages::on_settled_builds(std::uint64_t builds) {
  if (std::exchange(settled_builds_, builds) == builds) return;
  for (const auto& [number, e] : all_)
    if (e.builds != builds && e.extra_deliveries == 0) requested_.insert(number);
}

std::optional<std::uint64_t> failed_messages::next_requested() const {
  if (requested_.empty()) return std::nullopt;
  return *requested_.begin();
}

void failed_messages::begin_extra(std::uint64_t number) {
  requested_.erase(number);
  all_.at(number).extra_deliveries = max_extra_deliveries;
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
