// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/cluster/mode_overrides_private.hpp>

#include <chrono>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

namespace coppice::detail {

/// `<cluster>.<node>.modes` in the directory of the store file. Under systemd it is in
/// `$STATE_DIRECTORY`, because the unit makes the cluster file's directory read-only.
std::filesystem::path mode_file_path(const std::string& store_file, const std::string& cluster,
                                     const std::string& node);

/// Keeps a node's mode overrides across restarts. Writes are atomic and synced, and run on a thread
/// that exists only while there is something to write. Thread-safe.
class mode_file {
 public:
  /// `warn` gets a message for each file that cannot be read or written, on any thread.
  mode_file(std::filesystem::path path, std::function<void(const std::string&)> warn);
  /// Does not wait for a write; see `flush`.
  ~mode_file();
  mode_file(const mode_file&) = delete;
  mode_file& operator=(const mode_file&) = delete;

  /// The overrides that can be read. A missing file has none.
  std::vector<mode_override> load() const;
  /// Replaces the file in the background. Does not block.
  void save(const std::vector<mode_override>& overrides);
  /// Repeats the last `save` if it has failed.
  void retry();
  /// Waits for the last write. The error says what its failure means for a restart.
  result<void> flush(std::chrono::milliseconds deadline) const;

 private:
  struct writer;
  /// Requires the writer's mutex.
  void start_writing();

  std::shared_ptr<writer> writer_;
};

}  // namespace coppice::detail
