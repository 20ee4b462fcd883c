// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/kafka/properties_private.hpp>

#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/engines/kafka/client_private.hpp>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <memory>
#include <string_view>

namespace coppice::detail::kafka {

namespace {

struct refusal {
  std::string_view names;  ///< separated by spaces; a trailing '*' matches any rest
  std::string_view reason;
};

/// The first match counts. An empty reason allows the property.
constexpr refusal refusals[] = {
    {"bootstrap.servers metadata.broker.list security.protocol sasl.username",
     "which queue.url determines; remove it, and write \"kafka://user@host:port\" or kafka+ssl://"},
    {"group.id", "which has its own key; use queue.group"},
    {"sasl.mechanism sasl.mechanisms", "which has its own key; use queue.sasl"},
    {"sasl.password", "which is a secret; use queue.password"},
    {"sasl.* enable.sasl.* enable_sasl_queue",
     "but only SASL PLAIN and SCRAM are supported; remove it, and use queue.sasl"},
    {"ssl.cipher.suites ssl.curves.list ssl.sigalgs.list ssl.crl.location", ""},
    {"enable.ssl.certificate.verification ssl.endpoint.identification.algorithm",
     "but certificates and host names are always verified; remove it, and use queue.ca"},
    {"ssl.* ssl_*",
     "but TLS has its own keys; use queue.ca, queue.certificate and queue.key (unencrypted PEM)"},
    {"acks request.required.acks enable.idempotence delivery.report.only.error transactional.id",
     "but a put is acknowledged only when all in-sync replicas have it once; remove it"},
    {"partitioner queuing.strategy",
     "but order by key needs the Java client's partitioning on every node; remove it"},
    {"enable.auto.commit auto.commit.* enable.auto.offset.store offset.store.*",
     "but nodes commit an offset only after its record is handled or stored; remove it"},
    {"auto.offset.reset enable.partition.eof",
     "but nodes start at the earliest offset and report lost records; remove it, and use Kafka's "
     "tools to move the group's offsets"},
    {"isolation.level", "but records of aborted transactions are never delivered; remove it"},
    {"group.instance.id", "which would be the same on all nodes and fence them; remove it"},
    {"group.protocol group.protocol.type group.remote.assignor",
     "but only the classic group protocol is supported; use partition.assignment.strategy"},
    {"api.version.request broker.version.fallback",
     "but headers and idempotence need version negotiation; remove it"},
    {"debug log_level log.* statistics.interval.ms",
     "but librdkafka's log and statistics are not kept; remove it, and debug with `kcat -d`"},
    {"plugin.library.paths enabled_events internal.termination.signal topic.blacklist test.* ut_*",
     "which would interfere with the node; remove it"}};

std::string_view reason_to_refuse(std::string_view name) {
  // librdkafka also accepts each topic property with this prefix.
  const std::string_view bare = name.starts_with("topic.") ? name.substr(6) : name;
  for (const refusal& rule : refusals)
    for (std::string_view pattern : split_at(rule.names, ' ')) {
      if (pattern == name || pattern == bare) return rule.reason;
      if (pattern.ends_with('*') && bare.starts_with(pattern.substr(0, pattern.size() - 1)))
        return rule.reason;
    }
  return {};
}

std::pair<std::string, std::string> split_property(const std::string& text) {
  const std::size_t equals = text.find('=');
  return {text.substr(0, equals), equals == std::string::npos ? "" : text.substr(equals + 1)};
}

bool is_delivery_timeout(std::string_view name) {
  return name.ends_with("message.timeout.ms") || name.ends_with("delivery.timeout.ms");
}

/// Empty if the property is acceptable.
std::string check_property(const std::string& text) {
  if (text.find('=') == std::string::npos) return "has an entry without '='; expected name=value";
  const auto [name, value] = split_property(text);
  const std::string sets = "sets " + shortened(name) + ", ";
  if (const std::string_view reason = reason_to_refuse(name); !reason.empty())
    return sets + std::string{reason};
  const std::unique_ptr<rd_kafka_conf_t, decltype(&rd_kafka_conf_destroy)> conf{
      rd_kafka_conf_new(), &rd_kafka_conf_destroy};
  std::array<char, 512> why{};
  switch (rd_kafka_conf_set(conf.get(), name.c_str(), value.c_str(), why.data(), why.size())) {
    case RD_KAFKA_CONF_OK: break;
    case RD_KAFKA_CONF_UNKNOWN:
      return sets + "which librdkafka " + rd_kafka_version_str() +
             " does not know; check the name in its CONFIGURATION.md";
    default: return sets + "and librdkafka refuses the value: " + shortened(why.data(), 200);
  }
  if (is_delivery_timeout(name) && std::strtol(value.c_str(), nullptr, 0) == 0)
    return sets + "but 0 would let a record wait forever; expected a positive number";
  return {};
}

void add_producer_defaults(property_list& to) {
  to.insert(to.end(), {{"enable.idempotence", "true"},
                       {"acks", "all"},
                       {"partitioner", "murmur2_random"},
                       {"linger.ms", "1"},
                       {"delivery.timeout.ms", "30000"},
                       // For `monitor::measure_with`.
                       {"isolation.level", "read_uncommitted"},
                       // The queue limits its unpublished messages before these limits apply.
                       {"queue.buffering.max.messages", "1000000"},
                       {"queue.buffering.max.kbytes", "131072"}});
}

void add_consumer_defaults(property_list& to) {
  to.insert(to.end(), {{"enable.auto.commit", "false"},
                       {"enable.auto.offset.store", "false"},
                       {"isolation.level", "read_committed"},
                       {"auto.offset.reset", "earliest"},
                       {"enable.partition.eof", "true"},
                       {"session.timeout.ms", "10000"},
                       {"heartbeat.interval.ms", "1000"},
                       // One queue holds all partitions. Each broker can exceed its limits by one
                       // fetch, and a record costs about 400 bytes besides its own.
                       {"queued.min.messages", std::to_string(prefetch_records)},
                       {"queued.max.messages.kbytes", std::to_string(prefetch_bytes / 1'024)},
                       {"fetch.max.bytes", "1048576"},
                       // A resumed partition waits for the fetch that is in flight.
                       {"fetch.wait.max.ms", "100"}});
  if (rd_kafka_version() >= 0x02020000) to.emplace_back("fetch.queue.backoff.ms", "50");
}

}  // namespace

std::vector<std::string> check_properties(const queue_config& to) {
  std::vector<std::string> mistakes;
  for (const std::string& text : to.properties)
    if (std::string mistake = check_property(text); !mistake.empty())
      mistakes.push_back(std::move(mistake));
  if (!mistakes.empty() || to.properties.empty()) return mistakes;
  // librdkafka compares properties with each other only when it creates a handle.
  for (const rd_kafka_type_t type : {RD_KAFKA_PRODUCER, RD_KAFKA_CONSUMER})
    if (const auto made = make_handle(type, tuning_properties(to, type)); !made)
      return {"does not fit the other settings: " + made.error().why()->what};
  return {};
}

property_list tuning_properties(const queue_config& to, rd_kafka_type_t type) {
  property_list all{{"client.id", "coppice"},
                    {"allow.auto.create.topics", "false"},
                    {"socket.nagle.disable", "true"},
                    {"socket.keepalive.enable", "true"},
                    {"socket.timeout.ms", "10000"},
                    {"socket.connection.setup.timeout.ms", "10000"},
                    {"reconnect.backoff.max.ms", "2000"},
                    // The group notices a new topic or new partitions at this interval.
                    {"topic.metadata.refresh.interval.ms", "10000"}};
  if (type == RD_KAFKA_PRODUCER) add_producer_defaults(all);
  else add_consumer_defaults(all);
  for (const std::string& text : to.properties) {
    auto property = split_property(text);
    // A consumer gets larger records anyway, and would require a larger `fetch.max.bytes`.
    if (type == RD_KAFKA_CONSUMER && property.first == "message.max.bytes") continue;
    all.push_back(std::move(property));
  }
  return all;
}

std::chrono::milliseconds delivery_timeout(const queue_config& to) {
  std::chrono::milliseconds last{};
  for (const auto& [name, value] : tuning_properties(to, RD_KAFKA_PRODUCER))
    if (is_delivery_timeout(name))
      last = std::chrono::milliseconds{std::strtol(value.c_str(), nullptr, 0)};
  return last;
}

result<property_list> connection_properties(const queue_config& to) {
  if (!is_kafka_url(to.url))
    return error{errc::invalid, "queue.url must start with kafka:// or kafka+ssl://"};
  const auto url = parse_url(to.url);
  if (!url) return error{errc::invalid, "queue.url " + url.error().why()->what};
  std::string servers;
  for (const url_host& host : url->hosts) servers += (servers.empty() ? "" : ",") + host.text();
  const bool tls = url->scheme == url_scheme::kafka_ssl, sasl = !url->user.empty();
  property_list all{
      {"bootstrap.servers", servers},
      {"security.protocol", std::string{sasl ? "sasl_" : ""} + (tls ? "ssl" : "plaintext")}};
  if (tls) {
    // Without a location, librdkafka would trust the system's certificate authorities.
    if (to.ca.empty()) return error{errc::invalid, "kafka+ssl:// needs queue.ca"};
    all.emplace_back("ssl.ca.location", to.ca == "probe" ? "./probe" : to.ca);
    all.emplace_back("ssl.endpoint.identification.algorithm", "https");
    if (!to.certificate.empty())
      all.insert(all.end(),
                 {{"ssl.certificate.location", to.certificate}, {"ssl.key.location", to.key}});
  }
  if (sasl) {
    auto password = resolve(to.password);
    if (!password) return error{errc::invalid, "queue.password: " + password.error().why()->what};
    std::string mechanism = to.sasl.empty() ? "plain" : to.sasl;
    for (char& c : mechanism)
      if (c >= 'a' && c <= 'z') c = static_cast<char>(c - 'a' + 'A');
    all.insert(all.end(), {{"sasl.mechanisms", mechanism},
                           {"sasl.username", url->user},
                           {"sasl.password", std::move(*password)}});
  }
  return all;
}

std::string scram_warning(const queue_config& to, int version) {
  if (version >= 0x02060100 || !in_small_letters(to.sasl).starts_with("scram")) return {};
  return "librdkafka before 2.6.1 cannot log in to Kafka 4 with SCRAM; upgrade the library, or use "
         "sasl = \"plain\" over TLS";
}

bool loses_partitions_by_commits(const queue_config& to, int version) {
  return version < 0x020a0000 && is_cooperative(to);
}

std::vector<std::string> library_warnings(const queue_config& to, int version) {
  std::vector<std::string> all;
  if (std::string text = scram_warning(to, version); !text.empty()) all.push_back(std::move(text));
  if (loses_partitions_by_commits(to, version))
    all.emplace_back(
        "with cooperative-sticky, librdkafka before 2.10 can lose all partitions of a busy member "
        "in a rebalance, and the next owner then repeats records whose handlers still run; upgrade "
        "the library, or use the default assignor");
  return all;
}

bool is_cooperative(const queue_config& to) {
  return std::any_of(to.properties.begin(), to.properties.end(), [](const std::string& text) {
    return text.starts_with("partition.assignment.strategy=") &&
           text.find("cooperative-sticky") != std::string::npos;
  });
}

}  // namespace coppice::detail::kafka
