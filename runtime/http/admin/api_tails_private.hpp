// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <memory>
#include <mutex>
#include <stop_token>
#include <string>
#include <thread>
#include <vector>

namespace coppice::http {

/// Serves `/api/tail`. A thread formats the records, so that the actors need not, and ends each
/// tail whose client has left.
class tail_route {
 public:
  static constexpr std::size_t max_clients = 8;

  /// `node` and `tell` must outlive it. `interval`: how long a record may wait.
  tail_route(node_view& node, const api::audit& tell, std::chrono::milliseconds interval)
      : node_(node), tell_(tell), interval_(interval) {}
  /// Ends the streams.
  ~tail_route();
  tail_route(const tail_route&) = delete;
  tail_route& operator=(const tail_route&) = delete;

  /// One thread at a time.
  response operator()(const request& asked);

 private:
  struct client {
    std::shared_ptr<detail::actor_tail> tail;
    std::shared_ptr<stream> records;
  };

  result<std::shared_ptr<stream>> add(const std::string& path);
  void run(const std::stop_token& stop);
  void flush();

  node_view& node_;
  const api::audit& tell_;
  const std::chrono::milliseconds interval_;
  std::mutex mutex_;
  std::condition_variable_any added_;
  std::vector<client> clients_;
  std::jthread thread_;
};

}  // namespace coppice::http
