// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>

namespace coppice::detail {

/// Sent to `/coppice.groups`, which passes it on to the durable groups.
struct group_hold_changed {
  group_hold to = group_hold::none;
  static constexpr auto priority = never_shed;
};

}  // namespace coppice::detail
