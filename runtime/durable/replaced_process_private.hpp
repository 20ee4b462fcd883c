// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Why a durable actor refuses a request whose id is outdated. Queues recognise this text, which
/// passes through handlers and comes from other releases too, so it must not change.
inline std::string replaced_process_reason(std::string_view node) {
  return "the request is a late duplicate, or a newer process runs as node " + std::string{node} +
         " and this one must be stopped or restarted";
}

/// Follows the reason. A reply can be stored, and reach another process of the same node.
inline std::string refusing_process(core& home) {
  // Runs in virtual time must be reproducible.
  const std::uint64_t id = home.clock.rouse ? durable_registry::of(home).writer_id : home.seed;
  return "; refused by process " + std::to_string(id);
}

}  // namespace coppice::detail
