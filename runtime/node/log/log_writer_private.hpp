// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/log_level.hpp>
#include <coppice/runtime/node/log/log_file_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Queues records for a writer thread, so that actors never block on the disk or on the log's
/// reader. Records that do not fit are dropped and counted. Queued records are lost if the process
/// is killed.
///
///     if (const auto dropped = writer.admit()) writer.add(record);
///
/// Thread-safe, but the caller must serialise each pair of `admit` and `add`.
class log_writer {
 public:
  using sink_function = std::function<void(log_level, std::string_view)>;

  /// About 15,000 records: over ten seconds of output with every topic at the default rate limit. A
  /// reader that is further behind is presumed gone.
  static constexpr std::size_t most_waiting = std::size_t{4} << 20;
  /// How long shutdown waits for queued records. Even a busy machine needs only part of this time.
  static constexpr std::chrono::milliseconds timeout{1'000};

  /// `name` prefixes messages about the log itself on standard error. An empty path means standard
  /// error. Throws if the file cannot be opened. If no thread can be started, records are written
  /// synchronously. A `sink` replaces the file, and gets each record without its newline.
  log_writer(std::string name, std::string path, log_file_bounds bounds = {},
             sink_function sink = {});
  /// Drops records that cannot be written within `timeout`, and reports that unless the log is
  /// standard error.
  ~log_writer();
  log_writer(const log_writer&) = delete;
  log_writer& operator=(const log_writer&) = delete;

  /// Returns nothing if the queue is full, and counts the record as dropped. Otherwise returns the
  /// number of drops not yet reported. After a drop, records are admitted again once the queue is
  /// half empty. `uses_reserve`: the record may fill the queue to four times its limit.
  std::optional<std::uint64_t> admit(bool uses_reserve = false) noexcept;
  void add(std::string record, log_level level = log_level::info);
  /// Returns the number of drops not yet reported, and resets it.
  std::uint64_t take_dropped() noexcept;
  void reopen() noexcept;
  /// Waits up to `timeout` until all records are written or a write fails. Returns immediately if
  /// nothing has been written since the last flush timed out.
  void flush() noexcept;

  std::uint64_t dropped() const noexcept;
  std::uint64_t write_errors() const noexcept;

 private:
  struct state;
  /// Shared with the thread, which may have to be detached during a write.
  std::shared_ptr<state> state_;
};

}  // namespace coppice::detail
