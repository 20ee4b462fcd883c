// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <algorithm>
#include <iterator>

namespace coppice::detail {

// ---- becoming deliverable -----------------------------------------------------------------------

void partition_schedule::add(std::uint64_t number, std::uint32_t key, tick due, std::uint32_t born,
                             std::uint32_t receiver, std::uint16_t sender) {
  const auto added = all_.emplace_hint(all_.end(), number, event{key, born, due, sender, receiver});
  if (key != no_key) {
    const auto [last, is_first] = last_.try_emplace(key, number);
    if (!is_first) {
      all_.find(last->second)->second.next = number;
      last->second = number;
      return;
    }
  }
  if (due != 0 || receiver != no_receiver) return make_eligible(number, added->second);
  added->second.is_fresh = true;
  if (fresh_ == all_.end()) fresh_ = added;
}

/// The event is now the first of its key.
void partition_schedule::make_eligible(std::uint64_t number, const event& e) {
  if (e.due != 0) later_.emplace(e.due, number);
  else make_deliverable(number, e);
}

void partition_schedule::make_deliverable(std::uint64_t number, const event& e) {
  if (e.receiver == no_receiver) return make_ready(number);
  receiver_state& of = receivers_[e.receiver];
  of.waiting.insert(number);
  offer(of);
}

void partition_schedule::offer(receiver_state& of) {
  if (of.waiting.empty() || std::exchange(of.is_offered, true)) return;
  make_ready(of.waiting.extract(of.waiting.begin()).value());
}

void partition_schedule::make_ready(std::uint64_t number) {
  ready_.emplace(number, turns_.insert(turns_.end(), {number, all_.rbegin()->first}));
}

void partition_schedule::remove_ready(std::uint64_t number) {
  turns_.erase(ready_.extract(number).mapped());
}

// ---- queries ------------------------------------------------------------------------------------

const partition_schedule::event* partition_schedule::find(std::uint64_t number) const noexcept {
  const auto found = all_.find(number);
  return found == all_.end() ? nullptr : &found->second;
}

std::uint64_t partition_schedule::last_of(std::uint32_t key) const noexcept {
  const auto found = last_.find(key);
  return found == last_.end() ? 0 : found->second;
}

bool partition_schedule::is_delayed(std::uint64_t number, tick now) const {
  const tick due = all_.at(number).due;
  return due > now && later_.contains({due, number});
}

std::uint64_t partition_schedule::before(std::uint64_t number) const noexcept {
  if (all_.empty() || number <= all_.begin()->first) return 0;
  return std::prev(all_.lower_bound(number))->first;
}

std::optional<std::uint64_t> partition_schedule::from(std::uint64_t number) const noexcept {
  if (all_.empty() || number > all_.rbegin()->first) return std::nullopt;
  return number <= all_.begin()->first ? all_.begin()->first : all_.lower_bound(number)->first;
}

// ---- delivering ---------------------------------------------------------------------------------

std::optional<std::uint64_t> partition_schedule::peek(tick now) {
  while (!later_.empty() && later_.begin()->first <= now) {
    const std::uint64_t number = later_.extract(later_.begin()).value().second;
    make_deliverable(number, *find(number));
  }
  while (!ready_.empty()) {
    const std::uint64_t oldest = ready_.begin()->first;
    const turn first = is_turn_due(now) ? turns_.front() : turn{oldest, oldest};
    if (fresh_ != all_.end() && fresh_->first <= first.after) break;
    if (receivers_.empty() || find(first.number)->receiver == no_receiver) return first.number;
    receiver_state& of = receivers_.at(find(first.number)->receiver);
    of.window.advance(now);
    if (of.in_flight < std::min(share_, of.window.size())) return first.number;
    // It is offered again when one of the receiver's deliveries ends.
    remove_ready(first.number);
    of.waiting.insert(first.number);
    of.is_offered = false;
  }
  return fresh_ == all_.end() ? std::nullopt : std::optional{fresh_->first};
}

std::optional<std::uint64_t> partition_schedule::take(tick now) {
  const auto number = peek(now);
  if (!number) return std::nullopt;
  if (is_turn_due(now)) next_turn_ = now + turn_interval;
  ++in_flight_;
  if (fresh_ != all_.end() && fresh_->first == *number) {
    fresh_->second.is_fresh = false;
    while (fresh_ != all_.end() && !fresh_->second.is_fresh) ++fresh_;
    return number;
  }
  remove_ready(*number);
  if (const std::uint32_t receiver = find(*number)->receiver; receiver != no_receiver) {
    receiver_state& of = receivers_.at(receiver);
    ++of.in_flight;
    of.is_offered = false;
    offer(of);
  }
  return number;
}

/// `e` is the first of its key. False: it is neither deliverable nor delayed.
bool partition_schedule::stop_waiting(std::uint64_t number, event& e) {
  if (std::exchange(e.is_fresh, false)) {
    while (fresh_ != all_.end() && !fresh_->second.is_fresh) ++fresh_;
    return true;
  }
  if (later_.erase({tick{e.due}, number}) > 0) return true;
  const auto of = receivers_.find(e.receiver);
  if (!ready_.contains(number)) return of != receivers_.end() && of->second.waiting.erase(number);
  remove_ready(number);
  if (of != receivers_.end()) of->second.is_offered = false;
  return true;
}

bool partition_schedule::take_out(std::uint64_t number) {
  event& e = all_.at(number);
  if (e.is_following || (e.next != 0 && all_.at(e.next).is_following)) return false;
  const auto previous =
      std::ranges::find(all_, number, [](const auto& each) { return each.second.next; });
  if (previous != all_.end()) {
    previous->second.next = e.next;
    if (e.next == 0) last_[e.key] = previous->first;
    e.key = no_key;
    e.next = 0;
  } else if (!stop_waiting(number, e)) {
    return false;
  }
  ++in_flight_;
  if (e.receiver != no_receiver) ++receivers_[e.receiver].in_flight;
  return true;
}

std::uint32_t partition_schedule::run_length(std::uint64_t number) const noexcept {
  return find(number)->streak / streak_per_follower;
}

std::uint64_t partition_schedule::follower_of(std::uint64_t number) const noexcept {
  const event& e = *find(number);
  if (e.next == 0 || e.receiver == no_receiver) return 0;
  const event& next = *find(e.next);
  const receiver_state& of = receivers_.at(e.receiver);
  const bool has_room = of.in_flight < std::min(share_, of.window.size());
  const bool others_wait = of.is_offered || !of.waiting.empty();
  const bool is_plain = next.receiver == e.receiver && next.due == 0 && !next.is_following;
  return has_room && !others_wait && is_plain ? e.next : 0;
}

void partition_schedule::take_follower(std::uint64_t number) {
  event& e = all_.at(number);
  e.is_following = true;
  ++in_flight_;
  ++receivers_.at(e.receiver).in_flight;
}

// ---- outcomes -----------------------------------------------------------------------------------

void partition_schedule::leave_flight(const event& e) {
  --in_flight_;
  if (e.receiver == no_receiver) return;
  receiver_state& of = receivers_.at(e.receiver);
  offer(of);
  if (--of.in_flight == 0 && !of.is_offered) receivers_.erase(e.receiver);
}

void partition_schedule::end(std::uint64_t number) {
  const event e = all_.extract(number).mapped();
  if (e.next != 0) {
    event& next = all_.at(e.next);
    next.streak = std::min<std::uint16_t>(e.streak + 1, max_followers * streak_per_follower);
    if (!std::exchange(next.is_following, false)) make_eligible(e.next, next);
  } else if (e.key != no_key) {
    last_.erase(e.key);
  }
  if (e.receiver != no_receiver) receivers_.at(e.receiver).window.on_answered();
  leave_flight(e);
}

void partition_schedule::retry_at(std::uint64_t number, tick due) {
  event& e = all_.find(number)->second;
  e.due = due;
  make_eligible(number, e);
  leave_flight(e);
}

void partition_schedule::end_delay(std::uint64_t number, tick now) {
  event& e = all_.at(number);
  later_.erase({tick{e.due}, number});
  e.due = std::max<tick>(now, 1);
  make_eligible(number, e);
}

void partition_schedule::on_shed(std::uint64_t number, tick now) {
  const auto of = receivers_.find(find(number)->receiver);
  if (of != receivers_.end()) of->second.window.on_shed(now, of->second.in_flight - 1);
}

void partition_schedule::give_back(std::uint64_t number) {
  event& e = all_.at(number);
  e.streak /= 4;
  if (!std::exchange(e.is_following, false)) resume(number);
  suspend(number);
}

void partition_schedule::suspend(std::uint64_t number) { leave_flight(*find(number)); }

void partition_schedule::resume(std::uint64_t number) { make_deliverable(number, *find(number)); }

}  // namespace coppice::detail
