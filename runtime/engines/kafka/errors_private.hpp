// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <librdkafka/rdkafka.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail::kafka {

/// What has failed, and what to do about it. `detail` is librdkafka's text and may be empty. The
/// result has no timings, so a repeated failure has the same text.
std::string describe(rd_kafka_resp_err_t code, std::string_view detail, const queue_config& to);

std::string describe_lack_of_replicas(std::int32_t partition, const queue_config& to);

/// Whether the credentials, certificates or permissions must change before a retry can succeed.
bool is_access_error(rd_kafka_resp_err_t code);

/// Whether Kafka will never accept the batch. If it has several records, some may be valid.
bool is_record_error(rd_kafka_resp_err_t code);
/// Whether it is a record error that the size of the batch has caused.
bool is_size_error(rd_kafka_resp_err_t code);

}  // namespace coppice::detail::kafka
