// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/memory_rules_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice::detail {

namespace {

// In percent of the limit. The rest is for the program's code, the kernel and the work in flight.
constexpr double watch_closely_from = 40, moderate_from = 70, high_from = 80, critical_from = 85,
                 always_critical_from = 92, noticeable_growth = 1;

/// In a cgroup that other programs fill, a small node would refuse its requests in vain.
bool can_relieve(const memory_usage& usage, std::uint64_t own) { return own >= usage.limit / 100; }

/// A backlog outlasts a restart, and loading and draining it need further memory. If it grew until
/// the node was full, the kernel would kill each new process.
bool needs_room_to_drain(const memory_usage& usage, std::uint64_t backlog) {
  constexpr double from_percent = 75;
  return backlog > usage.limit / 3 && usage.percent() >= from_percent;
}

/// The buffers' budget refuses work and frees memory by itself, so slow clients must not cost the
/// node its actors' state. Only the budget's minimum counts in full.
double percent_without_buffers(const memory_usage& usage, std::uint64_t buffers) {
  constexpr double counted_up_to = 75;
  const std::uint64_t excess = buffers - std::min(buffers, usage.limit / 16);
  const memory_usage rest{usage.limit, usage.used - std::min(usage.used, excess)};
  return std::max(rest.percent(), std::min(usage.percent(), counted_up_to));
}

}  // namespace

memory_rules::verdict memory_rules::decide(const memory_reading& reading, time_point now) {
  const auto rank = [&reading](const memory_usage& x) {
    return std::pair{can_relieve(x, reading.own), x.percent()};
  };
  verdict next;
  if (!reading.limits.empty()) next.usage = *std::ranges::max_element(reading.limits, {}, rank);
  const double percent = can_relieve(next.usage, reading.own)
                             ? percent_without_buffers(next.usage, reading.buffers)
                             : 0;
  const bool is_critical =
      refuses(percent, now) || needs_room_to_drain(next.usage, reading.backlog);
  next.pressure = is_critical                ? memory_pressure::critical
                  : percent >= high_from     ? memory_pressure::high
                  : percent >= moderate_from ? memory_pressure::moderate
                                             : memory_pressure::none;
  if (reading.is_otherwise_ready && !is_critical) has_been_ready_ = true;
  next.has_been_ready = has_been_ready_;
  // A new process would load the same backlog, and a restart would only interrupt its consumers.
  next.has_backlog = reading.backlog > reading.own / 10;
  if (!is_critical || next.has_backlog) critical_since_.reset();
  else if (!critical_since_) critical_since_ = now;
  next.is_exhausted = critical_since_ && now - *critical_since_ >= std::chrono::minutes{5};
  next.reclaims = reclaims(percent, now);
  next.next_reading = std::chrono::milliseconds{percent >= watch_closely_from ? 25 : 100};
  return next;
}

std::optional<std::uint32_t> memory_rules::largest_backlog_kib(const memory_usage& usage) noexcept {
  if (usage.percent() < critical_from) return std::nullopt;
  return usage.percent() < always_critical_from ? backlog_kib_under_pressure : 1;
}

/// An allocator cannot return partly used pages, so the usage may stay high although much is free.
/// Refusals therefore also end when the usage is steady, and begin again when it grows.
bool memory_rules::refuses(double percent, time_point now) {
  constexpr std::chrono::seconds steady_after{2};
  plateau_ = std::min(plateau_, percent);
  if (percent >= critical_from && percent >= plateau_ + noticeable_growth) {
    plateau_ = percent;
    refusing_since_ = now;
  }
  if (refusing_since_ && (percent < high_from || now - *refusing_since_ >= steady_after))
    refusing_since_.reset();
  return refusing_since_ || percent >= always_critical_from;
}

/// A round at every reading would empty the groups even if their actors are not the cause.
bool memory_rules::reclaims(double percent, time_point now) {
  const std::chrono::milliseconds interval{refusing_since_ ? 100 : 1'000};
  lowest_since_reclaim_ = std::min(lowest_since_reclaim_, percent);
  const bool has_grown = percent >= lowest_since_reclaim_ + noticeable_growth;
  if (percent < moderate_from || (!has_grown && now - reclaimed_at_ < interval)) return false;
  reclaimed_at_ = now;
  lowest_since_reclaim_ = percent;
  return true;
}

}  // namespace coppice::detail
