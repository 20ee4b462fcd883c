// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/member_api_private.hpp>

#include <mutex>
#include <string>
#include <thread>
#include <vector>

namespace coppice {

/// Polls and compares the members of a store with `replicas`, on a thread of its own. Thread-safe.
class member_monitor {
 public:
  void start(const store::member_api& api, store::server_options with);
  /// Empty until the first poll has ended.
  std::vector<store::member_status> members() const;
  /// See `store::member_comparison::difference`.
  std::string difference() const;

 private:
  void poll(const store::member_api& api, const store::server_options& with);

  mutable std::mutex mutex_;
  std::vector<store::member_status> members_;
  std::string difference_;
  std::jthread thread_;
};

}  // namespace coppice
