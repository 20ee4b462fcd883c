// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstddef>

/// The parameters that the counter service, its load and the Redis references share.
namespace coppice::bench::workload {

inline constexpr unsigned keys = 1'000;
inline constexpr unsigned many_keys = 100'000;
inline constexpr unsigned callers = 64;
inline constexpr unsigned seed = 1;
inline constexpr std::chrono::seconds sample{1};
/// The size of a large state or message.
inline constexpr std::size_t large_bytes = 100'000;

}  // namespace coppice::bench::workload
