// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/engine.hpp>

namespace coppice::engines {

/// The engine for etcd:// URLs. A program that links `coppice::runtime_core` and `coppice::etcd`
/// lists it in `node_options::engines`.
const detail::engine* etcd() noexcept;

}  // namespace coppice::engines
