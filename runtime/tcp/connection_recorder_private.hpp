// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/tcp/listener_health_private.hpp>
#include <coppice/runtime/tcp/socket.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::tcp {

/// The shell of `listener_health`. It also records failed connections in the account of failed
/// work and in the metrics. Thread-safe.
class connection_recorder final : public detail::status_source,
                                  public std::enable_shared_from_this<connection_recorder> {
 public:
  explicit connection_recorder(detail::cell& listener);

  /// A connection is closed without having had an actor.
  void on_closed(close_reason why, std::string_view details);
  /// A connection's actor has started. Its end will be recorded too.
  void on_started(detail::cell& actor, socket connection);

  std::vector<detail::status_finding> findings(detail::tick now) override;

 private:
  class pending_attachment;
  class running_connection;

  void add(connection_outcome what, std::string cause = {});

  const detail::cell_ptr listener_;
  detail::metric_series& started_;
  detail::metric_series& failed_;
  std::atomic<std::uint64_t> running_{0};
  std::mutex mutex_;
  listener_health health_;
};

}  // namespace coppice::tcp
