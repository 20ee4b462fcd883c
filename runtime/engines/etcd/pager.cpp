// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/pager_private.hpp>

#include <algorithm>
#include <bit>

namespace coppice::store {

namespace {

/// etcd counts this many keys in about the time that any request takes.
constexpr std::uint64_t max_keys_in_window = 8'192;
constexpr std::size_t zoom_step = 3;

std::size_t common_prefix_bits(std::string_view a, std::string_view b) {
  const auto [in_a, in_b] = std::mismatch(a.begin(), a.end(), b.begin(), b.end());
  const std::size_t bits = 8 * static_cast<std::size_t>(in_a - a.begin());
  if (in_a == a.end() || in_b == b.end()) return bits;
  return bits +
         static_cast<std::size_t>(std::countl_zero(static_cast<unsigned char>(*in_a ^ *in_b)));
}

}  // namespace

std::string etcd_pager::end() const {
  std::string sum = from_;
  sum.resize((zoom_ + 7) / 8);
  unsigned carry = 1U << (8 * sum.size() - zoom_);
  for (auto digit = sum.rbegin(); digit != sum.rend(); ++digit) {
    carry += static_cast<unsigned char>(*digit);
    *digit = static_cast<char>(carry);
    carry >>= 8;
  }
  return carry != 0 ? to_ : std::min(sum, to_);
}

void etcd_pager::on_last_page() {
  from_ = end();
  zoom_ -= std::min(zoom_, zoom_step);
}

void etcd_pager::on_page(std::string_view first, std::string_view last, std::uint64_t count) {
  from_ = std::string{last} + '\0';
  if (count <= max_keys_in_window) return;
  const std::size_t page_zoom = common_prefix_bits(first, last);
  zoom_ = std::max(zoom_ + 1, page_zoom - std::min(page_zoom, zoom_step));
}

}  // namespace coppice::store
