// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/deploy/watch_rules.hpp>
#include <coppice/runtime/command/status.hpp>

#include <doctest/doctest.h>

#include <random>
#include <string>

using namespace coppice::command;

namespace {

bool is_worse(const watched_counters& before, const watched_counters& now) {
  return !judge_failures({{{"a", before}}, {{"a", before}}}, {{"a", now}}, "a").empty();
}

}  // namespace

TEST_CASE("a node is blamed for clearly more failures, but not for an earlier outage") {
  CHECK(is_worse({1, {50, 0}}, {3, {150, 50}}));
  CHECK(is_worse({1}, {3, {3, 3}}));
  CHECK(is_worse({1, {}, {50, 0}}, {3, {}, {30, 30}}));
  CHECK(is_worse({1}, {3, {}, {}, 5}));
  CHECK_FALSE(is_worse({1, {50, 0}}, {3, {150, 4}}));
  CHECK_FALSE(is_worse({1, {50, 50}}, {3, {150, 150}}));
  CHECK_FALSE(is_worse({1, {}, {}, 10}, {3, {}, {}, 40}));
}

TEST_CASE("failures at the listener of another node count") {
  CHECK_FALSE(judge_failures({}, {{"a", {3}}, {"b", {3, {90, 30}}}}, "a").empty());
}

TEST_CASE("frames are judged apart from requests, and a refusal is no failure") {
  const std::string errors =
      "coppice_http_frames_total{outcome=\"error\"} 30\n"
      "coppice_http_responses_total{code=\"200\"} 9000\n";
  const auto sold_out = read_counters(errors + "coppice_failures_total{kind=\"frame\"} 0\n"),
             broken = read_counters(errors + "coppice_failures_total{kind=\"frame\"} 30\n");
  CHECK(is_worse(sold_out, broken));
  CHECK_FALSE(is_worse({1}, sold_out));
}

TEST_CASE("TCP connections count against a build only if their actors fail to start") {
  const auto with_starts = [](int started, int failed) {
    const std::string series = "\ncoppice_tcp_starts_total{listener=\"/l\",outcome=";
    const watched_counters now = read_counters(
        "coppice_failures_total{kind=\"connection\"} 0\n"
        "coppice_tcp_closed_total{listener=\"/l\",reason=\"frame_too_large\"} 9000" +
        series + "\"started\"} " + std::to_string(started) + series + "\"failed\"} " +
        std::to_string(failed));
    return increase({{"a", {}}}, {{"a", now}}).at("a");
  };
  CHECK(judge_failures({}, {{"a", with_starts(0, 30)}}, "a").starts_with("30 of 30 TCP conn"));
  CHECK_FALSE(is_worse(with_starts(50, 0), with_starts(100, 4)));
  CHECK_FALSE(is_worse(with_starts(0, 30), with_starts(0, 30)));
}

TEST_CASE("crashes in deliveries do not count") {
  const std::string crashes = "coppice_crashes_total 9\n";
  CHECK(is_worse({1}, read_counters(crashes + "coppice_failures_total{kind=\"crash\"} 9\n")));
  CHECK_FALSE(is_worse(
      {1}, read_counters(crashes + "coppice_failures_total{kind=\"delivery_crash\"} 9\n")));
}

TEST_CASE("a failed extra retry excuses a crash only if a consumer's request has met one") {
  const auto is_excused = [](int retries, int requests) {
    const watched_counters other =
        read_counters("coppice_failures_total{kind=\"extra_retry\"} " + std::to_string(retries) +
                      "\ncoppice_consumer_requests_crashed_total " + std::to_string(requests));
    const auto watched = increase({{"a", {}}, {"b", {}}}, {{"a", {.crashes = 30}}, {"b", other}});
    return judge_failures({}, watched, "a").empty();
  };
  CHECK(is_excused(30, 30));
  CHECK_FALSE(is_excused(30, 0));
  CHECK_FALSE(is_excused(0, 30));
}

