// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/socket.hpp>

#include <string>
#include <vector>

namespace coppice::tcp {

/// The pending calls of one socket's `room`.
class room_waiters {
 public:
  bool empty() const noexcept { return all_.empty(); }
  void add(reply_slot<done> waiter, detail::tick now);
  void succeed();
  void fail(const std::string& why);

 private:
  std::vector<reply_slot<done>> all_;
};

}  // namespace coppice::tcp
