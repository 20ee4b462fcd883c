// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/modes/mode_rules_private.hpp>

#include <algorithm>

namespace coppice::detail {

bool mode_rules::observe(tick now, std::span<const health> all) {
  if (on_) {
    if (std::find(all.begin(), all.end(), health::unhealthy) != all.end()) healthy_since_.reset();
    else if (!healthy_since_) healthy_since_ = now;
    if (!healthy_since_ || now - *healthy_since_ < recover_after_) return false;
    on_ = false;
    healthy_since_.reset();
    return true;
  }
  unhealthy_since_.resize(all.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    std::optional<tick>& since = unhealthy_since_[i];
    if (all[i] == health::healthy) since.reset();
    else if (all[i] == health::unhealthy && !since) since = now;
    if (!since || now - *since < after_) continue;
    on_ = true;
    cause_ = i;
    unhealthy_since_.clear();
    return true;
  }
  return false;
}

}  // namespace coppice::detail
