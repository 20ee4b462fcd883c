// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <string_view>

namespace coppice::store {

/// No record has this key. A `look` at it returns the store's identity, which a restore changes.
/// See docs/internals/stamps.md.
inline constexpr std::string_view epoch_key = "store/epoch";

}  // namespace coppice::store
