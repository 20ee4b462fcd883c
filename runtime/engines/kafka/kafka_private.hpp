// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/availability_private.hpp>
#include <coppice/runtime/config/config.hpp>
#include <coppice/runtime/queue/detail/partitioned_broker.hpp>

#include <memory>
#include <string>

namespace coppice::detail {

/// A Kafka topic and a consumer group, as a `partitioned_broker`. `name` is the default for both.
/// Connects at the first use, and again after `forget`. `listener` may be empty; it is called on
/// any thread, and not after `forget`.
std::shared_ptr<event_broker> make_kafka(const queue_config& to, std::string name,
                                         store::availability_listener listener = {});

}  // namespace coppice::detail
