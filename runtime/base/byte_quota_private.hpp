// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstddef>
#include <limits>
#include <memory>
#include <utility>

namespace coppice::detail {

/// Bytes that several users share. What they take also counts in the enclosing quota. Thread-safe.
class byte_quota {
 public:
  static constexpr std::size_t unlimited = std::numeric_limits<std::size_t>::max();

  explicit byte_quota(std::size_t limit, std::shared_ptr<byte_quota> enclosing = {}) noexcept
      : limit_(limit), enclosing_(std::move(enclosing)) {}

  void limit(std::size_t bytes) noexcept { limit_ = bytes; }
  /// False: nothing was taken.
  bool take(std::size_t bytes) noexcept {
    if ((taken_ += bytes) <= limit_ && (!enclosing_ || enclosing_->take(bytes))) return true;
    taken_ -= bytes;
    return false;
  }
  void give_back(std::size_t bytes) noexcept {
    taken_ -= bytes;
    if (enclosing_) enclosing_->give_back(bytes);
  }

 private:
  std::atomic<std::size_t> limit_, taken_{0};
  const std::shared_ptr<byte_quota> enclosing_;
};

}  // namespace coppice::detail
