// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/transport_private.hpp>
#include <coppice/runtime/wire/address_private.hpp>

#include <functional>
#include <memory>
#include <vector>

namespace coppice::tcp {

class network_thread;

/// See `wire::dial_options::resolve`.
using resolver = std::function<result<std::vector<wire::socket_address>>(const wire::place&)>;

/// Its end stops `thread`. Without `resolve`, dials use the system's resolver.
std::unique_ptr<network> make_asio_network(std::shared_ptr<network_thread> thread,
                                           const resolver& resolve = {});

}  // namespace coppice::tcp
