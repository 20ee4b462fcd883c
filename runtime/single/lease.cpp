// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// How often a lease that another process holds is polled. This bounds the delay in noticing its
/// release.
constexpr lease_time lease_poll_interval = 100;
/// A 5 s lease may be used for 4.5 s, because another node's clock may run 5 % fast and this node's
/// 5 % slow. It is renewed every 625 ms, so that it survives a pause of 3 s.
constexpr lease_time renewals = 8, tenths = 9;

}  // namespace

std::optional<lease::question> lease::next(lease_time now) {
  if (now < next_at_) return std::nullopt;
  asked_at_ = now;
  if (part_ == part::looks) return question{};
  if (part_ != part::asks) {
    record_.reach = must_yield() ? 0 : reach_;
    record_.wanted = 0;
  }
  return question{true, version_, record_};
}

void lease::has_read(std::uint64_t version, const lease_record& found, lease_time now) {
  const bool is_mine = version != 0 && found.holder == me_;
  const bool is_renewed =
      version != version_ && unchanged_since_ != 0 && found.holder == record_.holder;
  if (is_mine) own_version_ = version;
  else until_ = 0;
  if (is_mine && until_ != 0 && found.wanted > reach_) yields_to_ = found.wanted;
  if (version != version_ || unchanged_since_ == 0) unchanged_since_ = now;
  version_ = version;
  record_ = found;
  const bool is_free = version == 0 || (found.holder.empty() && found.wanted <= reach_) ||
                       now - unchanged_since_ >= std::max(lasts_, found.lasts);
  if (is_mine || is_free) {
    if (!is_mine || until_ == 0) record_ = {me_, std::max(found.term + 1, min_term_)};
    record_.lasts = lasts_;
    part_ = part::takes;
    next_at_ = now;
  } else if (is_renewed && found.reach != 0 && found.reach < reach_ && found.wanted == 0) {
    record_.wanted = reach_;
    part_ = part::asks;
    next_at_ = now;
  } else {
    next_at_ = now + lease_poll_interval;
  }
}

void lease::has_written(std::uint64_t version, lease_time now) {
  unchanged_since_ = 0;
  // A write is rejected if another process wrote, or an earlier attempt whose reply was lost.
  if (version == 0 || part_ == part::asks) {
    part_ = part::looks;
    next_at_ = now;
    return;
  }
  version_ = own_version_ = version;
  part_ = part::holds;
  until_ = std::max(until_, asked_at_ + lasts_ * tenths / 10);
  next_at_ = asked_at_ + lasts_ / renewals;
}

lease::question lease::give_back() {
  return {true, own_version_, {.term = record_.term, .lasts = lasts_, .wanted = yields_to_}};
}

}  // namespace coppice::detail
