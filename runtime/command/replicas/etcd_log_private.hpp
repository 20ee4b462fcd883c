// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <iosfwd>
#include <string>

/// Reads two numbers from etcd's write-ahead log, because an etcd without a majority answers no
/// client. Nothing is written, and checksums are left to etcd.
namespace coppice::command {

struct etcd_log_position {
  std::uint64_t committed = 0;  ///< the highest commit index
  std::uint64_t snapshot = 0;  ///< the index of the latest snapshot; 0: there is none

  /// With `--snapshot-count=1`, etcd may leave one entry after its snapshot.
  bool has_current_snapshot() const noexcept { return snapshot > 0 && snapshot + 1 >= committed; }
  /// Reads a file of the log, up to the first record that is incomplete.
  void read(std::istream& file);
};

/// Reads all files of the log in a member's data directory.
etcd_log_position read_etcd_log(const std::string& data_directory);

}  // namespace coppice::command
