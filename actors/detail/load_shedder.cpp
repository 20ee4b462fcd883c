// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/load_shedder.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

/// Fewer samples would let one slow message stand for all.
constexpr double min_shedder_samples = 3;
/// Older samples count half once they cover this time. It spans two cycles of a rate limit.
constexpr double sample_window = 2'000, min_window_samples = 8;
/// A request is at risk if the simulated queue would use this share of the time that it may wait.
constexpr double at_risk_share = 0.9;
constexpr double observed_share = 0.5;  ///< see `predict`
/// A backlog is not worth measuring while it takes less than this share of a request's time.
constexpr double harmless_share = 1.0 / 16;
/// The short queue holds this many requests, or this much work if that is more.
constexpr double short_queue_requests = 16, short_queue_time = 10;
/// Optional requests may use this share of the short queue.
constexpr double optional_share = 1.0 / 8;
/// The short queue doubles whenever it runs empty after a refusal, as it does between bursts. It
/// halves again after this time.
constexpr double short_queue_decay = 5'000, max_short_queue_scale = 1'024;

}  // namespace

void load_shedder::on_wait(double now) noexcept {
  if (!episode_) episode_ = episode{.began = now};
}

void load_shedder::on_backlog(double now) noexcept {
  on_wait(now);
  if (episode_) episode_->has_optional = true;
}

void load_shedder::on_miss(double now) noexcept {
  // A miss that was not predicted follows a stall, which must not count as service time.
  if (!episode_ || !(episode_->was_at_risk || episode_->has_optional))
    episode_ = episode{.began = now};
  episode_->missed = true;
  note_risk();
}

/// One stall affects many requests at once, and is no overload.
void load_shedder::note_risk() noexcept {
  if (!episode_) return;
  episode_->is_overloaded |= episode_->started_since_risk;
  episode_->was_at_risk = true;
}

/// A slowdown may pass, so the backlog must have lasted for a good part of the request's time.
void load_shedder::predict(double now, const request& r) noexcept {
  if (!episode_ || episode_->starts < min_shedder_samples || r.priority == never_shed) return;
  const episode& e = *episode_;
  if (now - e.began < observed_share * r.time_left) return;
  const double step = e.interval_without_stalls();
  if (r.others > 0 && (r.others + 1 + e.concurrency) * step > at_risk_share * r.time_left)
    note_risk();
}

void load_shedder::relax(double now, const request& r) noexcept {
  if (!episode_) return;
  const episode& e = *episode_;
  if (!e.was_at_risk && !e.has_optional && e.starts >= min_window_samples &&
      r.others * interval(now) < harmless_share * r.time_left)
    episode_.reset();
}

void load_shedder::account(double now) noexcept {
  episode& e = *episode_;
  const double elapsed = now - e.busy_since.value_or(now);
  e.busy_time += elapsed;
  e.second_interval = std::clamp(elapsed, e.second_interval, e.longest_interval);
  e.longest_interval = std::max(e.longest_interval, elapsed);
  e.starts += e.running;
  if (e.busy_time >= sample_window && e.starts >= min_window_samples) {
    e.busy_time /= 2;
    e.longest_interval /= 2;
    e.second_interval /= 2;
    e.starts /= 2;
  }
}

void load_shedder::on_start(double now, std::uint32_t concurrency) noexcept {
  if (!episode_) return;
  account(now);
  episode& e = *episode_;
  e.is_down = false;
  e.busy_since = now;
  e.running = true;
  e.started_since_risk = e.was_at_risk;
  e.concurrency = concurrency;
  if (e.scale > 1 && now - e.scaled_at >= short_queue_decay) {
    e.scale = std::max(e.scale / 2, 1.0);
    e.scaled_at = now;
  }
}

void load_shedder::on_idle(double now) noexcept {
  if (!episode_) return;
  account(now);
  episode& e = *episode_;
  e.is_down = e.running = false;
  e.busy_since.reset();
  if (e.refused_while_busy) {
    e.refused_while_busy = false;
    e.has_run_empty = true;
    e.scale = std::min(2 * e.scale, max_short_queue_scale);
    e.scaled_at = now;
  }
  if (is_over(now)) episode_.reset();
}

