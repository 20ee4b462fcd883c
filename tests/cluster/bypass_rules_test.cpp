// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/bypass_rules_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;
using detail::bypass_level;
using detail::bypass_rules;
using detail::tick;

namespace {

enum class conduct : std::uint8_t { answers, silent, stuck, receives_backlog, sends_backlog };

/// One node's rules, and peers that behave as told. Requests are open for the first peer.
struct probed_peers {
  explicit probed_peers(std::size_t count = 2, const liveness_options& options = {},
                        tick round_trip = 0)
      : rules{options, 50, count}, conducts(count), samples(count), is_probed(count) {
    for (std::size_t i = 0; i < count; ++i) {
      rules.on_round_trip(i, round_trip);
      samples[i].link.is_connected = true;
    }
    samples[0].has_requests = true;
    pass(300);
  }
  void pass(tick time, bool has_run = true) {
    for (const tick end = now + time; now < end;) {
      now += bypass_rules::poll_ms;
      for (std::size_t i = 0; i < samples.size(); ++i) move_bytes(conducts[i], samples[i].link);
      for (const std::size_t i : rules.on_poll(now, has_run, samples)) {
        is_probed[i] = true;
        ++probes;
        samples[i].link.unacknowledged += 10;
      }
      for (std::size_t i = 0; i < samples.size(); ++i)
        if (conducts[i] == conduct::answers && is_probed[i]) {
          is_probed[i] = false;
          rules.on_reply(i);
        }
    }
  }
  static void move_bytes(conduct how, wire::link_progress& link) {
    if (how == conduct::silent) return;
    const std::uint64_t moved = how == conduct::receives_backlog ? 50'000 : link.unacknowledged;
    link.acknowledged += moved;
    link.unacknowledged -= moved;
    link.received += how == conduct::sends_backlog ? 50'000 : 4;
    if (how == conduct::sends_backlog) link.received_partway += 50'000;
  }
  /// From the first probe, which leaves with the next poll.
  tick time_until(bypass_level level, tick limit = 20'000) {
    const tick begin = now + bypass_rules::poll_ms;
    while (rules.level(0) != level && now - begin < limit) pass(bypass_rules::poll_ms);
    return now - begin;
  }

  bypass_rules rules;
  std::vector<conduct> conducts;
  std::vector<bypass_rules::sample> samples;
  std::vector<bool> is_probed;
  tick now = 0;
  int probes = 0;
};

tick time_to_bypass(probed_peers peers, conduct how, bypass_level level) {
  peers.conducts[0] = how;
  return peers.time_until(level);
}

}  // namespace

