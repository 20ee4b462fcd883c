// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::store {

/// Chooses the ranges for reading many keys page by page. etcd counts all keys in the range of a
/// request, whatever its limit, so always asking for the rest takes quadratic time. The pager asks
/// for a window instead. With keys read as binary fractions, the window is 2^-zoom wide; it narrows
/// when it holds too many keys and widens when it runs out of them. Pure.
class etcd_pager {
 public:
  /// Covers the keys from `from` to before `to`. `zoom` may be that of an earlier pager nearby.
  etcd_pager(std::string from, std::string to, std::size_t zoom = 0)
      : from_(std::move(from)), to_(std::move(to)), zoom_(zoom) {}

  bool done() const noexcept { return from_ >= to_; }
  /// The range of the next request.
  const std::string& from() const noexcept { return from_; }
  std::string end() const;
  std::size_t zoom() const noexcept { return zoom_; }

  /// The response held all keys of the range.
  void on_last_page();
  /// The response held the keys `first` to `last`, and the range has more: `count` in all.
  void on_page(std::string_view first, std::string_view last, std::uint64_t count);

 private:
  std::string from_, to_;
  std::size_t zoom_;
};

}  // namespace coppice::store
