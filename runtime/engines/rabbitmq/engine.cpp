// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/engine.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/rabbitmq/rabbitmq_private.hpp>

namespace coppice::engines {

const detail::engine* rabbitmq() noexcept {
  static constexpr detail::engine descriptor{.name = "RabbitMQ",
                                             .schemes = {"amqp", "amqps"},
                                             .check_url = &detail::parse_url,
                                             .open_broker = &detail::make_rabbitmq};
  return &descriptor;
}

}  // namespace coppice::engines
