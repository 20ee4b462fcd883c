// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/http/stream.hpp>

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

namespace coppice::http {

/// A router's streams and sockets that follow topics. Their connections own them. Thread-safe.
class event_streams {
 public:
  /// A route's number, and the key that its client follows.
  using subject = std::pair<std::size_t, std::string>;

  /// `too_slow` counts the clients that are disconnected, and must outlive this object.
  explicit event_streams(detail::metric_series& too_slow) noexcept : too_slow_(too_slow) {}

  void add(subject of, const std::shared_ptr<stream>& client);
  /// Calls `json` only if the subject has a client. Ends each stream that has no room.
  void publish(const subject& of, const std::function<std::string()>& json);
  /// Ends the streams of one route.
  void end(std::size_t route);

 private:
  detail::metric_series& too_slow_;
  std::mutex mutex_;
  std::multimap<subject, std::weak_ptr<stream>> open_;
  std::size_t prune_at_ = 0;  ///< the size at which destroyed streams are forgotten
};

}  // namespace coppice::http
