// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <string>

namespace coppice::detail {

/// The version of all that nodes, the store process, `coppice up` and the command send to each
/// other. A release that changes any of it raises this number, and refuses all others. A process
/// that names no version speaks protocol 1.
inline constexpr std::uint32_t protocol_version = 2;

inline constexpr const char* full_stop_advice = "stop all nodes before you start the new release";

/// Such as "node beta speaks protocol 1, and this node speaks 2".
inline std::string protocol_difference(const std::string& other, std::uint32_t theirs,
                                       const std::string& self,
                                       std::uint32_t own = protocol_version) {
  return other + " speaks protocol " + std::to_string(theirs) + ", and " + self + " speaks " +
         std::to_string(own);
}

}  // namespace coppice::detail
