// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <atomic>
#include <cstdint>
#include <utility>
#include <vector>

namespace coppice::detail {

/// One partition's claim to its node's blame token. Every partition with a suspect in flight blames
/// it for a crash. So that one crash makes only one dead letter, the last attempt of a suspect
/// needs the node's only token.
class blame_token {
 public:
  /// `is_taken` is shared by the node's partitions, and must outlive this object.
  explicit blame_token(std::atomic<bool>& is_taken) noexcept : is_taken_(is_taken) {}
  blame_token(const blame_token&) = delete;
  blame_token& operator=(const blame_token&) = delete;

  /// False: the suspect waits until `take_waiting` returns it.
  bool acquire(std::uint64_t number) {
    if (is_taken_.exchange(true)) {
      waiting_.push_back(number);
      return false;
    }
    holder_ = number;
    return true;
  }
  /// Does nothing unless `number` holds the token.
  void release(std::uint64_t number) noexcept {
    if (holder_ == 0 || number != holder_) return;
    holder_ = 0;
    is_taken_ = false;
  }
  /// 0: no suspect of this partition holds the token.
  std::uint64_t holder() const noexcept { return holder_; }

  bool has_waiting() const noexcept { return !waiting_.empty(); }
  /// The suspects that may try again: none while the token is taken.
  std::vector<std::uint64_t> take_waiting() noexcept {
    if (is_taken_) return {};
    return std::exchange(waiting_, {});
  }

 private:
  std::atomic<bool>& is_taken_;
  std::uint64_t holder_ = 0;
  std::vector<std::uint64_t> waiting_;
};

}  // namespace coppice::detail
