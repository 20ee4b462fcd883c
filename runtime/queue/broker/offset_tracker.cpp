// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/broker/offset_tracker_private.hpp>

#include <coppice/runtime/queue/detail/partition_schedule.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

constexpr std::size_t record_overhead = 320;

std::size_t payload_bytes(const offset_tracker::record& r) {
  return (r.value ? r.value->size() : 0) + (r.with.key ? r.with.key->size() : 0) + r.names.size() +
         r.with.traceparent.size() + r.with.deferral.size();
}

}  // namespace

void offset_tracker::add(record what, std::uint32_t key) {
  if (known_) return admit({std::move(what), key});
  bytes_ += record_overhead + payload_bytes(what);
  early_.push_back({std::move(what), key});
}

void offset_tracker::admit(entry e) {
  if (reused_) return;
  const std::int64_t offset = e.what.offset;
  if (offset < std::max(next_, known_->finished)) {
    if (e.what.with.enqueued_ms > newest_ms_) {
      reused_ = offset;
      return;
    }
    next_ = std::max(next_, offset + 1);
    ++skipped_;
    return;
  }
  next_ = offset + 1;
  newest_ms_ = std::max(newest_ms_, e.what.with.enqueued_ms);
  bytes_ += record_overhead + payload_bytes(e.what);
  const handle added = first_ + slots_.size();
  const std::uint32_t key = e.key;
  slots_.push_back({std::move(e)});
  if (key == partition_schedule::no_key) return ready_.push(added);
  const auto [last, is_first] = last_by_key_.try_emplace(key, added);
  if (is_first) return ready_.push(added);
  slot& predecessor = slot_of(std::exchange(last->second, added));
  predecessor.next = added;
  if (predecessor.now == phase::moving) move_with_successors(added);
}

void offset_tracker::learn(stream_state known) {
  newest_ms_ = std::max(newest_ms_, known.newest_ms);
  const std::size_t accepted = std::min<std::size_t>(known.accepted, moving_.size());
  if (!std::exchange(known_, std::move(known))) {
    bytes_ = 0;
    for (entry& e : std::exchange(early_, {})) admit(std::move(e));
  }
  for (std::size_t i = 0; i < accepted; ++i) {
    finish(moving_.front());
    moving_.pop_front();
  }
}

bool offset_tracker::needs_store(const slot& s) const noexcept {
  return s.what.offset < known_->via_store_until ||
         (s.key != partition_schedule::no_key && known_->blocked.may_contain(s.key));
}

std::optional<offset_tracker::handle> offset_tracker::take() {
  while (!ready_.empty() && ready_.top() - first_ < static_cast<handle>(stream_window)) {
    const handle next = ready_.top();
    ready_.pop();
    // A former owner that has not noticed the rebalance may have finished it.
    if (slot_of(next).what.offset < known_->finished) {
      finish(next);
    } else if (needs_store(slot_of(next))) {
      move_with_successors(next);
    } else {
      ++in_flight_;
      return next;
    }
  }
  return std::nullopt;
}

delivery_progress offset_tracker::progress() const {
  const std::int64_t oldest = slots_.front().what.offset;
  return {
      .floor = delivery_number(has_open_records() ? std::min(oldest, known_->oldest_open) : oldest),
      .epoch = known_->epoch,
      .settled = known_->settled};
}

void offset_tracker::handled(handle which) {
  --in_flight_;
  finish(which);
}

void offset_tracker::failed(handle which) {
  --in_flight_;
  move_with_successors(which);
}

void offset_tracker::give_back(handle which) {
  --in_flight_;
  ready_.push(which);
}

void offset_tracker::move_with_successors(handle which) {
  for (; which != 0; which = slot_of(which).next) {
    slot_of(which).now = phase::moving;
    moving_.push_back(which);
  }
}

void offset_tracker::finish(handle which) {
  slot& s = slot_of(which);
  if (s.next == 0) last_by_key_.erase(s.key);
  else if (s.now != phase::moving) ready_.push(s.next);
  s.now = phase::finished;
  bytes_ -= payload_bytes(s.what);
  std::exchange(s.what, {});  // assigning would keep the strings' memory
  for (; !slots_.empty() && slots_.front().now == phase::finished; ++first_) {
    slots_.pop_front();
    bytes_ -= record_overhead;
  }
}

// The next owner must also read a reused offset, or it would not notice that.
std::int64_t offset_tracker::position() const noexcept {
  if (!known_) return next_;
  const std::int64_t unfinished =
      slots_.empty() ? std::max(next_, end_) : slots_.front().what.offset;
  return std::min(unfinished, reused_.value_or(unfinished));
}

std::uint64_t offset_tracker::take_skipped() noexcept { return std::exchange(skipped_, 0); }

}  // namespace coppice::detail
