// SPDX-License-Identifier: BSD-3-Clause
// The section [[queue]] of the cluster file.
#include <coppice/runtime/config/keys/sections_private.hpp>

namespace coppice::detail::key_tables {

namespace {

constexpr number_range kafka_name_length{0, 249};

constexpr key queue_keys[] = {
    {.name = "name",
     .field = bind<&cluster_config::queues, &queue_config::name>(),
     .what = "The queue's id in the program. On RabbitMQ, the queue is named "
             "`<cluster>.<name>`.",
     .why = "There is no default because the name selects the queue to configure.",
     .range = name_length,
     .looks = &label,
     .example = "\"hooks\"",
     .required = true,
     .agreed = true},
    {.name = "url",
     .field = bind<&cluster_config::queues, &queue_config::url>(),
     .what = "The servers of a RabbitMQ cluster: \"amqp://USER@HOST:PORT,HOST:PORT/VHOST\", or "
             "amqps:// for TLS. The user defaults to guest and the port to 5672 (5671 with TLS). "
             "Or the bootstrap servers of a Kafka cluster: \"kafka://USER@HOST:PORT,HOST:PORT\", "
             "or kafka+ssl:// for TLS. A user turns on SASL, and the port defaults to 9092. "
             "Names are percent-encoded, and options are not accepted.",
     .why = "It has no default: without this section the queue is kept in the store.",
     .range = text_length,
     .looks = &broker_url,
     .example = "\"kafka+ssl://shop@kafka-1.example:9093,kafka-2.example:9093\"",
     .required = true,
     .agreed = true},
    {.name = "password",
     .field = bind<&cluster_config::queues, &queue_config::password>(),
     .what = "The environment variable or file holding the password of the user in `url`, not the "
             "password itself. For RabbitMQ, it is read for each connection.",
     .why = "For RabbitMQ, the default is guest, which a newly installed broker accepts only from "
            "its own machine. Kafka has no default.",
     .range = text_length,
     .looks = &secret_reference,
     .example = "\"env:HOOKS_PASSWORD\""},
    {.name = "ca",
     .field = bind<&cluster_config::queues, &queue_config::ca>(),
     .what = "For amqps:// and kafka+ssl://, the PEM certificate of the CA that signed the "
             "servers' certificates.",
     .why = "There is no default because trust must be configured explicitly.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/broker-ca.crt\""},
    {.name = "certificate",
     .field = bind<&cluster_config::queues, &queue_config::certificate>(),
     .what = "The node's client certificate, in PEM, for servers that require one.",
     .why = "By default the node presents no certificate.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.crt\""},
    {.name = "key",
     .field = bind<&cluster_config::queues, &queue_config::key>(),
     .what = "The private key of that certificate, in PEM.",
     .why = "It is needed only with `certificate`.",
     .range = text_length,
     .looks = &file_path_per_node,
     .example = "\"certificates/{node}.key\""},
    {.name = "topic",
     .field = bind<&cluster_config::queues, &queue_config::topic>(),
     .what = "For Kafka, the topic that holds the queue's messages. Nodes do not create it.",
     .why = "The default is `<cluster>.<name>`, so that clusters do not share a topic by accident.",
     .range = kafka_name_length,
     .looks = &kafka_name,
     .example = "\"hooks\"",
     .agreed = true},
    {.name = "group",
     .field = bind<&cluster_config::queues, &queue_config::group>(),
     .what = "For Kafka, the consumer group that the nodes form. No other program may join it.",
     .why = "The default is `<cluster>.<name>`, so that each queue has its own offsets.",
     .range = kafka_name_length,
     .looks = &kafka_name,
     .example = "\"shop-hooks\"",
     .agreed = true},
    {.name = "sasl",
     .field = bind<&cluster_config::queues, &queue_config::sasl>(),
     .what = "For Kafka, the SASL mechanism with which the user in `url` logs in. SCRAM with Kafka "
             "4 needs librdkafka 2.6.1.",
     .why = "The default is plain, which sends the password unencrypted unless `url` is "
            "kafka+ssl://.",
     .range = text_length,
     .looks = &sasl_mechanism,
     .example = "\"scram-sha-512\""},
    {.name = "generation",
     .field = bind<&cluster_config::queues, &queue_config::generation>(),
     .what = "For Kafka, raise this after the topic was recreated, or to replay it. Nodes then "
             "disregard the offsets that the store knows as processed, and durable consumers "
             "apply the records again.",
     .why = "Offsets identify records only while the topic is neither recreated nor truncated.",
     .unit = "generations",
     .range = {0, 1'000'000'000},
     .agreed = true},
    {.name = "properties",
     .field = bind<&cluster_config::queues, &queue_config::properties>(),
     .what = "For Kafka, further librdkafka properties. Those that would break a delivery "
             "guarantee are refused.",
     .why = "Nodes set the properties that they depend on, and leave the rest at their defaults.",
     .range = list_length,
     .looks = &client_property,
     .example = "[\"compression.type=lz4\"]"},
};

}  // namespace

constexpr section queue_section = {
    .name = "queue",
    .repeated = true,
    .entries = {0, 1'000},
    .what =
        "One entry per queue whose messages are kept on a broker. All other queues use the "
        "store.",
    .keys = queue_keys,
    .count = [](const cluster_config& config) { return config.queues.size(); },
    .append = [](cluster_config& config) { config.queues.emplace_back(); }};

}  // namespace coppice::detail::key_tables
