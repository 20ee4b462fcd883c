// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/codec.hpp>
#include <coppice/actors/detail/metric_registry.hpp>
#include <coppice/runtime/cluster/permissions.hpp>
#include <coppice/runtime/dashboard/cluster_json_private.hpp>
#include <coppice/runtime/dashboard/node_json_private.hpp>
#include <coppice/runtime/dashboard/peers_private.hpp>
#include <coppice/runtime/dashboard/reply_cache_private.hpp>
#include <coppice/runtime/dashboard/timeline_private.hpp>
#include <coppice/runtime/dashboard/worker_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>

#include <doctest/doctest.h>

#include <future>
#include <string>
#include <vector>

#include <boost/json.hpp>

using namespace coppice;
using namespace coppice::dashboard;
using namespace std::chrono_literals;
namespace json = boost::json;

namespace {

template <class T>
std::string bytes_of(const T& value) {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  detail::encode(to, value);
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

node_result reply_of(const node_entry& node, std::string body, std::uint32_t status = 200) {
  return {&node, {status, std::move(body)}};
}

}  // namespace

TEST_CASE("crashes do not push other kinds of events out of the timeline") {
  timeline events;
  events.add({event_kind::mode, "/shop/basic", "the mode is on", {}, 1});
  for (int i = 0; i < 1'000; ++i)
    events.add({event_kind::crash, "/shop/" + std::to_string(i), std::string(5'000, 'x'), {}, 2});
  const auto all = events.newest_first();
  REQUIRE(all.size() == timeline::max_events_per_kind + 1);
  CHECK(all.front().subject == "/shop/999");
  CHECK(all.front().text.size() < 1'100);
  CHECK(all.back().text == "the mode is on");
}

TEST_CASE("the timeline counts repetitions, and keeps a subject's changes in order") {
  timeline events;
  events.add({event_kind::crash, "/a", "boom", "4bf9", 0});
  events.add({event_kind::crash, "/b", "boom", {}, 1});
  events.add({event_kind::crash, "/a", "boom", {}, 2});
  REQUIRE(events.newest_first().size() == 2);
  CHECK(events.newest_first()[0].count == 2);
  CHECK(events.newest_first()[0].trace == "4bf9");
  events.add({event_kind::crash, "/a", "boom", {}, 2 + timeline::repeat_within_ms});
  CHECK(events.newest_first().size() == 3);
  for (const char* text : {"on", "off", "on"}) events.add({event_kind::mode, "/m", text, {}, 3});
  CHECK(events.newest_first().size() == 6);
}

TEST_CASE("a failure repeats in later incarnations, unless its own text differs") {
  timeline events;
  const auto crash = [&](const std::string& what, std::uint32_t incarnation) {
    const auto root = coppice::make_cause(what, "/db/#1", incarnation + 1);
    const auto chain = coppice::make_cause("a link failed", "/a", incarnation, root);
    events.add({event_kind::crash, "/a", coppice::to_string(chain)});
  };
  for (std::uint32_t i = 1; i <= 100; ++i) crash("no stock (order #1)", i);
  REQUIRE(events.newest_first().size() == 1);
  CHECK(events.newest_first()[0].count == 100);
  CHECK(events.newest_first()[0].text.ends_with("#101)"));
  crash("no stock (order #2)", 101);
  CHECK(events.newest_first().size() == 2);
}

TEST_CASE("a read is sent once while it is in flight or fresh") {
  reply_cache cache;
  const reply_cache::key summary{"beta", "summary"};
  const reply_cache::time_point start = reply_cache::time_point{} + 1h;
  const auto ticket = cache.begin(summary, start);
  REQUIRE(ticket);
  CHECK_FALSE(cache.begin(summary, start + 3s));
  CHECK(cache.waiting_since({"beta", "timeline"}) == start);
  CHECK_FALSE(cache.waiting_since({"beta", "children"}));
  CHECK_FALSE(cache.waiting_since({"gamma", "summary"}));

  cache.finish(summary, *ticket, {200, "first"}, start + 3s);
  CHECK_FALSE(cache.begin(summary, start + 3'999ms));
  const auto second = cache.begin(summary, start + 4s);
  REQUIRE(second);
  CHECK(cache.find(summary)->reply->body == "first");

  SUBCASE("a reply from before an action is ignored") {
    cache.clear();
    CHECK(cache.begin(summary, start + 4s));
    cache.finish(summary, *second, {200, "outdated"}, start + 4s);
    CHECK_FALSE(cache.find(summary)->reply);
  }
  SUBCASE("a request that is never answered is sent again") {
    CHECK(cache.begin(summary, start + 4s + reply_cache::kept_for));
    CHECK_FALSE(cache.find(summary)->reply);
  }
  SUBCASE("a full cache evicts other reads than the summaries") {
    for (std::size_t i = 0; i < reply_cache::max_entries; ++i)
      REQUIRE(cache.begin({std::to_string(i), "children"}, start + 5s));
    CHECK(cache.begin({"gamma", "summary"}, start + 5s));
    CHECK(cache.find(summary));
    CHECK_FALSE(cache.find({"0", "children"}));
  }
}

TEST_CASE("a worker refuses jobs beyond its limit and after its stop" *
          doctest::test_suite("real_time")) {
  std::promise<void> begun, released;
  worker one;
  REQUIRE(one.submit([&] {
    begun.set_value();
    released.get_future().wait();
  }));
  begun.get_future().wait();
  for (std::size_t i = 0; i < worker::max_waiting_jobs; ++i) CHECK(one.submit([] {}));
  CHECK_FALSE(one.submit([] {}));
  released.set_value();
  one.stop();
  CHECK_FALSE(one.submit([] {}));
}

TEST_CASE("a summary adds up series, and counts 5xx responses as errors") {
  http::sample one_slow{{}, 0.5};
  for (std::size_t i = 0; i <= detail::metric_bounds.size(); ++i)
    one_slow.buckets.push_back({0, i >= 2 ? 1u : 0u});
  const json::value summary = json::parse(summary_json(
      {.members = R"({"node":"alpha","members":[]})",
       .groups = R"({"draining":false,"groups":[]})",
       .metrics = {{"coppice_http_seconds", "", http::metric_type::histogram, {one_slow, one_slow}},
                   {"coppice_http_responses_total",
                    "",
                    http::metric_type::counter,
                    {{{{"code", "200"}}, 7}, {{{"code", "503"}}, 2}}},
                   {"coppice_failures_total",
                    "",
                    http::metric_type::counter,
                    {{{{"kind", "response"}}, 2}, {{{"kind", "error_reply"}}, 5}}}}}));
  CHECK(summary.at_pointer("/counters/http_responses") == 9);
  CHECK(summary.at_pointer("/counters/http_errors") == 2);
  CHECK(summary.at_pointer("/histograms/http/sum") == 1.0);
  CHECK(summary.at_pointer("/histograms/http/buckets/2") == 2);
  CHECK(summary.at_pointer("/histograms/http/buckets/3") == 0);
}

TEST_CASE("a summary lists the lag of each queue that has one") {
  summary_parts parts{.members = R"({"node":"alpha","members":[]})",
                      .groups = R"({"draining":false,"groups":[]})"};
  CHECK_FALSE(json::parse(summary_json(parts)).as_object().contains("lags"));
  parts.metrics = {{"coppice_queue_lag", "", http::metric_type::gauge, {{{{"queue", "a"}}, 70}}}};
  CHECK(json::serialize(json::parse(summary_json(parts)).at("lags")) ==
        R"([{"queue":"a","records":70}])");
}

TEST_CASE("the turns of the runtime's own actors are not charted") {
  http::sample own{{{"class", "shop::till"}}, 0.5};
  own.buckets.resize(detail::metric_bounds.size() + 1, {0, 1});
  http::sample internal = own;
  internal.labels = {{"class", "coppice::store::batcher"}};
  const json::value summary = json::parse(summary_json(
      {.members = R"({"node":"alpha","members":[]})",
       .groups = R"({"draining":false,"groups":[]})",
       .metrics = {{"coppice_turn_seconds", "", http::metric_type::histogram, {own, internal}}}}));
  CHECK(summary.at_pointer("/histograms/turn/buckets/0") == 1);
}

TEST_CASE("a slow trace has the outcome of its first span and the duration of its longest") {
  const node_entry alpha{"alpha"}, beta{"beta"};
  const json::value slowest = json::parse(slowest_traces_json(
      {reply_of(alpha,
                R"({"spans":[{"trace":"a","at_us":1,"duration_us":5,"outcome":"timeout"}]})"),
       reply_of(beta, R"({"spans":[{"trace":"a","at_us":2,"duration_us":9,"outcome":"ok"}]})")}));
  CHECK(slowest.at_pointer("/traces/0/outcome") == "timeout");
  CHECK(slowest.at_pointer("/traces/0/duration_us") == 9.0);
}

TEST_CASE("merged answers skip the replies that cannot be read") {
  const node_entry alpha{"alpha"}, beta{"beta"}, gamma{"gamma"};
  const std::vector<node_result> spans{
      reply_of(alpha, R"({"spans":[{"trace":"a","at_us":1798258610000007,"duration_us":5},3]})"),
      reply_of(beta, R"({"spans":[{"trace":"a","at_us":1798258610000000,"duration_us":9}]})"),
      reply_of(gamma, R"({"spans":)")};
  const json::value trace = json::parse(merged_trace_json("a", spans).value());
  CHECK(trace.at_pointer("/spans/0/node") == "beta");
  CHECK(trace.at_pointer("/spans/1/start_us") == 7.0);
  CHECK(trace.at("duration_us") == 12.0);
  CHECK(trace.at("missing") == json::array{"gamma"});
  const json::value slowest = json::parse(slowest_traces_json(spans));
  CHECK(slowest.at("traces").as_array().size() == 1);
  CHECK(slowest.at_pointer("/traces/0/node") == "beta");
  CHECK(json::parse(cluster_json({}, spans)).at_pointer("/nodes/2/error") ==
        "its reply cannot be read");
}

TEST_CASE("the dashboard's events have the bytes of their first release") {
  const node_request request{"kill", {{"q", "x"}}, "{}", "u"};
  const std::string expected = "\x91\x94\xa4kill\x81\xa1q\xa1x\xa2{}\xa1u";
  CHECK(bytes_of(peer_read{request}) == expected);
  CHECK(bytes_of(peer_admin{request}) == expected);
  CHECK(bytes_of(node_reply{200, "{}"}) == "\x92\xcc\xc8\xa2{}");
  CHECK(bytes_of(peer_summary{}) == "\x90");
  CHECK(std::string{peer_summary::name} == "coppice.dashboard.summary");
  CHECK(std::string{peer_read::name} == "coppice.dashboard.read");
  CHECK(std::string{peer_admin::name} == "coppice.dashboard.admin");
}

TEST_CASE("with allow rules, a peer reads more than a summary only if a rule names the dashboard") {
  const permissions rules{
      {{{"till"}, {"/**"}, {"*"}}, {{"viewer"}, {"/coppice.dashboard"}, {"*"}}}};
  CHECK(rules.allow({}, "/coppice.dashboard", peer_summary::name));
  CHECK_FALSE(rules.allow({"till"}, "/coppice.dashboard", peer_read::name));
  CHECK(rules.allow({"viewer"}, "/coppice.dashboard", peer_read::name));
  CHECK_FALSE(rules.allow({"viewer"}, "/coppice.dashboard", peer_admin::name));
  CHECK(permissions{{}}.allow({}, "/coppice.dashboard", peer_read::name));
}

TEST_CASE("no rule lets a peer without the admin role act through the dashboard") {
  const permissions rules{{{{"till"}, {"/**"}, {"*"}}}};
  CHECK_FALSE(rules.allow({"till"}, "/coppice.dashboard", peer_admin::name));
  CHECK(rules.allow({"admin"}, "/coppice.dashboard", peer_admin::name));
}

TEST_CASE("the dashboard's link names a host that a browser can reach") {
  CHECK(dashboard_url({.address = "a:7000"}).empty());
  CHECK(dashboard_url({.address = "a:7000", .http = "[::1]:80"}) == "http://[::1]:80/");
  CHECK(dashboard_url({.address = "a:7000", .http = "0.0.0.0:80", .http_tls = true}) ==
        "https://a:80/");
  CHECK(dashboard_url({.address = "unix:/a", .http = "[::]:80"}) == "http://localhost:80/");
}
