// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/tcp/transport_private.hpp>

#include <memory>

namespace coppice::tcp {

/// Starts the thread `coppice-tcp`.
std::unique_ptr<network> make_asio_network(detail::core& home);

}  // namespace coppice::tcp
