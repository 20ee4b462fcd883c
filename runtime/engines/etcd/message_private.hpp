// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::store {

/// A received Protocol Buffers message, or a part of one. Copies and parts share their bytes. A
/// field that is absent reads as zero or empty.
class etcd_message {
 public:
  using field = std::uint32_t;

  etcd_message() = default;
  explicit etcd_message(std::string bytes)
      : whole_(std::make_shared<const std::string>(std::move(bytes))), bytes_(*whole_) {}

  std::string_view bytes() const noexcept { return bytes_; }
  /// Does not look into the parts.
  bool is_well_formed() const;
  std::uint64_t number(field which) const;
  bool flag(field which) const { return number(which) != 0; }
  std::string_view text(field which) const;
  etcd_message part(field which) const { return {*this, text(which)}; }
  std::vector<etcd_message> parts(field which) const;

 private:
  etcd_message(const etcd_message& outer, std::string_view bytes)
      : whole_(outer.whole_), bytes_(bytes) {}

  std::shared_ptr<const std::string> whole_;
  std::string_view bytes_;
};

/// Builds a message.
struct etcd_request {
  etcd_request& number(etcd_message::field which, std::uint64_t value);
  /// Also adds a part.
  etcd_request& text(etcd_message::field which, std::string_view value);

  std::string bytes{};
};

}  // namespace coppice::store
