// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <algorithm>

namespace coppice::detail {

/// The event is now the first of its key.
void partition_schedule::make_eligible(std::uint64_t number, event& e) {
  e.waits = false;
  if (e.due != 0) later_.emplace(e.due, number);
  else if (fresh_ == all_.end() || number < fresh_->first) ready_.insert(number);
}

void partition_schedule::add(std::uint64_t number, std::uint32_t key, tick due,
                             std::uint32_t born) {
  const auto added = all_.emplace_hint(all_.end(), number, event{key, born, due});
  if (fresh_ == all_.end()) fresh_ = added;
  if (key != no_key) {
    const auto [last, is_first] = last_.try_emplace(key, number);
    if (!is_first) {
      all_.find(last->second)->second.next = number;
      last->second = number;
      added->second.waits = true;
      return;
    }
  }
  if (due != 0) make_eligible(number, added->second);
}

const partition_schedule::event* partition_schedule::find(std::uint64_t number) const noexcept {
  const auto found = all_.find(number);
  return found == all_.end() ? nullptr : &found->second;
}

std::uint64_t partition_schedule::before(std::uint64_t number) const noexcept {
  if (all_.empty() || number <= all_.begin()->first) return 0;
  return std::prev(all_.lower_bound(number))->first;
}

std::optional<std::uint64_t> partition_schedule::from(std::uint64_t number) const noexcept {
  if (all_.empty() || number > all_.rbegin()->first) return std::nullopt;
  return number <= all_.begin()->first ? all_.begin()->first : all_.lower_bound(number)->first;
}

bool partition_schedule::has_ready(tick now) {
  while (!later_.empty() && later_.begin()->first <= now) {
    ready_.insert(later_.begin()->second);
    later_.erase(later_.begin());
  }
  while (fresh_ != all_.end() && (fresh_->second.waits || fresh_->second.due != 0)) ++fresh_;
  return !ready_.empty() || fresh_ != all_.end();
}

std::uint64_t partition_schedule::first_ready() const noexcept {
  if (fresh_ == all_.end()) return *ready_.begin();
  return ready_.empty() ? fresh_->first : std::min(*ready_.begin(), fresh_->first);
}

std::optional<std::uint64_t> partition_schedule::take(tick now) {
  if (!has_ready(now)) return std::nullopt;
  const std::uint64_t number = first_ready();
  if (fresh_ != all_.end() && fresh_->first == number) ++fresh_;
  else ready_.erase(ready_.begin());
  ++in_flight_;
  return number;
}

void partition_schedule::end(std::uint64_t number) {
  --in_flight_;
  const auto at = all_.find(number);
  const event e = at->second;
  all_.erase(at);
  if (e.next != 0) make_eligible(e.next, all_.find(e.next)->second);
  else if (e.key != no_key) last_.erase(e.key);
}

void partition_schedule::give_back(std::uint64_t number) {
  --in_flight_;
  ready_.insert(number);
}

void partition_schedule::retry_at(std::uint64_t number, tick due) {
  --in_flight_;
  event& e = all_.find(number)->second;
  e.due = due;
  make_eligible(number, e);
}

}  // namespace coppice::detail
