// SPDX-License-Identifier: BSD-3-Clause
// Overloaded receivers whose callers are on another node.
#include "overload_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>

using namespace coppice;
using namespace overload_simulation;
using namespace std::chrono_literals;

namespace {

constexpr milliseconds timeout = 1s;

/// A receiver with default options that does not run on node 0.
service_spec remote(receiver_kind receiver, milliseconds work) {
  return {.receiver = receiver, .group = {.id = "workers", .role = "back"}, .work = work};
}

/// Schedules requests from a node, one in each `period`, at a random time within it.
void offer(overload_cluster& c, const std::string& key, span period, span duration,
           milliseconds deadline = timeout, std::size_t node = 0) {
  for (span at{0}; at < duration; at += period)
    c.run.after(at + span{c.run.any(period.count())},
                [&c, key, deadline, node] { c.ask(node, key, request_kind::normal, deadline); });
}

double count(const overload_cluster& c, const std::function<bool(const request_record&)>& matches) {
  return static_cast<double>(std::count_if(c.requests.begin(), c.requests.end(), matches));
}

}  // namespace

TEST_CASE("at five times its capacity, an actor on another node keeps answering in time") {
  constexpr milliseconds work = 40ms, load_time = 8s, warm_up = 2 * timeout;
  receiver_kind receiver{};
  SUBCASE("keyed") { receiver = receiver_kind::keyed; }
  SUBCASE("durable") { receiver = receiver_kind::durable; }
  SUBCASE("singleton") { receiver = receiver_kind::singleton; }
  SUBCASE("durable singleton") { receiver = receiver_kind::durable_singleton; }
  overload_cluster c{1, remote(receiver, work)};
  const span from = c.run.now() + warm_up, to = c.run.now() + load_time;
  offer(c, "hot", work / 5, load_time);
  const bool has_keys = receiver == receiver_kind::keyed || receiver == receiver_kind::durable;
  if (has_keys) offer(c, "unrelated", 200ms, load_time);
  c.run.advance(load_time);
  CHECK(c.overloaded() == 1);
  c.run.advance(timeout);
  offer(c, "hot", 2 * work, 2s);
  c.run.advance(3s);

  const auto is_measured = [&](const request_record& r) {
    return r.key == "hot" && r.finished >= from && r.finished < to;
  };
  const double executed = count(c, is_measured);
  CHECK(count(c, [&](auto& r) { return is_measured(r) && r.succeeded(); }) >=
        0.9 * ((load_time - warm_up) / work));
  CHECK(count(c, [&](auto& r) { return is_measured(r) && r.finished > r.deadline; }) <
        0.02 * executed);
  CHECK(count(c, [](auto& r) {
          return r.key == "unrelated" && (!r.succeeded() || r.answered - r.sent >= 100ms);
        }) == 0);
  CHECK(count(c, [&](auto& r) { return r.sent >= to + timeout && !r.succeeded(); }) == 0);
  CHECK(count(c, [](auto& r) { return r.was_shed(); }) == c.shed());
  CHECK(c.overloads_logged == 1);
  CHECK(c.overloaded() == 0);
}

TEST_CASE("a store outage sheds no request that can be answered after it") {
  constexpr milliseconds work = 10ms, outage = 3s;
  receiver_kind receiver = receiver_kind::durable;
  milliseconds deadline = timeout, before = 1s;
  SUBCASE("the outage is shorter than the deadline") { deadline = 10s; }
  SUBCASE("the actor is active") {}
  SUBCASE("the actor waits for its state") { before = 0s; }
  SUBCASE("a singleton") { receiver = receiver_kind::durable_singleton; }
  overload_cluster c{1, remote(receiver, work)};
  offer(c, "key", 2 * work, before + outage + 2s, deadline);
  c.run.advance(before);
  c.store.outage(true);
  c.run.advance(outage);
  c.store.outage(false);
  const span answerable = c.run.now() + 200ms;
  c.run.advance(3s);

  CHECK(count(c, [&](auto& r) { return r.deadline >= answerable; }) > 100);
  CHECK(count(c, [&](auto& r) { return r.deadline >= answerable && !r.succeeded(); }) == 0);
  CHECK(count(c, [](auto& r) { return r.succeeded() && r.answered - r.sent > 500ms; }) > 0);
}

TEST_CASE("an overloaded group answers admin requests") {
  service_spec service = remote(receiver_kind::durable, 100ms);
  SUBCASE("durable") {}
  SUBCASE("a pool") {
    service.receiver = receiver_kind::pool;
    service.group.max_in_flight = 1;
  }
  overload_cluster c{1, service};
  offer(c, "hot", 10ms, 4s);
  c.run.advance(3s);
  REQUIRE(c.overloaded() > 0);

  std::size_t children = 0;
  for (std::size_t node = 0; node < overload_cluster::nodes; ++node) {
    CHECK(c.group_state(node));
    children += c.count_children(node).value();
  }
  CHECK(children == (service.receiver == receiver_kind::pool ? 2 : 1));
}

TEST_CASE("a pool grows when all of its callers are on a node without replicas") {
  service_spec service = remote(receiver_kind::pool, 100ms);
  service.group.max_in_flight = 1;
  service.group.max_replicas = 16;
  overload_cluster c{1, service};
  offer(c, "any", 10ms, 5s);  // keeps ten replicas busy
  c.run.advance(6s);

  CHECK(count(c, [](auto& r) { return !r.succeeded(); }) == 0);
  CHECK(c.group_state(0)->copies == 0);
  CHECK(c.group_state(1)->copies + c.group_state(2)->copies >= 10);
  c.run.advance(62s);
  CHECK(c.group_state(1)->copies + c.group_state(2)->copies == 2);
}

TEST_CASE("pools that are overloaded on all nodes do not pass their requests to each other") {
  constexpr milliseconds work = 200ms, load_time = 12s;
  constexpr double capacity = 3 * 1.0s / work, offered = 200;  // per node and second
  overload_cluster c{
      1, {.group = {.id = "workers", .max_in_flight = 1, .max_replicas = 3}, .work = work}};
  const span from = c.run.now() + 4 * timeout, to = c.run.now() + load_time;
  for (std::size_t node = 0; node < overload_cluster::nodes; ++node)
    offer(c, "any", 5ms, load_time, timeout, node);
  c.run.advance(load_time - 1s);
  for (std::size_t node = 0; node < overload_cluster::nodes; ++node)
    CHECK(c.group_state(node)->wanted.value() ==
          doctest::Approx(3 * offered / capacity).epsilon(0.4));
  c.run.advance(2 * timeout);

  const double seconds = std::chrono::duration<double>{to - from}.count();
  CHECK(count(c, [&](auto& r) { return r.succeeded() && r.answered >= from && r.answered < to; }) >=
        0.9 * overload_cluster::nodes * capacity * seconds);
  const double executed = count(c, [&](auto& r) { return r.sent >= from && r.starts > 0; });
  CHECK(count(c, [&](auto& r) { return r.sent >= from && !r.succeeded() && !r.was_shed(); }) <
        0.02 * executed);
}

TEST_CASE("a node without replicas reports those that its waiting requests lack") {
  service_spec service = remote(receiver_kind::pool, 100ms);
  service.group.max_in_flight = 1;
  overload_cluster c{1, service};
  offer(c, "any", 10ms, 5s);  // would keep ten replicas busy
  c.run.advance(4s);
  double wanted = 0;
  for (std::size_t node = 0; node < overload_cluster::nodes; ++node)
    wanted += c.group_state(node)->wanted.value();
  CHECK(wanted == doctest::Approx(10).epsilon(0.25));
}
