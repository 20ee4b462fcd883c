// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <string>
#include <string_view>

namespace coppice::command {

/// What depends on the installed release of etcd. An unknown release is treated like the oldest.
class etcd_release {
 public:
  /// `text` is the output of `etcd --version`.
  explicit etcd_release(std::string_view text);
  /// Runs the program, for ten seconds at most.
  static etcd_release of_program(const std::string& path);

  /// Such as "etcd 3.4.23".
  std::string name() const;
  /// Empty for a release that Coppice is tested with.
  std::string warning() const;
  /// The flag that accepts a peer from an address that its certificate does not name.
  std::string skip_peer_address_flag() const;
  /// Whether `--force-new-cluster` keeps all log entries that the database has applied.
  bool keeps_applied_entries() const noexcept;

 private:
  using numbers = std::array<unsigned, 3>;
  numbers version_{};
};

}  // namespace coppice::command
