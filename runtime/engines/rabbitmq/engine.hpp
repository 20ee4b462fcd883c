// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/detail/engine.hpp>

namespace coppice::engines {

/// The engine for amqp:// and amqps:// URLs. A program that links `coppice::runtime_core` and
/// `coppice::rabbitmq` lists it in `node_options::engines`.
const detail::engine* rabbitmq() noexcept;

}  // namespace coppice::engines
