// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace coppice::store {

/// Receives all changes of the keys with a prefix, in order. It reads on a thread of its own,
/// because etcd cancels a watch that has fallen behind a compaction. All errors are `disconnected`.
class etcd_watch {
 public:
  struct event {
    etcd_entry entry;
    bool created = false, deleted = false;
  };
  struct batch {
    std::vector<event> events{};
    bool partial = false;  ///< more events of the latest revision may follow
  };

  etcd_watch(const server_options& options, const std::string& server, const std::string& prefix);

  /// After this has succeeded, no change is missed without an error from `take`.
  result<void> wait_until_started(std::chrono::milliseconds timeout);
  /// The events since the last call. Waits up to `timeout` if there are none.
  result<batch> take(std::chrono::milliseconds timeout);

 private:
  void run(const std::stop_token& stop, const std::string& prefix);
  bool on_message(const etcd_message& message);
  bool fail(const std::string& reason);

  etcd_connection line_;  ///< used only by the thread

  std::mutex mutex_;
  std::condition_variable_any changed_;
  batch pending_;
  std::size_t pending_bytes_ = 0;
  bool started_ = false;
  std::optional<error> failure_;

  std::jthread thread_;  ///< last, so that it ends before the other members
};

}  // namespace coppice::store
