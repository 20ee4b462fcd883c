// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/broker/stream_owner_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

std::optional<stream_sync::step> stream_owner::due_step(tick now) const {
  using enum stream_sync::step;
  constexpr tick probation = 30'000;
  if (syncing_ || released_ || now < next_try_) return std::nullopt;
  if (revoked_until_ && (records.in_flight() == 0 || now >= *revoked_until_)) return release;
  if (!records.has_learnt()) return claim;
  if (!records.moving().empty()) return update;
  if (records.position() <= synced_ || now < next_update_) return std::nullopt;
  return records.is_empty() && now >= assigned_at_ + probation ? caught_up : update;
}

std::optional<stream_sync> stream_owner::begin_sync(tick now) {
  const auto step = due_step(now);
  if (!step) return std::nullopt;
  if (*step == stream_sync::step::release)
    revoked_until_ = std::min(now, revoked_until_.value_or(now));
  syncing_position_ = records.position();
  syncing_ = step;
  const bool has_progress = *step == stream_sync::step::claim || syncing_position_ > start_;
  return stream_sync{.what = *step,
                     .finished = has_progress ? syncing_position_ : 0,
                     .newest_ms = records.newest_ms()};
}

std::optional<std::int64_t> stream_owner::synced(stream_state known, std::size_t offered,
                                                 tick now) {
  // Open records pin what durable consumers remember, and block keys that may be free by now.
  // Otherwise the interval bounds what is delivered again after a crash.
  constexpr tick with_open_records = 200, otherwise = 1'000, when_full = 250;
  const auto step = std::exchange(syncing_, std::nullopt);
  if (offered > 0 && known.accepted == 0) next_try_ = now + when_full;
  if (step == stream_sync::step::claim) claimed_at_ = known.finished;
  std::optional<std::int64_t> back_to;
  if (const std::int64_t stored = known.finished > 0 ? known.finished : known.start;
      step == stream_sync::step::claim && stored >= 0 && stored < start_) {
    back_to = start_ = syncing_position_ = stored;
    records = offset_tracker{stored};
  }
  records.learn(std::move(known));
  synced_ = syncing_position_;
  released_ = step == stream_sync::step::release;
  // The first progress is stored at once, so that a recreated topic is recognised.
  if (step != stream_sync::step::claim)
    next_update_ = now + (records.has_open_records() ? with_open_records : otherwise);
  return back_to;
}

void stream_owner::sync_failed(tick now) {
  constexpr tick retry_delay = 200;
  syncing_.reset();
  next_try_ = now + retry_delay;
}

std::optional<std::int64_t> stream_owner::next_commit() {
  const std::int64_t position = records.position();
  if (std::exchange(committed_, position) == position) return std::nullopt;
  return position;
}

std::optional<bool> stream_owner::next_pause(std::size_t share) {
  const bool pauses = records.reused_offset() || records.bytes() > (paused_ ? share / 2 : share);
  if (std::exchange(paused_, pauses) == pauses) return std::nullopt;
  return pauses;
}

void stream_owner::revoke(tick deadline) {
  revoked_until_ = std::min(deadline, revoked_until_.value_or(deadline));
}

bool stream_owner::is_released(tick now) const noexcept {
  return released_ || (revoked_until_ && now >= *revoked_until_ + release_wait);
}

}  // namespace coppice::detail
