// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <librdkafka/rdkafka.h>

#include <chrono>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail::kafka {

/// Names and values. A later entry overrides an earlier one.
using property_list = std::vector<std::pair<std::string, std::string>>;

/// The default limits of the records that librdkafka fetches ahead.
inline constexpr std::size_t prefetch_records = 50'000, prefetch_bytes = std::size_t{16} << 20;

/// The mistakes in `to.properties`; see `engine::check_queue`. Contacts no server.
std::vector<std::string> check_properties(const queue_config& to);

/// The engine's defaults, followed by `to.properties`. Has no servers or credentials.
property_list tuning_properties(const queue_config& to, rd_kafka_type_t type);

/// The producer's `delivery.timeout.ms`, under any of its names.
std::chrono::milliseconds delivery_timeout(const queue_config& to);

/// The servers, TLS files and SASL credentials. Reads the password.
result<property_list> connection_properties(const queue_config& to);

/// Whether the consumer group rebalances incrementally.
bool is_cooperative(const queue_config& to);

/// Whether a commit during a rebalance costs the member its assignment (librdkafka's issue 4059).
bool loses_partitions_by_commits(const queue_config& to, int version);
/// The known faults of this version of librdkafka that affect the queue.
std::vector<std::string> library_warnings(const queue_config& to, int version);
/// One of them, or nothing.
std::string scram_warning(const queue_config& to, int version);

}  // namespace coppice::detail::kafka
