// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/group_commit_private.hpp>
#include <coppice/runtime/store/sqlite/socket_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/runtime/store/tombstone_sweeper_private.hpp>

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

namespace coppice::store {

/// Serves a store file to the nodes of this machine, on one thread. Concurrent changes from several
/// nodes share one transaction.
class server {
 public:
  /// Owns the listening socket.
  server(std::unique_ptr<sqlite_file> file, int listening);
  ~server();
  server(const server&) = delete;
  server& operator=(const server&) = delete;

  /// Runs until the descriptor `stop` is readable. After an error the file cannot be written and
  /// its state is unknown; a new process must open it.
  ///
  /// While the file is deleted or replaced, the server keeps it open and closes all connections.
  /// Exiting would discard the data, and the next process would serve an empty or stale store.
  result<void> run(int stop);

  /// Called by `run` at least once a second, unless it hangs.
  std::function<void()> heartbeat = [] {};
  /// Called by `run` with a log line when it stops or resumes serving.
  std::function<void(const std::string&)> log = [](const std::string&) {};

 private:
  struct node {
    framed_connection line;
    bool greeted = false;
    bool is_refused = false;  ///< it speaks another protocol
    std::vector<batch> asked{};
  };
  result<void> serve(int stop);
  bool wait_for_file(int stop, error why);
  void accept_node();
  result<void> read_requests();
  result<void> read_request(node& n);
  std::size_t waiting_changes() const;
  std::optional<std::chrono::steady_clock::duration> time_until_transaction() const;
  result<void> answer_all();
  result<void> answer(node& n, std::span<const written>& versions);
  result<void> read(const batch& b, outcome& o, std::size_t& bytes);

  std::unique_ptr<sqlite_file> file_;
  const int listening_;
  std::vector<std::unique_ptr<node>> nodes_;
  group_commit group_commit_;
  tombstone_sweeper sweeper_;
};

}  // namespace coppice::store