TEST_CASE("replicas leave a peer after 400 ms, and durable groups after 600 ms or 2 s") {
  CHECK(time_to_bypass(probed_peers{}, conduct::silent, bypass_level::replicas) == 400);
  CHECK(time_to_bypass(probed_peers{}, conduct::silent, bypass_level::durable) == 600);
  CHECK(time_to_bypass(probed_peers{}, conduct::stuck, bypass_level::replicas) == 400);
  CHECK(time_to_bypass(probed_peers{}, conduct::stuck, bypass_level::durable) == 2'000);
  CHECK(time_to_bypass(probed_peers{1}, conduct::stuck, bypass_level::durable) == 2'000);
}

TEST_CASE("the thresholds of a bypass grow with the round trip and with suspect_after") {
  const auto durable = bypass_level::durable;
  CHECK(time_to_bypass(probed_peers{2, {}, 150}, conduct::silent, durable) == 900);
  CHECK(time_to_bypass(probed_peers{2, {.suspect_after = 3s}}, conduct::silent, durable) == 1'800);
  CHECK(time_to_bypass(probed_peers{2, loopback_liveness}, conduct::silent, durable) == 600);
}

TEST_CASE("with a short threshold, a punctual poll is still no pause of this node") {
  const probed_peers peers{2, {.bypass_after = 100ms}};
  CHECK(time_to_bypass(peers, conduct::stuck, bypass_level::durable) == 2'000);
}

TEST_CASE("each kind of bypass can be turned off") {
  const auto replicas = bypass_level::replicas, durable = bypass_level::durable;
  const liveness_options only_busy{.bypass_after = 0ms}, only_silent{.bypass_busy_after = 0ms};
  CHECK(time_to_bypass(probed_peers{2, only_busy}, conduct::silent, replicas) == 20'000);
  CHECK(time_to_bypass(probed_peers{2, only_busy}, conduct::stuck, durable) == 2'000);
  CHECK(time_to_bypass(probed_peers{2, only_silent}, conduct::stuck, replicas) == 20'000);
  CHECK(time_to_bypass(probed_peers{2, only_silent}, conduct::silent, durable) == 600);
  CHECK(probed_peers{2, {.bypass_after = 0ms, .bypass_busy_after = 0ms}}.probes == 0);
}

TEST_CASE("a peer without open requests is not probed") {
  probed_peers peers;
  peers.samples[0].has_requests = false;
  const int before = peers.probes;
  peers.pass(10'000);
  CHECK(before == 3);
  CHECK(peers.probes == before);
}

TEST_CASE("time in which this node has not run accuses no peer") {
  probed_peers peers;
  peers.conducts[0] = conduct::silent;
  peers.pass(200);
  SUBCASE("its process") { peers.now += 5'000; }
  SUBCASE("its network thread") { peers.pass(5'000, false); }
  peers.pass(200);
  CHECK(peers.rules.level(0) == bypass_level::none);
  CHECK(peers.time_until(bypass_level::durable) < 600);
}

TEST_CASE("a probe's time does not count while the link moves a backlog") {
  probed_peers peers;
  SUBCASE("to the peer") {
    peers.samples[0].link.unacknowledged = 5'010'000;
    peers.conducts[0] = conduct::receives_backlog;
  }
  SUBCASE("from the peer") { peers.conducts[0] = conduct::sends_backlog; }
  peers.pass(10'000);
  CHECK(peers.rules.level(0) == bypass_level::none);
  peers.conducts[0] = conduct::silent;
  CHECK(peers.time_until(bypass_level::durable) <= 600);
}

TEST_CASE("messages that were sent after a probe do not excuse a stuck peer") {
  probed_peers peers;
  peers.conducts[0] = conduct::stuck;
  peers.pass(200);
  peers.samples[0].link.unacknowledged = 5'000'000;
  peers.conducts[0] = conduct::receives_backlog;
  CHECK(peers.time_until(bypass_level::durable) <= 2'000);
}

TEST_CASE("under general overload, only silent peers are bypassed") {
  for (const std::size_t count : {2U, 4U, 20U}) {
    CAPTURE(count);
    probed_peers peers{count};
    peers.conducts.assign(count, conduct::stuck);
    peers.pass(10'000);
    for (std::size_t i = 0; i < count; ++i) CHECK(peers.rules.level(i) == bypass_level::none);
    peers.conducts[0] = conduct::silent;
    CHECK(peers.time_until(bypass_level::durable) <= 600);
  }
}

TEST_CASE("a node that is late itself bypasses no peer that acknowledges") {
  probed_peers peers{1};
  peers.conducts[0] = conduct::stuck;
  for (int i = 0; i < 10; ++i) {
    peers.now += 500;
    peers.pass(1'000);
  }
  CHECK(peers.rules.level(0) == bypass_level::none);
}

TEST_CASE("a bypass ends with the next reply, and is held longer after each relapse") {
  probed_peers peers;
  const auto hold_after_pause = [&peers] {
    peers.conducts[0] = conduct::silent;
    REQUIRE(peers.time_until(bypass_level::durable) == 600);
    peers.conducts[0] = conduct::answers;
    return peers.time_until(bypass_level::none);
  };
  for (const tick expected : {0, 1'000, 2'000, 4'000, 8'000, 8'000})
    CHECK(hold_after_pause() == expected);
  peers.pass(bypass_rules::relapse_ms);
  CHECK(hold_after_pause() == 0);
}

TEST_CASE("a node bypasses itself only if it has paused and a peer holds a bypass of it") {
  probed_peers peers;
  peers.rules.on_announcement(1, true);
  CHECK_FALSE(peers.rules.bypasses_self());
  peers.now += 700;
  peers.pass(100);
  CHECK(peers.rules.bypasses_self());
  SUBCASE("the hold ends") { peers.rules.on_announcement(1, false); }
  SUBCASE("the peer is lost") { peers.rules.on_lost(1); }
  SUBCASE("the peer stops announcing") { peers.pass(10'000); }
  CHECK_FALSE(peers.rules.bypasses_self());
}
