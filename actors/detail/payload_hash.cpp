// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/payload_hash.hpp>

#include <functional>
#include <string_view>

namespace coppice::detail {

void payload_hasher::add(const void* bytes, std::size_t size) noexcept {
  add(std::hash<std::string_view>{}({static_cast<const char*>(bytes), size}));
}

}  // namespace coppice::detail
