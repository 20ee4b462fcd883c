// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/delivery_ledger.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

constexpr std::size_t ranges_per_delivery = 16, max_unreported_ranges = 1'024;

}  // namespace

void delivery_ledger::track(std::uint64_t number, letter_origin origin) {
  origins_[number] = origin;
  pinned_.insert(origin.number);
  pinned_by_key_.emplace(origin.key, origin.number);
  unreported_.remove(origin.number, origin.number);
}

const letter_origin* delivery_ledger::origin_of(std::uint64_t number) const noexcept {
  const auto found = origins_.find(number);
  return found == origins_.end() ? nullptr : &found->second;
}

void delivery_ledger::settle(std::uint64_t number) {
  if (const auto tracked = origins_.extract(number)) {
    number = tracked.mapped().number;
    pinned_.erase(number);
    pinned_by_key_.erase({tracked.mapped().key, number});
  }
  report_around(number);
}

/// 0: there is none.
std::uint64_t delivery_ledger::open_before(std::uint64_t number) const noexcept {
  const auto pin = pinned_.lower_bound(number);
  return std::max(schedule_.before(number), pin == pinned_.begin() ? 0 : *std::prev(pin));
}

/// Numbers that have not been given out yet are open.
std::uint64_t delivery_ledger::open_from(std::uint64_t number) const noexcept {
  const auto pin = pinned_.lower_bound(number);
  return std::min(schedule_.from(number).value_or(last_ + 1),
                  pin == pinned_.end() ? last_ + 1 : *pin);
}

/// Reports the whole settled range that `number` is in, unless it is below the floor.
void delivery_ledger::report_around(std::uint64_t number) {
  const std::uint64_t before = open_before(number);
  if (before == 0) return;
  if (const std::uint64_t after = open_from(number); after > number) report(before + 1, after - 1);
}

void delivery_ledger::report(std::uint64_t from, std::uint64_t to) {
  if (unreported_.ranges.size() < max_unreported_ranges) unreported_.add(from, to);
}

delivery_progress delivery_ledger::progress_for(std::uint64_t number) {
  delivery_progress told{.floor = open_from(0), .epoch = last_ - schedule_.size()};
  if (!origins_.empty()) {
    if (const letter_origin* const origin = origin_of(number)) told.origin = origin->number;
    const std::uint32_t key = schedule_.find(number)->key;
    auto pin = pinned_by_key_.lower_bound({key, number});
    if (pin != pinned_by_key_.begin() && (--pin)->first == key) told.previous = pin->second;
  }
  // Reports are lost in a failover, so all settled ranges are repeated in turn.
  if (told.floor < number) {
    swept_ = open_from(swept_ + 1);
    if (swept_ > last_) swept_ = told.floor;
    report_around(swept_ + 1);
  }
  unreported_.remove(0, told.floor);
  auto& ranges = unreported_.ranges;
  for (; !ranges.empty() && told.settled.size() < ranges_per_delivery; ranges.pop_back())
    told.settled.emplace_back(ranges.back().from, ranges.back().to);
  return told;
}

void delivery_ledger::report_again(const delivery_progress& lost) {
  for (const auto& [from, to] : lost.settled) report(from, to);
}

}  // namespace coppice::detail
