// SPDX-License-Identifier: BSD-3-Clause
// The [[queue]] entries of queues on Kafka.
#include "tools.hpp"

#include <doctest/doctest.h>

namespace kafka_test {

std::string file_with(const std::string& lines) {
  return tools::small_file("[[queue]]\nname = 'hooks'\n" + lines + '\n');
}

std::string errors_of(const std::string& lines) {
  return tools::said(tools::parse(file_with(lines)));
}

coppice::cluster_config config_with(const std::string& lines) {
  const auto parsed = tools::parse(file_with(lines));
  REQUIRE_MESSAGE(parsed, tools::said(parsed));
  return *parsed;
}

TEST_CASE("the Kafka keys of a queue are read") {
  const coppice::queue_config queue =
      config_with(
          "url = 'kafka+ssl://shop@a,b:9093'\npassword = 'env:A'\nca = 'ca.crt'\n"
          "topic = 'Hooks_v1.in'\ngroup = 'shop-1'\nsasl = 'scram-sha-256'\ngeneration = 3\n"
          "properties = ['linger.ms=5', 'client.rack=a=b']")
          .queues.at(0);
  CHECK(queue.topic == "Hooks_v1.in");
  CHECK(queue.group == "shop-1");
  CHECK(queue.sasl == "scram-sha-256");
  CHECK(queue.generation == 3);
  CHECK(queue.properties == std::vector<std::string>{"linger.ms=5", "client.rack=a=b"});
}

TEST_CASE("a Kafka entry that cannot work is refused with one reason") {
  const std::string plain = "url = 'kafka://a'\n";
  const std::string with_user = "url = 'kafka://me@a'\npassword = 'env:A'\n";
  for (const auto& [lines, reason] : std::initializer_list<std::pair<std::string, const char*>>{
           {plain + "topic = 'a/b'", "a character that Kafka does not allow"},
           {plain + "group = '..'", "Kafka does not allow this name"},
           {plain + "sasl = 'plain'", "queue.sasl is given, and queue.url has no user"},
           {plain + "password = 'env:A'", "queue.password is given, and queue.url has no user"},
           {"url = 'kafka://me@a'", "has a user, and queue.password is missing"},
           {with_user + "sasl = 'gssapi'", "this mechanism is not supported"},
           {with_user + "sasl = 'PLAIN'", "must be in lower case"},
           {"url = 'kafka+ssl://a'", "is kafka+ssl://, and queue.ca is missing"},
           {plain + "ca = 'a'", "queue.ca is given, and queue.url is not kafka+ssl://"},
           {plain + "certificate = 'a'\nkey = 'b'", "queue.url is not kafka+ssl://"},
           {plain + "properties = ['hunter2']", "an entry without '='"},
           {plain + "properties = ['=hunter2']", "an entry without a name"},
           {plain + "properties = ['client.id = hunter2']", "a space around"},
           {plain + "properties = ['client.id=hunter2', 'client.id=b']", "\"client.id\" twice"},
           {"url = 'amqp://a'\ntopic = 'a'", "queue.topic is only for Kafka"},
           {"url = 'amqp://a'\ngeneration = 0", "queue.generation is only for Kafka"},
           {plain + "[store]\nurl = 'kafka://a'", "store.url is the URL of a broker"}}) {
    const std::string errors = errors_of(lines);
    CAPTURE(errors);
    CHECK(errors.find(reason) != std::string::npos);
    CHECK(errors.find('\n') == std::string::npos);
    CHECK(errors.find("hunter2") == std::string::npos);
  }
}

TEST_CASE("two queues may share a Kafka topic or a group, but not both") {
  const std::string two = "url = 'kafka://a'\n[[queue]]\nname = 'audit'\nurl = 'kafka://a'\n";
  CHECK(errors_of(two + "topic = 'shop.hooks'") == "");
  CHECK(errors_of(two + "group = 'shop.hooks'") == "");
  CHECK(errors_of(two + "topic = 'shop.hooks'\ngroup = 'shop.hooks'").c_str() ==
        doctest::Contains("queue.group and queue.topic are those of the queue on line 8"));
}

TEST_CASE("nodes agree on a Kafka topic, group and generation only if the file sets them") {
  const auto queue_lines = [](const std::string& lines) {
    const std::string text = canonical(config_with(lines));
    return text.substr(text.find("queue."));
  };
  CHECK(queue_lines("url = 'amqp://a'") == "queue.hooks.url = \"amqp://a\"\n");
  CHECK(queue_lines("url = 'kafka://me@a:1,b:2'\npassword = 'env:A'\nsasl = 'plain'\n"
                    "generation = 0\nproperties = ['linger.ms=5']") ==
        "queue.hooks.url = \"kafka://me@a:1,b:2\"\n");
  CHECK(queue_lines("url = 'kafka://a'\ntopic = 't'\ngroup = 'g'\ngeneration = 1") ==
        "queue.hooks.url = \"kafka://a\"\nqueue.hooks.topic = \"t\"\nqueue.hooks.group = \"g\"\n"
        "queue.hooks.generation = 1\n");
}

}  // namespace kafka_test
