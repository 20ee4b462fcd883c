// SPDX-License-Identifier: BSD-3-Clause
// Each kind of receiver at each degree of overload. Consecutive seeds cover all combinations.
#include "overload_cluster.hpp"
#include "seeds.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <string>
#include <vector>

namespace overload_sweep {

using namespace overload_simulation;
using namespace std::chrono_literals;

constexpr milliseconds deadline = 1s;
constexpr std::array loads{1.05, 1.15, 1.5, 2.0, 5.0, 20.0};

struct setup {
  std::string name;
  service_spec service;
  double capacity;  ///< per second
  std::size_t callers = 1;  ///< the first so many nodes send requests
};

/// A handler takes one tick more than its `work`.
std::vector<setup> setups() {
  using enum receiver_kind;
  const auto on = [](const char* role, std::uint32_t copies = 1, std::uint32_t in_flight = 0,
                     std::uint32_t most = 0) {
    return coppice::group_options{.id = "workers",
                                  .role = role,
                                  .replicas = copies,
                                  .max_in_flight = in_flight,
                                  .max_replicas = most};
  };
  const coppice::guard_options limit{.id = "guard", .max_in_flight = 2},
      rate{.id = "guard", .per_second = 40};
  return {{"one node: a mailbox", {pool, on("front"), 24ms}, 40},
          {"one node: a key", {keyed, on("front"), 24ms}, 40},
          {"one node: a durable key", {durable, on("front"), 24ms}, 40},
          {"one node: a pool's mailboxes", {pool, on("front", 2), 49ms}, 40},
          {"one node: a pool's wait queue", {pool, on("front", 1, 1, 3), 59ms}, 50},
          {"one node: a concurrency limit", {pool, on("front", 2, 1), 49ms, limit}, 40},
          {"one node: a rate limit", {pool, on("front", 8, 1), 24ms, rate}, 40},
          {"three nodes: a key", {keyed, on(""), 24ms}, 40, 3},
          {"three nodes: a durable key", {durable, on(""), 24ms}, 40, 3},
          {"three nodes: a singleton", {singleton, on("back"), 24ms}, 40, 3},
          {"three nodes: a durable singleton", {durable_singleton, on("back"), 24ms}, 40},
          {"three nodes: remote mailboxes", {pool, on("back"), 49ms}, 40},
          {"three nodes: a remote pool", {pool, on("back", 1, 1), 49ms}, 40},
          {"three nodes: a pool with one caller", {pool, on("", 1, 1, 2), 99ms}, 60},
          {"three nodes: a pool with three callers", {pool, on("", 1, 1, 2), 99ms}, 60, 3},
          {"three nodes: a concurrency limit", {pool, on("back", 2, 1), 49ms, limit}, 40}};
}

/// The fewest replies in any window of two deadlines between `from` and `to`.
double worst_window(const overload_cluster& c, span from, span to) {
  std::vector<span> replies;
  for (const request_record& r : c.requests)
    if (r.key == "hot" && r.succeeded()) replies.push_back(r.answered);
  std::sort(replies.begin(), replies.end());
  const auto first_at = [&](span t) { return std::lower_bound(replies.begin(), replies.end(), t); };
  auto fewest = std::ssize(replies);
  for (span at = from; at + 2 * deadline <= to; at += 50ms)
    fewest = std::min(fewest, first_at(at + 2 * deadline) - first_at(at));
  return static_cast<double>(fewest);
}

void play(std::uint64_t seed, const setup& with, double load, bool is_ramp, request_kind kind) {
  // A backlog of one deadline forms in 1 / (load - 1) deadlines. A ramp begins at the capacity.
  const double ramp = is_ramp ? 6 : 0, seconds = ramp + (is_ramp ? 1 : 5) + 1.2 / (load - 1);
  const auto as_span = [](double s) { return std::chrono::duration_cast<span>(s * 1.0s); };
  overload_cluster c{seed, with.service, seeds::replaying()};
  const span begin = c.run.now();
  double at = 0;
  while (at < seconds) {
    const double gap = 1 / (with.capacity * (at < ramp ? std::pow(load, at / ramp) : load));
    c.run.after(as_span(at) + span{c.run.any(as_span(gap).count())},
                [&c, kind, node = c.run.any(with.callers)] { c.ask(node, "hot", kind, deadline); });
    at += gap;
  }
  if (with.service.receiver == receiver_kind::keyed ||
      with.service.receiver == receiver_kind::durable)
    for (span t{0}; t < as_span(seconds); t += 200ms)
      c.run.after(t, [&c] { c.ask(0, "other", request_kind::normal, deadline); });
  c.run.advance(as_span(seconds) + deadline);

  CHECK(worst_window(c, begin + deadline, begin + as_span(seconds)) / (2 * with.capacity) > 0.9);
  CHECK(std::none_of(c.requests.begin(), c.requests.end(), [](const request_record& r) {
    return r.key == "other" && (!r.succeeded() || r.answered - r.sent > 50ms);
  }));
}

TEST_CASE("an overloaded receiver answers at its capacity in every window of two deadlines" *
          seeds::suite()) {
  const std::vector<setup> all = setups();
  const seeds played{4, 4 * loads.size() * all.size()};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    const setup& with = all[seed * 13 % all.size()];
    const double load = loads[seed / all.size() % loads.size()];
    const bool is_ramp = seed / all.size() / loads.size() % 2 == 1;
    INFO("seed " << seed << ", " << with.name << ", load " << load << ", ramp " << is_ramp);
    const bool is_critical = seed / all.size() / loads.size() / 2 % 2 == 1;
    play(seed, with, load, is_ramp, is_critical ? request_kind::critical : request_kind::normal);
  }
}

TEST_CASE("pools on other nodes grow to their maximum, and the replicas that are wanted add up") {
  overload_cluster c{
      1, {.group = {.id = "workers", .max_in_flight = 1, .max_replicas = 4}, .work = 49ms}};
  for (span at{0}; at < 4s; at += 2ms)
    c.run.after(at, [&c] { c.ask(0, "any", request_kind::normal, deadline); });
  c.run.advance(3'800ms);
  double wanted = 0;
  for (std::size_t node = 0; node < overload_cluster::nodes; ++node) {
    CHECK(c.group_state(node)->copies == 4);
    wanted += c.group_state(node)->wanted.value_or(0);
  }
  CHECK(wanted == doctest::Approx(25).epsilon(0.15));
}

}  // namespace overload_sweep
