// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <optional>
#include <string>

namespace coppice::detail {

/// Fills one page of a group's keys from reads of the store. Pure.
class key_scan {
 public:
  static result<key_scan> begin(const std::string& group, const list_keys& request);

  /// Nothing: the page is complete.
  std::optional<store::look> question() const;
  void take(const store::record& answer);
  key_page page() && { return std::move(page_); }

 private:
  std::string base_, from_, to_;
  std::uint32_t limit_ = 0;
  int reads_left_ = 4;  ///< bounds the time spent on large or erased records
  key_page page_;
};

}  // namespace coppice::detail
