// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::tcp {

/// Parses the header with which a proxy begins a connection, in either version of HAProxy's "The
/// PROXY protocol". It skips TLVs without storing them, so its memory does not depend on their
/// size.
class proxy_header_parser {
 public:
  /// The longest line of version 1, which also covers the addresses of version 2.
  static constexpr std::size_t max_buffered = 107;

  /// Removes the header's part from `bytes`. Must not be called again after an error.
  result<void> consume(std::string_view& bytes);

  bool has_begun() const noexcept { return bytes_to_skip_ || !start_.empty(); }
  bool is_complete() const noexcept { return bytes_to_skip_ == std::size_t{0}; }
  std::size_t buffered() const noexcept { return start_.size(); }
  /// Of a complete header, as `host:port`. Empty if it has no IP address, as in a health check.
  const std::string& client_address() const noexcept { return client_address_; }

 private:
  std::string start_;                         ///< until the length and the address are known
  std::optional<std::size_t> bytes_to_skip_;  ///< from then on
  std::string client_address_;
};

}  // namespace coppice::tcp
