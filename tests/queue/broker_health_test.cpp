// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/rabbitmq/health_private.hpp>

#include <doctest/doctest.h>

TEST_CASE("a broker's availability does not follow single connections") {
  using enum coppice::store::availability;
  using coppice::detail::rabbitmq_health;
  rabbitmq_health health{3};
  rabbitmq_health::time_point now{};
  const auto state = [&] { return health.current(now).value().state; };
  CHECK_FALSE(health.current(now));
  health.connected();

  SUBCASE("it is unreachable when every server has failed") {
    for (int i = 0; i < 3; ++i) {
      CHECK(state() == available);
      health.connect_failed("refused");
    }
    CHECK(state() == unreachable);
    health.connected();
  }
  SUBCASE("it is unreachable when no server confirms publishes") {
    for (int i = 0; i < 3; ++i) {
      CHECK(state() == available);
      health.publish_rejected(now);
      health.publishes_abandoned(now);
      health.queue_length(0);
      health.connected();
    }
    CHECK(state() == unreachable);
    SUBCASE("until one does") { health.publish_confirmed(); }
    SUBCASE("or none fails any more") { now += rabbitmq_health::hold_time; }
  }
  SUBCASE("an alarm outlasts reconnecting") {
    health.blocked("low on disk");
    for (int i = 0; i < 3; ++i) health.publishes_abandoned(now);
    health.connected();
    CHECK(state() == full);
    health.unblocked();
  }
  SUBCASE("a queue at its limit stays full until it has become shorter") {
    health.publish_rejected(now);
    health.queue_length(20);
    health.publish_confirmed();
    CHECK(state() == full);
    health.publish_rejected(now);
    health.queue_length(20);
    now += 2 * rabbitmq_health::hold_time;
    health.queue_length(20);
    CHECK(state() == full);
    health.queue_length(19);
  }
  CHECK(state() == available);
}
