// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/staged_file_private.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <thread>

/// Backups of a store file that another process has open.
///
/// That process listens on a Unix socket next to the file and greets each client with a
/// `backup_status`. The client sends one byte with the descriptor of an empty file, and receives
/// further statuses until the copy is complete. The process therefore needs no access to the
/// backup's directory. Closing the connection cancels the copy.
namespace coppice::store {

class sqlite_file;

/// Framed by `framed_connection`. Fields may be appended.
struct backup_status {
  std::string store_id{};
  std::uint64_t total_pages = 0, remaining_pages = 0;
  bool finished = false;
  std::string failure{};  ///< empty if the copy succeeded
};

std::string backup_socket_of(const std::string& file);

/// Serves the backup socket on a thread of its own.
class backup_listener {
 public:
  /// Fails if the socket or the thread cannot be created. `file` must outlive the listener.
  static result<std::unique_ptr<backup_listener>> start(sqlite_file& file);
  ~backup_listener();
  backup_listener(const backup_listener&) = delete;
  backup_listener& operator=(const backup_listener&) = delete;

 private:
  backup_listener(std::string path, int listening);
  void run(sqlite_file& file) const;

  const std::string path_;
  const unique_fd listening_, stop_;
  std::thread thread_;
};

// Clients. Each fails with `not_found` if no process listens.

/// Copies the store into `target`, an empty file. The caller verifies and syncs it.
result<void> request_backup(const std::string& file, int target,
                            const std::function<void(const backup_status&)>& progress);
/// See `database::id`.
result<std::string> request_store_id(const std::string& file);

}  // namespace coppice::store
