// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/engine.hpp>

namespace coppice::engines {

/// The engine for postgresql:// URLs. A program that links `coppice::runtime_core` and
/// `coppice::postgresql` lists it in `node_options::engines`.
const detail::engine* postgresql() noexcept;

}  // namespace coppice::engines
