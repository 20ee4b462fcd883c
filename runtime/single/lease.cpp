// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// How often a lease that another process holds is polled. This bounds the delay in noticing its
/// release.
constexpr lease_time lease_poll_interval = 100;
/// A 10 s lease is renewed every 2.5 s and may be used for 9 s, because another node's clock may
/// run 5 % fast and this node's 5 % slow.
constexpr lease_time renewals = 4, tenths = 9;

}  // namespace

std::optional<lease::question> lease::next(lease_time now) {
  if (now < next_at_) return std::nullopt;
  asked_at_ = now;
  if (part_ == part::looks) return question{};
  return question{true, version_, record_};
}

void lease::has_read(std::uint64_t version, const lease_record& found, lease_time now) {
  const bool is_mine = version != 0 && found.holder == me_;
  if (is_mine) own_version_ = version;
  else until_ = 0;
  if (version != version_ || unchanged_since_ == 0) unchanged_since_ = now;
  version_ = version;
  record_ = found;
  const bool is_free = version == 0 || found.holder.empty() ||
                       now - unchanged_since_ >= std::max(lasts_, found.lasts);
  if (is_mine || is_free) {
    if (!is_mine || until_ == 0) record_ = {me_, std::max(found.term + 1, min_term_)};
    record_.lasts = lasts_;
    part_ = part::takes;
    next_at_ = now;
  } else {
    next_at_ = now + lease_poll_interval;
  }
}

void lease::has_written(std::uint64_t version, lease_time now) {
  unchanged_since_ = 0;
  if (version == 0) {  // another process wrote, or an earlier attempt whose reply was lost
    part_ = part::looks;
    next_at_ = now;
    return;
  }
  version_ = own_version_ = version;
  part_ = part::holds;
  until_ = std::max(until_, asked_at_ + lasts_ * tenths / 10);
  next_at_ = asked_at_ + lasts_ / renewals;
}

lease::question lease::give_back() { return {true, own_version_, {{}, record_.term, lasts_}}; }

}  // namespace coppice::detail
