// SPDX-License-Identifier: BSD-3-Clause
// RabbitMQ's delivery limit, and the availability that a node reports for the broker.
#include "broker_tools.hpp"

namespace broker_outages {

using namespace broker_tools;
using coppice::detail::broker_window;
using coppice::detail::make_rabbitmq;
using coppice::store::availability;

/// One connection of a node, driven by the test.
struct client {
  std::vector<availability> changes;
  broker_window window;

  client(const servers::rabbitmq& one, const char* queue)
      : window(make_rabbitmq({.url = one.url()}, queue,
                             [this](availability now, const std::string&) {
                               if (changes.empty() || changes.back() != now) changes.push_back(now);
                             }),
               [] { return std::chrono::steady_clock::now(); }) {}

  void publish() { window.add("body", coppice::detail_slot::make<job>(nullptr)); }
  void await(const char* what, availability state, bool publishing = false) {
    servers::wait_until(what, [&] {
      if (publishing) publish();
      window.advance(0);
      return !changes.empty() && changes.back() == state;
    });
  }
};

TEST_CASE("RabbitMQ keeps a message that is redelivered more than 20 times") {
  const servers::rabbitmq one{1};
  const auto broker = make_rabbitmq({.url = one.url()}, "site.jobs");
  for (int i = 0; i < 25; ++i) {
    CAPTURE(i);
    servers::wait_until("a connection", [&] { return broker->open(1).has_value(); });
    if (i == 0) REQUIRE(broker->publish(1, "body", {}));
    servers::wait_until("a delivery", [&] { return !broker->poll().value().events.empty(); });
  }
}

TEST_CASE("an idle client reports RabbitMQ as full, unreachable and available again") {
  using enum availability;
  servers::rabbitmq one{1};
  one.set_policy("site.short", "max-length", 5);
  client idle{one, "site.jobs"};
  idle.await("the first connection", available);

  one.call("rabbit_disk_monitor, set_disk_free_limit, [900000000000000]");
  idle.await("the alarm", full);
  idle.changes = {full};
  int lost = 0;
  servers::wait_until("publishes on several connections", [&] {
    idle.publish();
    return (lost += idle.window.advance(0).lost) == 4;
  });
  CHECK(std::count(idle.changes.begin(), idle.changes.end(), available) == 0);
  one.call("rabbit_disk_monitor, set_disk_free_limit, [1000]");
  idle.await("the end of the alarm", available);

  client producer{one, "site.short"}, consumer{one, "site.short"};
  producer.await("the length limit", full, true);
  servers::wait_until("room in the queue", [&] {
    for (const auto& message : consumer.window.advance(64).events) {
      CHECK(message.body == "body");
      consumer.window.acknowledge(message.tag);
    }
    producer.window.advance(0);
    return producer.changes.back() == available;
  });

  one.signal(0, SIGSTOP);
  producer.await("missed heartbeats", unreachable);
  one.signal(0, SIGCONT);
  producer.await("the resumed server", available);
  one.kill(0);
  producer.await("the killed server", unreachable);
}

}  // namespace broker_outages
