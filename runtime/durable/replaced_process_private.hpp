// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail {

/// Why a durable actor refuses a request whose id is outdated. A stored reply may hold this
/// text, so it must not change.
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

/// The refusal in this chain, if it concerns a request of `node`; otherwise null.
inline const cause* find_replaced_process(const cause_ptr& chain, std::string_view node) {
  const cause* const refusal = find_cause(cause_kind::replaced_process, chain);
  return refusal && refusal->what.starts_with(replaced_process_reason(node)) ? refusal : nullptr;
}

inline bool is_refused_by(const cause& refusal, core& home) {
  return refusal.what.ends_with(refusing_process(home));
}

}  // namespace coppice::detail
