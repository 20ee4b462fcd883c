// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/single/detail/lease.hpp>

#include <cstddef>
#include <span>
#include <string>
#include <vector>

/// A lease in the store.
namespace coppice::detail {

/// The key range of all leases.
inline constexpr const char *first_lease_key = "c/", *end_lease_key = "c0";

inline std::string lease_key(const std::string& path) { return "c" + path; }

inline std::string encode_lease(const lease_record& record) {
  std::vector<std::byte> bytes;
  writer to{bytes};
  encode(to, record);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// An empty value is a free lease.
inline lease_record decode_lease(const std::string& value) {
  lease_record record;
  reader from{std::as_bytes(std::span{value}), 65'536};
  decode(from, record);
  return record;
}

}  // namespace coppice::detail
