// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>

/// What actors and groups do when their node nears its memory limit. The node measures its memory
/// and sets `core::memory`; see docs/operating/memory.md.
namespace coppice::detail {

struct core;
struct node;

/// Each level includes the measures of the lower ones. The numbers are those of the metric.
enum class memory_pressure : std::uint8_t {
  none,
  moderate,  ///< idle durable actors are passivated, and caches shrink
  high,  ///< so are keyed actors that lose their state
  critical  ///< new requests are refused
};

/// Under critical pressure, a backlog of this size accepts no further large message.
inline constexpr std::uint32_t backlog_kib_under_pressure = 1'024;

/// Its cause needs `cause_kind::low_memory`.
inline constexpr const char* memory_refusal =
    "the node is close to its memory limit, and has refused the request without executing it; "
    "retry later";

/// Whether the pressure is critical, and `x` may be refused. One-way messages, deliveries, critical
/// requests, the runtime's requests and repeats of requests that may have run are exempt. A
/// keyed group postpones deliveries by a rule of its own; see `keyed_group::has_memory_for`.
bool is_refused_for_memory(const core& home, const node& x) noexcept;

}  // namespace coppice::detail
