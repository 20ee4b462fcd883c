// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/writer.hpp>
#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/cluster/detail/entry_type.hpp>

#include <cstddef>
#include <vector>

namespace coppice::detail {

/// Measures a value's encoding, and finds the actors that it refers to. Valid while the value is.
class value_survey final : public ref_port {
 public:
  value_survey(const entry_type& type, const listed_value& of) {
    constexpr std::size_t max_kept_bytes = 8'192;
    thread_local std::vector<std::byte> buffer;
    buffer.clear();
    writer to{buffer, this};
    type.encode(of, to);
    bytes_without_refs_ = buffer.size();
    failure = to.failure();
    if (buffer.capacity() > max_kept_bytes) buffer = std::vector<std::byte>{};
  }

  /// An upper bound.
  std::size_t encoded_bytes() const {
    constexpr std::size_t bytes_beside_path = 20;
    std::size_t all = bytes_without_refs_;
    for (const cell* const each : addresses) all += each->path().size() + bytes_beside_path;
    return all;
  }

  std::vector<const cell*> addresses;  ///< of the refs that are not empty
  const char* failure = nullptr;

 private:
  void write(writer&, cell* target) override { addresses.push_back(target); }
  cell_ptr read(reader&) override { return {}; }

  std::size_t bytes_without_refs_ = 0;
};

}  // namespace coppice::detail
