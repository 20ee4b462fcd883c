// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/producer_log_private.hpp>

#include <librdkafka/rdkafka.h>

#include <algorithm>
#include <charconv>
#include <initializer_list>

namespace coppice::detail::kafka {

namespace {

bool names_one_of(std::string_view reason, std::initializer_list<rd_kafka_resp_err_t> codes) {
  return std::any_of(codes.begin(), codes.end(), [reason](rd_kafka_resp_err_t code) {
    return reason == rd_kafka_err2str(code);
  });
}

/// A broker checks these before it appends.
bool precedes_append(std::string_view reason) {
  return names_one_of(
      reason, {RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
               RD_KAFKA_RESP_ERR_INVALID_RECORD, RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
               RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS, RD_KAFKA_RESP_ERR_UNKNOWN_PRODUCER_ID,
               RD_KAFKA_RESP_ERR_OUT_OF_ORDER_SEQUENCE_NUMBER,
               RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED});
}

/// With these, a record's status tells whether its request was written to the connection.
bool has_exact_status(std::string_view reason) {
  return names_one_of(reason, {RD_KAFKA_RESP_ERR__TRANSPORT, RD_KAFKA_RESP_ERR__TIMED_OUT_QUEUE,
                               RD_KAFKA_RESP_ERR__RETRY, RD_KAFKA_RESP_ERR__PURGE_QUEUE});
}

}  // namespace

std::optional<epoch_step> parse_epoch_step(std::string_view facility, std::string_view line) {
  if (facility != "IDEMPSTATE") return std::nullopt;
  if (line.ends_with("-> Assigned")) return epoch_step::assigned;
  if (line.ends_with("-> DrainBump") || line.ends_with("-> DrainReset"))
    return epoch_step::draining;
  return std::nullopt;
}

std::optional<batch_error> parse_batch_error(std::string_view facility, std::string_view line) {
  constexpr std::string_view before_reason = " encountered error: ";
  if (facility != "MSGSET") return std::nullopt;
  const std::size_t reason_at = line.find(before_reason);
  if (reason_at == std::string_view::npos) return std::nullopt;
  const std::size_t bracket = line.rfind('[', reason_at);
  batch_error found;
  if (bracket == std::string_view::npos ||
      std::from_chars(line.data() + bracket + 1, line.data() + reason_at, found.partition).ec !=
          std::errc{})
    return std::nullopt;
  std::string_view reason = line.substr(reason_at + before_reason.size());
  reason = reason.substr(0, reason.rfind(" (actions "));
  found.hides_append = !precedes_append(reason) && !has_exact_status(reason);
  found.lacks_replicas = names_one_of(reason, {RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS,
                                               RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND});
  return found;
}

}  // namespace coppice::detail::kafka
