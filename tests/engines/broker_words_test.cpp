// SPDX-License-Identifier: BSD-3-Clause
// What RabbitMQ and its owners do to a queue: each event that was answered is handled all the same.
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/engines/rabbitmq/amqp_private.hpp>

#include "broker_tools.hpp"

using namespace broker_tools;

namespace {

/// A program of somebody else.
class stranger {
 public:
  explicit stranger(const servers::rabbitmq& one) {
    amqp_socket_t* const socket = amqp_tcp_socket_new(to_);
    REQUIRE(amqp_socket_open(socket, "localhost",
                             std::stoi(one.url().substr(one.url().rfind(':') + 1))) == 0);
    amqp_login(to_, "/", 0, 131'072, 0, AMQP_SASL_METHOD_PLAIN, "guest", "guest");
    amqp_channel_open(to_, 1);
    REQUIRE(went_well());
  }
  ~stranger() { amqp_destroy_connection(to_); }
  stranger(const stranger&) = delete;
  stranger& operator=(const stranger&) = delete;

  /// With the first `count` of: the type, reject-publish and the delivery limit.
  void declare(const char* queue, const char* type, int count = 1, int limit = 0) {
    amqp_table_entry_t all[]{{amqp_cstring_bytes("x-queue-type"), {AMQP_FIELD_KIND_UTF8, {}}},
                             {amqp_cstring_bytes("x-overflow"), {AMQP_FIELD_KIND_UTF8, {}}},
                             {amqp_cstring_bytes("x-delivery-limit"), {AMQP_FIELD_KIND_I32, {}}}};
    all[0].value.value.bytes = amqp_cstring_bytes(type);
    all[1].value.value.bytes = amqp_cstring_bytes("reject-publish");
    all[2].value.value.i32 = limit;
    amqp_queue_declare(to_, 1, amqp_cstring_bytes(queue), 0, 1, 0, 0, {count, all});
    REQUIRE(went_well());
  }
  bool is_version_3() {
    const amqp_table_t& all = *amqp_get_server_properties(to_);
    return std::any_of(all.entries, all.entries + all.num_entries, [](const amqp_table_entry_t& e) {
      return std::string_view{static_cast<char*>(e.key.bytes), e.key.len} == "version" &&
             *static_cast<char*>(e.value.value.bytes.bytes) == '3';
    });
  }
  void remove(const char* queue) {
    amqp_queue_delete(to_, 1, amqp_cstring_bytes(queue), 0, 0);
    REQUIRE(went_well());
  }
  void put(const char* queue, const char* text) {
    REQUIRE(amqp_basic_publish(to_, 1, amqp_empty_bytes, amqp_cstring_bytes(queue), 0, 0, nullptr,
                               amqp_cstring_bytes(text)) == 0);
  }

 private:
  bool went_well() { return amqp_get_rpc_reply(to_).reply_type == AMQP_RESPONSE_NORMAL; }
  amqp_connection_state_t to_ = amqp_new_connection();
};

}  // namespace

TEST_CASE("a queue that is there is used, unless somebody has declared it otherwise") {
  const servers::rabbitmq one{1};
  const auto opened = [&](const char* queue) {
    return coppice::detail::make_rabbitmq({.name = "jobs", .url = one.url()}, queue)->open(1);
  };
  stranger other{one};
  other.declare("site.old", "quorum");  // as releases did that knew no `x-overflow`
  CHECK(opened("site.old"));
  CHECK(opened("site.new"));
  CHECK(opened("site.new"));
  other.declare("site.other", "classic");
  const auto refused = opened("site.other");
  REQUIRE_FALSE(refused);
  const std::string text = refused.error().why()->what;
  CHECK_MESSAGE(text.find("inequivalent arg 'x-queue-type'") != std::string::npos, text);

  other.declare("site.released", "quorum", 2);  // as 6398330 does
  const auto released = coppice::detail::make_rabbitmq({.url = one.url()}, "site.released");
  REQUIRE(released->open(1));
  CHECK(released->poll().value().warning.empty() == other.is_version_3());
  CHECK(released->poll().value().warning.empty());
  if (other.is_version_3()) other.declare("site.new", "quorum", 2);  // after a rollback
  other.declare("site.unlimited", "quorum", 3, -1);  // which version 3 takes for a limit
  CHECK(opened("site.unlimited").has_value() != other.is_version_3());
  other.declare("site.limited", "quorum", 3, 5);
  const auto limited = opened("site.limited");
  REQUIRE_FALSE(limited);
  CHECK(limited.error().why()->what.c_str() == doctest::Contains("'x-delivery-limit'"));
}

TEST_CASE("a message's names, trace context and enqueue time pass through RabbitMQ") {
  const servers::rabbitmq one{1};
  const auto broker =
      coppice::detail::make_rabbitmq({.name = "jobs", .url = one.url()}, "site.jobs");
  const std::string names{"\0\xff", 2};
  broker->attach_names(names);
  REQUIRE(broker->open(1));
  REQUIRE(broker->publish(1, "body", {"00-trace", 1'700'000'000'123, {}, "shop.job", "tag"}));
  std::vector<coppice::detail::event_broker::taken> taken;
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  while (taken.empty() && std::chrono::steady_clock::now() < deadline)
    taken = broker->poll().value().events;
  REQUIRE(taken.size() == 1);
  CHECK(taken[0].body == "body");
  CHECK(taken[0].names == names);
  CHECK(taken[0].with.event == "shop.job");
  CHECK(taken[0].with.deferral == "tag");
  CHECK(taken[0].with.traceparent == "00-trace");
  CHECK(taken[0].with.enqueued_ms == 1'700'000'000'123);
}

TEST_CASE("what RabbitMQ has no room for, or does not answer, waits in the store") {
  servers::rabbitmq one{1};
  shop s{{.name = "jobs", .url = one.url()}};
  s.start(false);
  int count = 0;
  const auto put = [&](int more) {
    s.put(count, more);
    count += more;
  };
  put(10);
  // A lone RabbitMQ 3.10 that is killed within a second of making a queue never leads it again.
  std::this_thread::sleep_for(3s);
  std::ofstream{one.file("policies")}
      << R"({"policies":[{"vhost":"/","name":"few","pattern":".*","apply-to":"queues",)"
         R"("definition":{"max-length":20},"priority":0}]})";
  one.configure("load_definitions = " + one.file("policies"));
  put(40);
  one.configure("disk_free_limit.absolute = 900TB");
  put(10);
  one.configure("disk_free_limit.absolute = 50MB");
  one.signal(0, SIGSTOP);
  put(10);
  one.signal(0, SIGCONT);
  s.node.reset();
  s.start();
  servers::wait_until("all are handled", [&] { return s.handled() == 70; });
}

TEST_CASE("a queue that is gone is made anew, and what nobody can read is a dead letter") {
  servers::rabbitmq one{1};
  shop s{{.name = "jobs", .url = one.url()}};
  s.start(false);
  s.put(0, 1);
  stranger{one}.remove("site.jobs");  // with what was in it
  s.put(1, 1);
  s.node.reset();
  s.start();
  servers::wait_until("the second is handled", [&] { return s.handled() == 1; });
  stranger{one}.remove("site.jobs");  // under a consumer
  s.put(2, 1);
  servers::wait_until("the next is handled", [&] { return s.handled() == 2; });
  const auto dead = [&] {
    return coppice::metrics::value(s.node->system(), "coppice_queue_dead", {{"queue", "jobs"}});
  };
  servers::wait_until("a dead letter", [&] {
    stranger{one}.put("site.jobs", "hello");  // nowhere, until the queue is there again
    std::this_thread::sleep_for(200ms);
    return dead() >= 1;
  });
  one.begin_anew();
  s.put(3, 5);
  servers::wait_until("all are handled", [&] { return s.handled() == 7; });
}
