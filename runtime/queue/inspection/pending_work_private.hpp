// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/inspection/message_listing_private.hpp>

#include <cstddef>
#include <string>
#include <vector>

namespace coppice::detail {

/// What a durable actor waits for, and what it has delivered that is not handled yet. Dead letters
/// are included.
struct pending_work {
  static constexpr std::size_t max_listed = 100;  ///< in each list

  std::vector<listed_message> reminders{};  ///< the earliest first
  std::vector<listed_message> incoming{}, outgoing{};
  std::vector<std::string> gaps{};  ///< sentences about what the lists may lack
};

/// Searches the outbox and the queues that this node knows. Starts no actor.
result<pending_work> find_pending_work(const inspection_access& cluster, const std::string& group,
                                       const std::string& key);

}  // namespace coppice::detail
