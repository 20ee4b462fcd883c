// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/delivery_ledger.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

namespace {

constexpr std::size_t ranges_per_delivery = 16, max_unreported_ranges = 1'024;
constexpr std::size_t max_unreported_by_receiver = 16'384;

}  // namespace

void delivery_ledger::track(std::uint64_t number, letter_origin origin) {
  origins_[number] = origin;
  pinned_.insert(origin.number);
  pinned_by_key_[{origin.key, origin.number}] = number;
  if (origin.is_overtaken) overtaken_.emplace(origin.key, origin.number);
  unreported_.remove(origin.number, origin.number);
}

const letter_origin* delivery_ledger::origin_of(std::uint64_t number) const noexcept {
  const auto found = origins_.find(number);
  return found == origins_.end() ? nullptr : &found->second;
}

void delivery_ledger::settle(std::uint64_t number, std::uint64_t receiver) {
  if (const auto tracked = origins_.extract(number)) {
    number = tracked.mapped().number;
    pinned_.erase(number);
    pinned_by_key_.erase({tracked.mapped().key, number});
    overtaken_.erase({tracked.mapped().key, number});
  }
  if (receiver == 0) return report_around(number);
  unreported_by_receiver_.emplace(receiver, number);
  settled_by_age_.emplace_back(receiver, number);
  const std::uint64_t floor = open_from(0);
  while (!settled_by_age_.empty() && (settled_by_age_.front().second < floor ||
                                      settled_by_age_.size() > max_unreported_by_receiver)) {
    unreported_by_receiver_.erase(settled_by_age_.front());
    settled_by_age_.pop_front();
  }
}

/// Only the newest of them is marked, so that one success writes at most one row.
std::uint64_t delivery_ledger::overtake(std::uint32_t key, std::uint64_t number) {
  if (origins_.empty() || key == partition_schedule::no_key) return 0;
  const auto after = pinned_by_key_.lower_bound({key, first_number(number)});
  if (after == pinned_by_key_.begin()) return 0;
  const auto& [letter, current] = *std::prev(after);
  if (letter.first != key || !overtaken_.insert(letter).second) return 0;
  origins_.at(current).is_overtaken = true;
  return current;
}

bool delivery_ledger::is_overtaken(std::uint64_t number) const {
  const letter_origin* const origin = origin_of(number);
  if (!origin) return false;
  const auto marked = overtaken_.lower_bound({origin->key, origin->number});
  if (marked != overtaken_.end() && marked->first == origin->key) return true;
  return first_number(schedule_.last_of(origin->key)) > origin->number;
}

/// An inbox has many consumers, and a report helps only the one that has applied the message.
void delivery_ledger::report_to(std::uint64_t receiver, delivery_progress& told) {
  auto at = unreported_by_receiver_.lower_bound({receiver, told.floor});
  for (; at != unreported_by_receiver_.end() && at->first == receiver;
       at = unreported_by_receiver_.erase(at)) {
    const std::uint64_t number = at->second, after = open_from(number);
    if (after == number || (!told.settled.empty() && number <= told.settled.back().second))
      continue;
    if (told.settled.size() + 1 == ranges_per_delivery) break;
    told.settled.emplace_back(open_before(number) + 1, after - 1);
  }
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

delivery_progress delivery_ledger::progress_for(std::uint64_t number, std::uint64_t receiver) {
  delivery_progress told{.floor = open_from(0), .epoch = last_ - schedule_.size()};
  if (!origins_.empty()) {
    if (const letter_origin* const origin = origin_of(number)) told.origin = origin->number;
    const std::uint32_t key = schedule_.find(number)->key;
    auto pin = pinned_by_key_.lower_bound({key, number});
    if (pin != pinned_by_key_.begin() && (--pin)->first.first == key)
      told.previous = pin->first.second;
  }
  if (receiver != 0) report_to(receiver, told);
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
