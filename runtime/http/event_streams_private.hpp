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

/// The open server-sent event streams of a router. Their connections own them. Thread-safe.
class event_streams {
 public:
  /// A route's number, and the key that its client follows.
  using subject = std::pair<std::size_t, std::string>;

  /// `too_slow` counts the clients that are disconnected, and must outlive this object.
  event_streams(std::size_t limit, detail::metric_series& too_slow) noexcept
      : limit_(limit), too_slow_(too_slow) {}

  /// Null if the limit is reached.
  std::shared_ptr<stream> open(subject of);
  /// Calls `json` only if the subject has a client. Ends each stream that has no room.
  void publish(const subject& of, const std::function<std::string()>& json);
  /// Ends the streams of one route, or of all.
  void end(std::size_t route);
  void end_all();

 private:
  const std::size_t limit_;
  detail::metric_series& too_slow_;
  std::mutex mutex_;
  std::multimap<subject, std::weak_ptr<stream>> open_;
};

}  // namespace coppice::http
