// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/poison_search.hpp>

#include <algorithm>
#include <limits>

namespace coppice::detail {

const queue_suspect* poison_search::find(std::uint64_t number) const noexcept {
  const auto at = std::find_if(listed_.begin(), listed_.end(),
                               [number](const queue_suspect& s) { return s.number == number; });
  return at == listed_.end() ? nullptr : &*at;
}

bool poison_search::is_listed(std::uint64_t number) const noexcept { return find(number); }

bool poison_search::has_last_chance(std::uint64_t number) const noexcept {
  const queue_suspect* const suspect = find(number);
  return suspect && suspect->deaths.size() + 1 >= max_deaths;
}

bool poison_search::is_poison(std::uint64_t number) const noexcept {
  const queue_suspect* const suspect = find(number);
  return suspect && suspect->deaths.size() >= max_deaths;
}

// ---- processes ----------------------------------------------------------------------------------

void poison_search::on_crash(std::uint64_t dead, std::uint64_t last, std::size_t deliveries,
                             tick now) {
  predecessor_ = dead;
  crash_noticed_at_ = now;
  last_ = last;
  left_to_watch_ = deliveries;
  const std::uint64_t blamed = std::exchange(alone_, 0);
  if (blamed != 0 && !is_listed(blamed))
    listed_.push_back({blamed});  // earlier releases list it only now
  for (queue_suspect& s : listed_)
    if ((s.number == blamed || s.deaths.empty()) &&
        std::find(s.deaths.begin(), s.deaths.end(), dead) == s.deaths.end())
      s.deaths.push_back(dead);
}

std::vector<std::uint64_t> poison_search::on_released(std::uint64_t incarnation) {
  for (queue_suspect& s : listed_) std::erase(s.deaths, incarnation);
  if (incarnation != predecessor_) return {};
  predecessor_ = 0;
  watched_.clear();
  std::erase_if(listed_, [](const queue_suspect& s) { return s.deaths.empty(); });
  if (listed_.empty()) left_to_watch_ = 0;
  if (!is_listed(chosen_)) chosen_ = alone_ = 0;
  std::vector<std::uint64_t> resumed;
  for (const auto& [receiver, number] : std::exchange(waiting_, {})) resumed.push_back(number);
  return resumed;
}

std::set<std::uint64_t> poison_search::dead_processes() const {
  std::set<std::uint64_t> all;
  if (predecessor_ != 0) all.insert(predecessor_);
  for (const queue_suspect& s : listed_) all.insert(s.deaths.begin(), s.deaths.end());
  return all;
}

void poison_search::on_clean_shutdown() {
  alone_ = 0;
  std::erase_if(listed_, [](const queue_suspect& s) { return s.deaths.empty(); });
}

bool poison_search::awaits_note(tick now) const noexcept {
  return predecessor_ != 0 && is_active() && now <= crash_noticed_at_ + note_wait_ms;
}

bool poison_search::begin_note_read(tick now) noexcept {
  if (now < next_note_read_) return false;
  next_note_read_ = now + note_poll_ms;
  return true;
}

// ---- deliveries ---------------------------------------------------------------------------------

bool poison_search::admit(std::uint64_t number, std::uint32_t receiver) {
  if (!is_listed(number)) return true;
  if (chosen_ != 0 && chosen_ != number) {
    waiting_.emplace(receiver, number);
    return false;
  }
  chosen_ = number;
  chosen_receiver_ = receiver;
  return true;
}

void poison_search::on_started(std::uint64_t number) {
  if (number == chosen_) {
    alone_ = number;
  } else if (left_to_watch_ > 0 && number <= last_ && listed_.size() < max_listed) {
    --left_to_watch_;
    watched_.insert(number);
    listed_.push_back({number});
  }
}

std::optional<std::uint64_t> poison_search::on_ended(std::uint64_t number, bool is_finished) {
  if (watched_.erase(number) > 0 || is_finished)
    std::erase_if(listed_, [number](const queue_suspect& s) { return s.number == number; });
  std::optional<std::uint64_t> next;
  if (number == chosen_) {
    auto at = waiting_.upper_bound({chosen_receiver_, std::numeric_limits<std::uint64_t>::max()});
    if (at == waiting_.end()) at = waiting_.begin();
    if (at != waiting_.end()) next = waiting_.extract(at).value().second;
    chosen_ = next.value_or(0);
    alone_ = 0;
  }
  return next;
}

}  // namespace coppice::detail
