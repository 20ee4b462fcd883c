// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/metric_registry.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <string>

namespace coppice::http {

/// A series of `coppice_http_frames_total`.
detail::metric_series& answered_frames(detail::metric_registry& registry, const char* outcome);

/// Records a listener's latency and response counts. Each series is looked up once. Thread-safe.
class listener_metrics {
 public:
  listener_metrics(detail::metric_registry& registry, std::string listener_path);

  /// Serves as `server_options::on_response`.
  void operator()(unsigned status, std::chrono::steady_clock::duration took);

 private:
  static constexpr unsigned highest_status = 599;

  detail::metric_series& responses(unsigned status);

  detail::metric_registry& registry_;
  std::string path_;
  detail::metric_series& seconds_;
  detail::metric_series& abandoned_;
  std::array<std::atomic<detail::metric_series*>, highest_status + 1> responses_{};  ///< by status
};

}  // namespace coppice::http
