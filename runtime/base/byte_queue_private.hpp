// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Bytes that are appended at the back and consumed at the front. It has no memory while it is
/// empty, and moves each byte only a constant number of times.
class byte_queue {
 public:
  std::string_view view() const noexcept { return std::string_view{bytes_}.substr(consumed_); }
  std::size_t size() const noexcept { return bytes_.size() - consumed_; }
  bool empty() const noexcept { return size() == 0; }
  std::size_t allocated() const noexcept { return bytes_.capacity(); }
  /// Only for appending.
  std::string& back() noexcept { return bytes_; }
  void consume(std::size_t count) {
    consumed_ += count;
    constexpr std::size_t worth_freeing = 4'096;
    if (!empty() && (consumed_ < size() || consumed_ < worth_freeing)) return;
    std::string{view()}.swap(bytes_);
    consumed_ = 0;
  }

 private:
  std::string bytes_;
  std::size_t consumed_ = 0;
};

}  // namespace coppice::detail
