// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/delivery_log.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t most_applied_ranges = 1'024, most_settled_ranges = 8;

/// A dead letter is known by its first number, however often it is retried.
std::uint64_t identity_of(std::uint64_t number, const delivery_progress& told) {
  return told.origin != 0 ? told.origin : number;
}

/// A dead letter from a partitioned broker is retried under its offset, so `last` cannot judge it.
bool keeps_number(std::uint64_t number, const delivery_progress& told) {
  return told.origin == number;
}

void forget_settled(delivery_log& log, const delivery_progress& told) {
  for (const auto& [from, to] : told.settled) {
    if (from > to || to == UINT64_MAX || !log.applied.has_any(from, to)) continue;
    log.applied.remove(from, to);
    log.settled.add(from, to);
    log.epoch = std::max(log.epoch, told.epoch);
  }
  if (told.floor > log.floor) {
    log.floor = told.floor;
    log.applied.remove(0, log.floor - 1);
    log.settled.remove(0, log.floor - 1);
  }
  auto& ranges = log.settled.ranges;
  for (; ranges.size() > most_settled_ranges; ranges.erase(ranges.begin())) {
    log.forgotten = std::max(log.forgotten, ranges.front().to);
    log.forgotten_at = log.epoch;
  }
}

}  // namespace

delivery_verdict delivery_log::judge(std::uint64_t number, const delivery_progress& told) {
  forget_settled(*this, told);
  const std::uint64_t identity = identity_of(number, told);
  if (identity < floor || applied.has(identity) || settled.has(identity))
    return delivery_verdict::duplicate;
  const bool full = applied.ranges.size() >= most_applied_ranges;
  const bool outdated = identity <= forgotten && told.epoch < forgotten_at;
  return outdated || (full && identity != floor) ? delivery_verdict::postponed
                                                 : delivery_verdict::fresh;
}

// `applied` matters only for dead letters here: they come back under a higher number.
delivery_verdict delivery_log::judge_in_order(std::uint64_t number, std::uint64_t last,
                                              const delivery_progress& told) {
  // A singleton with this actor's id and key has written the log, so `last` may be of any key.
  if (floor != 0) {
    if (number <= last) return judge(number, told);
    *this = {.applied = std::move(applied), .overran = overran};
  }
  if (keeps_number(number, told)) {
    if (applied.has(number)) return delivery_verdict::duplicate;
    return told.epoch < forgotten_at ? delivery_verdict::postponed : delivery_verdict::fresh;
  }
  if (number <= last) return delivery_verdict::duplicate;
  if (told.floor > 0) applied.remove(0, told.floor - 1);
  if (told.previous < number - 1) applied.remove(told.previous + 1, number - 1);
  return applied.has(identity_of(number, told)) ? delivery_verdict::duplicate
                                                : delivery_verdict::fresh;
}

void delivery_log::record(std::uint64_t number, const delivery_progress& told) {
  applied.add(identity_of(number, told));
  // This recognises a late duplicate of the letter when `applied` no longer has it.
  if (keeps_number(number, told) && floor == 0) forgotten_at = told.epoch + 1;
}

bool delivery_log::is_only(std::uint64_t last) const noexcept {
  return floor == 0 && forgotten_at == 0 && !overran && applied.ranges.size() == 1 &&
         applied.ranges[0].from == last && applied.ranges[0].to == last;
}

}  // namespace coppice::detail
