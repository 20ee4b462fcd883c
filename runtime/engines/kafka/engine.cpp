// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/engine.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/engines/kafka/kafka_private.hpp>
#include <coppice/runtime/engines/kafka/properties_private.hpp>

namespace coppice::engines {

const detail::engine* kafka() noexcept {
  static constexpr detail::engine descriptor{.name = "Kafka",
                                             .schemes = {"kafka", "kafka+ssl"},
                                             .check_url = &detail::parse_url,
                                             .open_broker = &detail::make_kafka,
                                             .check_queue = &detail::kafka::check_properties,
                                             .queue_warnings = [](const queue_config& to) {
                                               return detail::kafka::library_warnings(
                                                   to, rd_kafka_version());
                                             }};
  return &descriptor;
}

}  // namespace coppice::engines
