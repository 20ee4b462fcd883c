// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/process/reactor_private.hpp>

#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string_view>

namespace coppice::detail {

/// The actors of one system that own a process. Thread-safe.
class process_registry {
 public:
  static process_registry& of(core& home);
  /// For `actor_type::process`.
  static process_usage usage_of(const cell& owner);

  /// Starts at first use.
  reactor& io(core& home);
  /// `pid`: 0 in virtual time.
  void add(cell& owner, int pid);
  void remove(cell& owner);
  /// `owner` itself, or its child with this id. Empty: neither is registered.
  cell_ptr find(const cell& owner, std::string_view id);

 private:
  std::mutex mutex_;
  std::optional<reactor> reactor_;
  std::map<cell*, int, std::less<>> pids_;
};

}  // namespace coppice::detail
