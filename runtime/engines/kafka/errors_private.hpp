// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/config/config.hpp>

#include <librdkafka/rdkafka.h>

#include <string>
#include <string_view>

namespace coppice::detail::kafka {

/// What has failed, and what to do about it. `detail` is librdkafka's text and may be empty. The
/// result has no timings, so a repeated failure has the same text.
std::string describe(rd_kafka_resp_err_t code, std::string_view detail, const queue_config& to);

/// Whether the credentials, certificates or permissions must change before a retry can succeed.
bool is_access_error(rd_kafka_resp_err_t code);

/// Whether Kafka will never accept the record.
bool is_record_error(rd_kafka_resp_err_t code);

}  // namespace coppice::detail::kafka
