// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/engine.hpp>

namespace coppice::engines {

/// The engine for kafka:// and kafka+ssl:// URLs. A program that links `coppice::runtime_core` and
/// `coppice::kafka` lists it in `node_options::engines`.
const detail::engine* kafka() noexcept;

}  // namespace coppice::engines
