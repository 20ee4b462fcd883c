// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/mode_update_schedule_private.hpp>

namespace coppice::detail {

std::optional<mode_update_schedule::update> mode_update_schedule::next(
    tick now, std::uint64_t version, const std::vector<shared_problem>& problems) {
  if (!peer_ || peer_->in_flight != 0 || now < peer_->not_before) return std::nullopt;
  const bool with_overrides = version != peer_->acknowledged_version;
  // A lost update that reports no problems needs no retry: the peer lets the old ones expire.
  const bool with_problems =
      problems != peer_->sent_problems || (!problems.empty() && now >= peer_->refresh_at);
  if (!with_overrides && !with_problems) return std::nullopt;
  peer_->in_flight = ++last_id_;
  peer_->sent_version = version;
  peer_->sent_problems = problems;
  peer_->refresh_at = now + refresh_interval;
  return update{last_id_, with_overrides};
}

void mode_update_schedule::finish(std::uint64_t id, outcome how, tick now) {
  if (!peer_ || peer_->in_flight != id) return;
  peer_->in_flight = 0;
  if (how == outcome::acknowledged) peer_->acknowledged_version = peer_->sent_version;
  else peer_->not_before = now + retry_delay;
}

}  // namespace coppice::detail
