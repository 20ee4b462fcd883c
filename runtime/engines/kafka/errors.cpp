// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/errors_private.hpp>

#include <coppice/runtime/engines/kafka/properties_private.hpp>

namespace coppice::detail::kafka {

namespace {

/// Removes timings, and advice about properties that the cluster file does not accept.
std::string essential_part(std::string_view detail) {
  for (const std::string_view rest : {" (after ", ", verify that ssl.ca.location"})
    detail = detail.substr(0, detail.find(rest));
  return std::string{detail};
}

}  // namespace

std::string describe(rd_kafka_resp_err_t code, std::string_view detail, const queue_config& to) {
  const std::string said = detail.empty() ? rd_kafka_err2str(code) : essential_part(detail);
  const std::string topic = "topic '" + to.topic + "'";
  const std::string scram = scram_warning(to, rd_kafka_version());
  switch (code) {
    case RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART:
    case RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC:
    case RD_KAFKA_RESP_ERR__UNKNOWN_PARTITION:
      return "the Kafka " + topic + " does not exist; create it, or correct queue.topic";
    case RD_KAFKA_RESP_ERR__AUTHENTICATION:
    case RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED:
    case RD_KAFKA_RESP_ERR_UNSUPPORTED_SASL_MECHANISM:
      return "Kafka authentication failed; check the user in queue.url, queue.password and "
             "queue.sasl (" +
             said + (scram.empty() ? ")" : "); " + scram);
    case RD_KAFKA_RESP_ERR__SSL:
      return "the TLS connection to Kafka failed; check that queue.ca has signed the broker's "
             "certificate, that the certificate names the host, and whether the broker requires "
             "queue.certificate (" +
             said + ')';
    case RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED:
      return "no permission for the Kafka " + topic + "; grant the user Read and Write on it";
    case RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED:
      return "no permission for the Kafka consumer group '" + to.group +
             "'; grant the user Read on it";
    case RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED:
      return "no permission to produce to Kafka; grant the user Write on the " + topic +
             ", and before Kafka 2.8 also IdempotentWrite on the cluster";
    case RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE:
    case RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE:
      return "the record or its batch is too large for the Kafka " + topic +
             "; raise the topic's max.message.bytes, or adjust message.max.bytes in "
             "queue.properties";
    case RD_KAFKA_RESP_ERR_INVALID_RECORD:
      return "the Kafka " + topic + " rejects the record; a compacted topic requires a key";
    case RD_KAFKA_RESP_ERR__MSG_TIMED_OUT:
    case RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS:
    case RD_KAFKA_RESP_ERR_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
      return "Kafka has not acknowledged a record in time; check that each partition of the " +
             topic + " has a leader and min.insync.replicas replicas";
    case RD_KAFKA_RESP_ERR__TRANSPORT:
    case RD_KAFKA_RESP_ERR__RESOLVE:
    case RD_KAFKA_RESP_ERR__TIMED_OUT:
      return "no Kafka broker answers; check the hosts and the scheme in queue.url, and the "
             "brokers' advertised.listeners (" +
             said + ')';
    default: return "Kafka " + topic + ": " + said;
  }
}

std::string describe_lack_of_replicas(std::int32_t partition, const queue_config& to) {
  return "partition " + std::to_string(partition) + " of the Kafka topic '" + to.topic +
         "' has fewer in-sync replicas than min.insync.replicas, and accepts no records; start "
         "its brokers";
}

bool is_access_error(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR__AUTHENTICATION || code == RD_KAFKA_RESP_ERR__SSL ||
         code == RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED ||
         code == RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED ||
         code == RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED;
}

bool is_size_error(rd_kafka_resp_err_t code) {
  return code == RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE ||
         code == RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE;
}

bool is_record_error(rd_kafka_resp_err_t code) {
  return is_size_error(code) || code == RD_KAFKA_RESP_ERR_INVALID_RECORD ||
         code == RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP;
}

}  // namespace coppice::detail::kafka
