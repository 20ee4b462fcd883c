// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/delivery_limiter.hpp>

#include <cstdint>
#include <memory>

namespace coppice::detail {

/// The policy for a partition of an inbox, which holds `stored_message`s for a durable group.
std::unique_ptr<partition_policy> make_inbox_policy(delivery_limiter& inbox, const cell& here,
                                                    std::uint32_t index);

}  // namespace coppice::detail
