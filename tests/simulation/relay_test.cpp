// SPDX-License-Identifier: BSD-3-Clause
// Two nodes whose link is broken connect through a third.
#include "steady_callers.hpp"

using namespace steady_callers;

namespace {

const std::vector<target> all_targets{
    to_replicas,          to_plain_keys,          to_durable_keys, to_plain_singleton,
    to_durable_singleton, to_idempotent_replicas, to_queue};

bool is_relayed(busy_cluster& c, std::size_t a, std::size_t b) {
  return c.run.all_up() && !c.view(a, b).relay.empty() && c.view(a, b).relay == c.view(b, a).relay;
}

bool has_only_direct_links(busy_cluster& c) {
  for (std::size_t a = 0; a < c.run.size(); ++a)
    for (std::size_t b = 0; b < c.run.size(); ++b)
      if (!c.view(a, b).relay.empty() || (a != b && c.run.links(a, b) != 1)) return false;
  return c.run.all_up();
}

std::size_t relay_of(busy_cluster& c, std::size_t a, std::size_t b) {
  return std::stoul(c.view(a, b).relay.substr(std::string_view{"node-"}.size()));
}

void check_nothing_is_lost(busy_cluster& c, millis longest_wait) {
  c.finish();
  for (const target to : all_targets) {
    CAPTURE(static_cast<int>(to));
    CHECK(c.longest_wait(to).count() <= longest_wait.count());
    CHECK(c.failures(to) == 0);
  }
  for (const kind of : {replicas, plain_keys, plain_singleton}) CHECK(c.repeats(of) == 0);
  CHECK_FALSE(c.groups.has_overlap(plain_keys));
  CHECK_FALSE(c.groups.has_overlap(plain_singleton));
  CHECK(c.is_consistent(to_durable_keys));
  CHECK(c.is_consistent(to_durable_singleton));
}

}  // namespace

TEST_CASE(
    "a broken link delays every kind of group by at most a second, and moves no plain actor") {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    CAPTURE(seed);
    busy_cluster c{
        {.seed = seed, .targets = all_targets, .interval = 100ms, .adjust = [](auto& options) {
           options.network.has_relays = true;
         }}};
    const std::size_t holder = c.groups.host_of(plain_singleton);
    const std::size_t other = seed == 1 ? 0 : holder % 3 + 1;
    if (seed != 3) c.run.cut(holder, other);
    if (seed != 4) c.run.cut(other, holder);

    c.run.advance(20s);

    CHECK(is_relayed(c, holder, other));
    CHECK(c.run[holder].sessions_ended_with(other) == 0);
    CHECK(c.groups.host_of(plain_singleton) == holder);
    CHECK(c.groups.has_logged("relays their messages"));
    check_nothing_is_lost(c, 1200ms);
  }
}

TEST_CASE("two nodes return to their repaired link without delaying a caller") {
  busy_cluster c{{.targets = all_targets, .interval = 50ms}};
  c.groups.cut(1, 2);
  c.run.advance(3s);
  REQUIRE(is_relayed(c, 1, 2));
  const std::size_t earlier_calls = c.calls.size();

  c.run.mend();

  CHECK(c.run.advance_until([&c] { return has_only_direct_links(c); }, 3s));
  c.run.advance(200ms);
  CHECK(c.run[1].sessions_ended_with(2) == 0);
  CHECK(c.groups.has_logged("has a direct connection to node node-2 again"));
  check_nothing_is_lost(c, 1200ms);
  for (std::size_t i = earlier_calls; i < c.calls.size(); ++i)
    REQUIRE(c.calls[i].ended - c.calls[i].began <= 200ms);
}

TEST_CASE("another node takes over from a relay that stops or fails") {
  busy_cluster c{{.targets = {}}};
  c.groups.cut(1, 2);
  REQUIRE(c.run.advance_until([&c] { return is_relayed(c, 1, 2); }, 2s));
  const std::size_t first = relay_of(c, 1, 2);

  SUBCASE("it stops") { c.run.shut_down(first); }
  SUBCASE("it is killed") { c.run.end(first, testing::crash::killed); }
  SUBCASE("it loses power") { c.run.end(first, testing::crash::powered_off); }
  SUBCASE("it pauses") { c.run.stall(first, 10s); }
  SUBCASE("it loses one of the two") { c.groups.cut(first, 2); }
  c.run.advance(2s);

  CHECK(c.view(1, 2).opinion == opinion::up);
  CHECK(relay_of(c, 1, 2) == 3 - first);
  CHECK(c.run[1].sessions_ended_with(2) == 0);
}

TEST_CASE("a node that restarts during a broken link reaches its peer through a relay") {
  busy_cluster c{{.targets = {}}};
  c.groups.cut(1, 2);
  c.run.advance(2s);

  c.run.end(2, testing::crash::killed);
  c.run.start(2);

  CHECK(c.run.advance_until([&c] { return is_relayed(c, 1, 2); }, 3s));
}

TEST_CASE("the only relay is used again as soon as it has restarted") {
  busy_cluster c{{.nodes = 3, .targets = {}}};
  c.groups.cut(1, 2);
  c.run.advance(2s);
  for (const millis downtime : {100ms, 3'000ms, 13'000ms}) {
    c.run.end(0, testing::crash::killed);
    c.run.advance(1s + downtime);

    c.run.start(0);

    CHECK(c.run.advance_until([&c] { return is_relayed(c, 1, 2); }, 400ms));
  }
}

TEST_CASE("a link whose dials are refused is relayed too") {
  busy_cluster c{{.targets = {}}};
  c.run.dials(1, 2, testing::dial_fate::refused);
  c.run.dials(2, 1, testing::dial_fate::refused);

  c.run.reset(1, 2);

  CHECK(c.run.advance_until([&c] { return is_relayed(c, 1, 2); }, 1s));
  c.run.advance(20s);
  CHECK(c.run[1].sessions_ended_with(2) == 1);

  c.run.shut_down(relay_of(c, 1, 2));
  c.run.advance(5s);
  CHECK(c.view(1, 2).opinion == opinion::up);
  CHECK(c.run[1].sessions_ended_with(2) == 1);
}

TEST_CASE("a relay whose address cannot be dialled delays no other") {
  for (const std::size_t hidden : {0U, 3U}) {
    busy_cluster c{{.targets = {}}};
    for (const std::size_t from : {1U, 2U}) c.run.dials(from, hidden, testing::dial_fate::hangs);

    c.groups.cut(1, 2);

    CHECK(c.run.advance_until([&c] { return is_relayed(c, 1, 2); }, 1500ms));
  }
}

TEST_CASE("a pause, a restart or `indirect_probes = 0` leads to no relay") {
  std::uint32_t probes = 3;
  std::function<void(busy_cluster&)> fault;
  SUBCASE("a pause") {
    fault = [](busy_cluster& c) { c.run.stall(1, 2s); };
  }
  SUBCASE("a restart") {
    fault = [](busy_cluster& c) {
      c.run.end(1, testing::crash::killed);
      c.run.advance(2s);
      c.run.start(1);
    };
  }
  SUBCASE("no probes") {
    probes = 0;
    fault = [](busy_cluster& c) { c.groups.cut(1, 2); };
  }
  busy_cluster c{
      {.targets = {}, .adjust = [probes](auto& o) { o.liveness.indirect_probes = probes; }}};

  fault(c);
  c.run.advance(6s);

  CHECK_FALSE(c.groups.has_logged("relays their messages"));
}
