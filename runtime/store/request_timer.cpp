// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/store/request_timer_private.hpp>

#include <algorithm>

namespace coppice::store {

void arrival_times::add(time_point at, std::size_t count) {
  size_ += count;
  if (!groups_.empty() && at - groups_.back().at < resolution) groups_.back().count += count;
  else groups_.push_back({at, count});
}

arrival_times::group arrival_times::take(std::size_t most) {
  group& oldest = groups_.front();
  const group taken{oldest.at, std::min(most, oldest.count)};
  size_ -= taken.count;
  oldest.count -= taken.count;
  if (oldest.count == 0) groups_.pop_front();
  return taken;
}

void arrival_times::keep_newest(std::size_t count) {
  while (size_ > count) take(size_ - count);
}

request_timer::request_timer(detail::metric_registry& metrics, std::string_view operation)
    : seconds_(metrics.own(detail::metric_kind::histogram, "coppice_store_seconds",
                           "Time that this node's store requests took, including retries.",
                           {{"operation", operation}})) {}

void request_timer::answered(std::size_t count, arrival_times::time_point now) {
  const auto& bounds = detail::metric_bounds;
  while (count > 0 && waiting_.size() > 0) {
    const arrival_times::group taken = waiting_.take(count);
    count -= taken.count;
    const double took = std::chrono::duration<double>(now - taken.at).count();
    const auto bucket = std::lower_bound(bounds.begin(), bounds.end(), took) - bounds.begin();
    seconds_.buckets[static_cast<std::size_t>(bucket)].fetch_add(taken.count,
                                                                 std::memory_order_relaxed);
    seconds_.add(took * static_cast<double>(taken.count));
  }
}

}  // namespace coppice::store
