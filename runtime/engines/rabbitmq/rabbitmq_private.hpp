// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/queue/detail/broker.hpp>

#include <memory>
#include <string>

namespace coppice::detail {

/// A quorum queue of RabbitMQ, which is declared if it does not exist. `named` is its name on the
/// broker. `listener` may be empty; it is called on the thread that uses the result.
std::shared_ptr<event_broker> make_rabbitmq(const queue_config& to, std::string named,
                                            store::availability_listener listener = {});

}  // namespace coppice::detail
