// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/codec/reader.hpp>

namespace coppice::detail {

/// A reader whose decoded value may take 64 times the size of its encoding, plus 64 KiB.
inline reader bounded_reader(std::span<const std::byte> bytes, ref_port* refs = nullptr) noexcept {
  return reader{bytes, bytes.size() * 64 + 65'536, refs};
}

inline reader bounded_reader(std::string_view bytes) noexcept {
  return bounded_reader(std::as_bytes(std::span{bytes}));
}

}  // namespace coppice::detail
