// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/topic_context.hpp>

#include <coppice/runtime/queue/topic/subscription_private.hpp>

#include <utility>

namespace coppice::detail {

void topic_context::declare(const std::string& queue, std::uint64_t most) {
  const std::lock_guard lock{mutex_};
  if (declared_.size() >= max_subscriptions && !declared_.contains(queue))
    throw bad_result{error{errc::limit, "topic \"" + id + "\": it can have at most " +
                                            std::to_string(max_subscriptions) + " subscriptions"}};
  declared_[queue] = most;
  ++version_;
}

bool topic_context::copy_declared(std::uint64_t& version, subscriptions& to) const {
  const std::lock_guard lock{mutex_};
  if (std::exchange(version, version_) == version_) return false;
  to = declared_;
  return true;
}

}  // namespace coppice::detail