TEST_CASE("failed deliveries and new crashes count even before the node is ready") {
  const auto is_blamed = [](const watched_counters& previous, const watched_counters& ready) {
    const watch_baseline before{{{"a", previous}}};
    const auto watched = increase({{"a", start_of_watch(before, "a", ready)}}, {{"a", ready}});
    return !judge_failures(before, watched, "a").empty();
  };
  CHECK(is_blamed({600}, {.deliveries = {400, 400}}));
  CHECK(is_blamed({600}, {.crashes = 9}));
  CHECK_FALSE(is_blamed({.seconds = 600, .crashes = 9}, {.crashes = 9}));
  CHECK_FALSE(is_blamed({600}, {.responses = {50, 50}}));
}

TEST_CASE("unreadable messages count among any traffic, unless they were as frequent before") {
  const watched_counters now = read_counters(
      "coppice_uptime_seconds 4\n"
      "coppice_queue_handled_total 90000\n"
      "coppice_unreadable_messages_total 5\n");
  CHECK_FALSE(judge_messages({}, now).empty());
  CHECK(judge_messages({{{"a", {.seconds = 600, .unreadable = 600}}}}, now).empty());
  CHECK(judge_messages({}, {}).empty());
  const watched_counters one{.seconds = 4, .unreadable = 1};
  CHECK_FALSE(judge_messages({}, one).empty());
  CHECK(judge_messages({{{"a", {.seconds = 600, .unreadable = 1}}}}, one).empty());
}

TEST_CASE("one failure is suspect only among few requests") {
  CHECK_FALSE(is_worse({1}, {3, {1, 1}}));
  CHECK_FALSE(judge_failures({}, {{"a", {3, {1, 1}}}}, "a", evidence_level::suspicion).empty());
  CHECK(judge_failures({}, {{"a", {3, {50, 1}}}}, "a", evidence_level::suspicion).empty());
}

TEST_CASE("a refused in-memory state counts on any node, unless it preceded the restart") {
  const watched_counters now = read_counters(R"(coppice_refused_states_total{group="/a"} 2)");
  CHECK(judge_states({}, "old", now, false).contains("could not move to old"));
  CHECK(judge_states({.lifetime = {{"old", now}}}, "old", now, false).empty());
  CHECK_FALSE(judge_states({.lifetime = {{"new", now}}}, "new", now, true).empty());
}

TEST_CASE("failing starts count unless the same group failed to start before the restart") {
  const watched_counters now = read_counters(R"(coppice_failing_starts{group="/a \"b"} 3)");
  CHECK(judge_starts({}, now) == "/a \"b has failed to start 3 times in a row");
  CHECK(judge_starts({.lifetime = {{"other", now}}}, now).empty());

  const watched_counters twice{.failing_starts = {{"/a", 2}}};
  CHECK(judge_starts({}, twice).empty());
  CHECK_FALSE(judge_starts({}, twice, evidence_level::suspicion).empty());
}

TEST_CASE("an unchanged share of failures rarely stops a restart") {
  std::mt19937 random{1};
  for (const double share : {0.01, 0.1, 0.3, 0.8})
    for (const int rate : {5, 30, 500}) {
      const auto during = [&](int seconds) {
        const int failed = std::binomial_distribution<>{rate * seconds, share}(random);
        return cluster_counters{{"a", {1.0 * seconds, {1.0 * rate * seconds, 1.0 * failed}}}};
      };
      int alarms = 0;
      for (int i = 0; i < 1'000; ++i)
        alarms += judge_failures({during(600), during(1)}, during(3), "a").empty() ? 0 : 1;
      CHECK_MESSAGE(alarms <= 5, share, " of ", rate);
    }
}

TEST_CASE("the status names different builds of one service, but not of different services") {
  std::vector<node_row> rows{{.name = "a", .service = "shop", .build = "1"},
                             {.name = "b", .service = "mail", .build = "2"}};
  CHECK(status_table(rows).find("different builds") == std::string::npos);
  rows[1].service = "shop";
  CHECK(status_table(rows).find("different builds: a 1, b 2") != std::string::npos);
}