void load_shedder::on_down() noexcept {
  if (!episode_) return;
  episode_->is_down = true;
  episode_->running = false;
  episode_->busy_since.reset();
}

bool load_shedder::is_over(double now) const noexcept {
  const episode& e = *episode_;
  if (e.is_down || e.busy_since) return false;
  if (!e.refused_at) return true;
  return now >= std::max(*e.refused_at + calm,
                         std::min(e.simulated_until, *e.refused_at + e.simulated_limit));
}

double load_shedder::interval(double now) const noexcept {
  if (!episode_) return 0;
  const episode& e = *episode_;
  if (!e.missed && !e.has_optional && e.starts >= min_shedder_samples)
    return e.interval_without_stalls();
  return (e.busy_time + now - e.busy_since.value_or(now)) / std::max(e.starts, 1.0);
}

bool load_shedder::tighten(double now) noexcept {
  if (!episode_) return false;
  episode& e = *episode_;
  if (now - e.began < sustained || e.starts < min_shedder_samples) return false;
  if (!e.is_overloaded && !e.missed && !e.has_optional) return false;
  const level next = e.is_overloaded ? level::sheds_all : level::sheds_optional;
  if (next == e.sheds) return false;
  e.sheds = next;
  e.simulated_until = now;
  return true;
}

bool load_shedder::admit(double now, const request& r) noexcept {
  if (episode_ && is_over(now)) episode_.reset();
  if (!episode_ || episode_->is_down) return true;
  const level sheds = episode_->sheds;
  if (sheds != level::sheds_all && r.priority != priority_level::optional) predict(now, r);
  if (sheds == level::measuring) return true;
  if (!fits(now, r)) return refuse(now);
  if (!episode_->busy_since) episode_->busy_since = now;
  return true;
}

/// Also enters the request into the simulated queue.
bool load_shedder::fits(double now, const request& r) noexcept {
  episode& e = *episode_;
  const double step = interval(now);
  const double short_unit = std::max(short_queue_requests * step, short_queue_time);
  // Between bursts, the short queue has to last from one to the next.
  if (const double since_refusal = now - e.refused_at.value_or(now);
      std::exchange(e.has_run_empty, false) && 10 * (now - e.scaled_at) > since_refusal)
    e.scale = std::clamp(since_refusal / short_unit, e.scale, max_short_queue_scale);
  const double wait = (r.others + e.busy_since.has_value()) * step;
  const double may_wait = std::min(r.time_left - e.concurrency * step, max_wait_);
  const double simulated = std::max(std::min(e.simulated_until - now, e.simulated_limit), wait);
  const double short_wait = std::min(may_wait / 2, e.scale * short_unit);
  // An idle receiver takes any request, which also keeps the measurement current.
  const bool is_next = r.others == 0 && (!e.busy_since || wait <= may_wait);

  bool admitted = true, is_simulated = true;
  if (r.priority == priority_level::optional) {
    admitted = is_simulated = is_next || wait <= short_wait * optional_share;
  } else if (r.priority != never_shed && e.sheds == level::sheds_all) {
    const bool is_lasting = e.missed || now - e.began >= observed_share * may_wait;
    const bool at_risk = is_lasting && simulated + step > at_risk_share * may_wait;
    const double limit =
        r.priority == priority_level::critical ? at_risk_share * may_wait : short_wait;
    admitted = is_next || !at_risk || wait <= limit;
    is_simulated = simulated <= may_wait;
    // Only the real queue raises the limit. Otherwise the retries of a stored message, whose
    // deadline grows with its age, would keep the simulated queue too long for that message.
    if (!admitted && wait + step > at_risk_share * may_wait)
      e.simulated_limit = std::max(e.simulated_limit, may_wait + step);
  }
  e.simulated_until = now + simulated + (is_simulated ? step : 0);
  return admitted;
}

bool load_shedder::may_start(double now, const request& r) noexcept {
  if (!episode_ || episode_->sheds != level::sheds_all) return true;
  if (r.priority == never_shed || r.others == 0) return true;
  return r.time_left >= episode_->concurrency * interval(now) || refuse(now);
}

bool load_shedder::refuse(double now) noexcept {
  episode_->refused_at = now;
  episode_->refused_while_busy = true;
  return false;
}

}  // namespace coppice::detail
