// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/single/detail/lease.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

/// Between two looks at a single that another process runs: as long as it may take to be noticed
/// that this one was given back.
constexpr lease_time between_looks = 100;
/// A claim that lasts 10 s is renewed every 2.5 s, and may be used for 9 s: another node's clock
/// may be 5 % faster, and this one's as much slower.
constexpr lease_time renewals = 4, tenths = 9;

}  // namespace

std::optional<lease::question> lease::next(lease_time now) {
  if (now < next_at_) return std::nullopt;
  asked_at_ = now;
  if (part_ == part::looks) return question{};
  return question{true, version_, record_};
}

void lease::has_seen(std::uint64_t version, const lease_record& found, lease_time now) {
  const bool is_mine = version != 0 && found.holder == me_;
  if (!is_mine) until_ = 0;
  if (version != version_ || unchanged_since_ == 0) unchanged_since_ = now;
  version_ = version;
  record_ = found;
  const bool is_free = version == 0 || found.holder.empty() ||
                       now - unchanged_since_ >= std::max(lasts_, found.lasts);
  if (is_mine || is_free) {
    if (!is_mine || until_ == 0) record_ = {me_, found.term + 1};
    record_.lasts = lasts_;
    part_ = part::takes;
    next_at_ = now;
  } else {
    next_at_ = now + between_looks;
  }
}

void lease::has_written(std::uint64_t version, lease_time now) {
  unchanged_since_ = 0;
  if (version == 0) {  // by somebody else; or by an earlier try of this one, whose answer was lost
    part_ = part::looks;
    next_at_ = now;
    return;
  }
  version_ = version;
  part_ = part::holds;
  until_ = std::max(until_, asked_at_ + lasts_ * tenths / 10);
  next_at_ = asked_at_ + lasts_ / renewals;
}

lease::question lease::give_back() { return {true, version_, {{}, record_.term, lasts_}}; }

}  // namespace coppice::detail
