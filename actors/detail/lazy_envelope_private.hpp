// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <cstdint>

namespace coppice::detail {

/// The record of an envelope that gets its value only when the handler is due, so that many
/// mailboxes can share one event. No dispatch recognises it, and the cell then calls `open`.
struct lazy_node_type : node_type {
  /// Its `fingerprint`, which `with_fingerprint` never gives.
  static constexpr std::uint32_t mark = 1;

  /// Returns an ordinary envelope that is `x`, or keeps `x` alive. If it throws, `x` is unchanged.
  node* (*open)(node* x);
};

inline bool is_lazy(const node& x) noexcept { return x.type->fingerprint == lazy_node_type::mark; }
inline node* open_lazy(node* x) { return static_cast<const lazy_node_type*>(x->type)->open(x); }

}  // namespace coppice::detail
