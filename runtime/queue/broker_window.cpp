// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/broker_window.hpp>

#include <algorithm>

namespace coppice::detail {

using namespace std::chrono_literals;

namespace {

/// Enough for a broker that takes 5 ms and keeps 100,000 a second.
constexpr std::size_t most_in_flight = 1'000;
/// Without a word about what was put: its leader may be lost, or a majority.
constexpr std::chrono::milliseconds broker_timeout = 1'500ms;
/// Between two tries, after the first, which comes at once; each is twice as long.
constexpr std::chrono::milliseconds first_broker_rest = 100ms, longest_broker_rest = 5s;

}  // namespace

void broker_window::add(std::string body, reply_slot<done> slot) {
  bytes_ += body.size();
  all_.push_back({++last_, std::move(body), std::move(slot)});
}

void broker_window::lose(const std::string& why, actions& to) {
  open_ = proven_ = false;
  to.lost = true;
  to.trouble = why;
  next_try_ = clock_() + rest_;
  rest_ = std::clamp(2 * rest_, first_broker_rest, longest_broker_rest);
}

std::optional<broker_window::put> broker_window::taken_out(std::uint64_t number) {
  // What becomes of them is told in about the order in which they were sent.
  const auto at =
      std::find_if(all_.begin(), all_.end(), [number](const put& p) { return p.number == number; });
  if (at == all_.end()) return std::nullopt;
  put found = std::move(*at);
  all_.erase(at);
  bytes_ -= found.body.size();
  --in_flight_;
  heard_ = clock_();
  return found;
}

void broker_window::hear(actions& to) {
  auto heard = to_->hear();
  if (!heard) return lose(heard.error().why()->what, to);
  for (const std::uint64_t number : heard->kept)
    if (auto p = taken_out(number)) to.kept.push_back(std::move(p->slot));
  for (const std::uint64_t number : heard->refused)
    if (auto p = taken_out(number)) {
      to.to_store.push_back(std::move(*p));
      refuses_ = true;
    }
  to.events = std::move(heard->events);
  to.warning = std::move(heard->warning);
  if (!refuses_ && (!to.kept.empty() || !to.events.empty())) {
    proven_ = true;
    rest_ = 0ms;
  }
  // Full, or a lost leader's, which refuses for ever.
  if (refuses_ && in_flight_ == 0) lose("it refuses what is put", to);
  else if (in_flight_ > 0 && clock_() - heard_ > broker_timeout)
    lose("it has not kept anything for 1.5 s", to);
}

void broker_window::send(actions& to) {
  const std::size_t most = std::min(refuses_ ? 0 : proven_ ? most_in_flight : 1, all_.size());
  while (in_flight_ < most) {
    if (in_flight_ == 0) heard_ = clock_();
    const put& next = all_[in_flight_++];
    if (const auto sent = to_->put(next.number, next.body); !sent)
      return lose(sent.error().why()->what, to);
  }
}

broker_window::actions broker_window::go_on(std::uint32_t in_hand) {
  actions next;
  if (!failed_.empty()) lose(std::exchange(failed_, {}), next);
  if (open_ && in_hand != in_hand_) {  // in order: nobody is to blame
    open_ = false;
    next.lost = true;
  }
  if (open_) hear(next);
  // Not in the same turn in which it was lost: to open it may take a while, and the store is there.
  if (!open_ && !next.lost && clock_() >= next_try_) {
    const auto opened = to_->open(in_hand_ = in_hand);
    open_ = opened.has_value();
    refuses_ = false;
    if (!open_) lose(opened.error().why()->what, next);
  }
  if (open_) send(next);
  if (!open_) in_flight_ = 0;  // nobody can tell what has become of it
  if (!open_ || !proven_ || refuses_)
    while (all_.size() > in_flight_) {
      bytes_ -= all_.back().body.size();
      next.to_store.push_back(std::move(all_.back()));
      all_.pop_back();
    }
  if (next.lost) next.events.clear();
  return next;
}

void broker_window::confirm(std::uint64_t tag) {
  if (!open_) return;  // it comes again
  if (const auto said = to_->confirm(tag); !said) failed_ = said.error().why()->what;
}

}  // namespace coppice::detail
