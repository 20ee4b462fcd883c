// SPDX-License-Identifier: BSD-3-Clause
// The ring, the export queue and OTLP.
#include "spans.hpp"

#include <coppice/runtime/trace/export_queue_private.hpp>
#include <coppice/runtime/trace/otlp_private.hpp>
#include <coppice/runtime/trace/span_ring_private.hpp>

#include <boost/json.hpp>

using namespace coppice::detail;
using namespace std::chrono_literals;

namespace {

span_record span_in(std::uint64_t trace, std::chrono::milliseconds duration) {
  return {.trace = {0, trace}, .id = 1, .duration = duration};
}

void fill(export_queue& queue, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) queue.add(span_in(i + 1, 1ms), 0);
}

}  // namespace

TEST_CASE("a slow trace survives a flood of fast ones for five minutes") {
  span_ring ring;
  for (std::uint64_t i = 0; i < span_ring::max_slow_traces; ++i) ring.add(span_in(100 + i, 5ms), 0);
  ring.add(span_in(1, 1ms), 0);
  ring.add(span_in(1, 900ms), 0);
  ring.add(span_in(2, 1ms), 0);
  CHECK(ring.spans_of({0, 2}).size() == 1);
  for (std::uint64_t i = 0; i < span_ring::max_recent_spans; ++i)
    ring.add(span_in(1'000 + i, 1ms), 1);
  ring.add(span_in(1, 2ms), 2);
  CHECK(ring.slowest(2).size() == span_ring::max_slow_traces);
  CHECK(ring.slowest(2).front().duration == 900ms);
  CHECK(ring.spans_of({0, 1}).size() == 3);
  CHECK(ring.spans_of({0, 2}).empty());
  CHECK(ring.slowest(span_ring::slow_trace_ms).empty());
  ring.add(span_in(3, 1ms), span_ring::slow_trace_ms);
  CHECK(ring.slowest(span_ring::slow_trace_ms).size() == 1);
}

TEST_CASE("a slow trace is listed as its first span, even if an inner one took longer") {
  span_ring ring;
  span_record root = span_in(1, 10ms), inner = span_in(1, 50ms);
  root.outcome = "timeout";
  inner.start += 1ms;
  ring.add(root, 0);
  ring.add(inner, 0);
  CHECK(ring.slowest(0).at(0).outcome == "timeout");
  CHECK(ring.slowest(0).at(0).duration == 50ms);
}

TEST_CASE("a trace with very many spans keeps its longest") {
  span_ring ring;
  for (int i = 0; i < 1'000; ++i) ring.add(span_in(1, 1ms), 0);
  ring.add(span_in(1, 2s), 0);
  CHECK(ring.spans_of({0, 1}).size() == span_ring::max_spans_per_trace);
  CHECK(ring.spans_of({0, 1}).back().duration == 2s);
}

TEST_CASE("spans are exported after a second, or when a batch is full") {
  export_queue queue;
  CHECK_FALSE(queue.next_due());
  fill(queue, export_queue::batch_spans - 1);
  CHECK(queue.next_due() == 1'000);
  CHECK(queue.add(span_in(1, 1ms), 5));
  CHECK(queue.next_due() == 0);
  queue.on_reply(queue.take_batch(), 200, 12, 5);
  CHECK(queue.counts().exported == 500);
  CHECK(queue.counts().dropped == 12);
  CHECK_FALSE(queue.next_due());
}

TEST_CASE("an absent collector is retried with backoff, and the excess is counted") {
  export_queue queue;
  fill(queue, export_queue::max_spans + 7);
  CHECK(queue.counts().dropped == 7);
  for (const tick backoff : {1'000, 2'000, 4'000, 8'000, 16'000, 30'000, 30'000}) {
    std::vector<span_record> batch = queue.take_batch();
    CHECK(batch.front().trace.low == 1);
    queue.add(span_in(1, 1ms), 0);
    queue.on_reply(std::move(batch), backoff == 2'000 ? 503 : 0, 0, 100);
    CHECK(queue.next_due() == 100 + backoff);
  }
  CHECK(queue.counts().dropped == 14);
  queue.on_reply(queue.take_batch(), 400, 0, 200);  // not retried
  queue.on_reply(queue.take_batch(), 200, 0, 200);
  CHECK(queue.next_due() == 0);
  queue.drop_all();
  CHECK(queue.counts().exported == export_queue::batch_spans);
  CHECK(queue.counts().exported + queue.counts().dropped == export_queue::max_spans + 14);
}

// A collector accepts a misspelt field and drops it, so each one is compared.
TEST_CASE("spans are encoded as OTLP specifies") {
  const std::chrono::system_clock::time_point start{1'700'000'000s + 1ns};
  const span_record all[] = {
      {.trace = {1, 2},
       .id = 3,
       .kind = span_kind::server,
       .name = "GET",
       .actor = "/shop/door",
       .start = start,
       .duration = 1s,
       .attributes = {{"url.path", "/a\"b"}, {"http.response.status_code", std::int64_t{200}}}},
      {.trace = {1, 2},
       .id = 4,
       .parent = 3,
       .name = "shop.pay",
       .actor = "/shop/\xff",
       .actor_class = "till",
       .start = start,
       .duration = 750ms,
       .wait = 250ms,
       .commit = 125ms,
       .outcome = "failed",
       .cause = "no money"}};
  auto got = boost::json::parse(to_otlp(all, {"shop", "production", "alpha"}));
  auto& scope = got.at("resourceSpans").at(0).at("scopeSpans").at(0).at("scope").as_object();
  CHECK_FALSE(scope.at("version").as_string().empty());
  scope.erase("version");
  CHECK(got == boost::json::parse(R"({"resourceSpans": [{
    "resource": {"attributes": [
      {"key": "service.name", "value": {"stringValue": "shop"}},
      {"key": "service.namespace", "value": {"stringValue": "production"}},
      {"key": "service.instance.id", "value": {"stringValue": "alpha"}}]},
    "scopeSpans": [{"scope": {"name": "coppice"}, "spans": [
      {"traceId": "00000000000000010000000000000002", "spanId": "0000000000000003",
       "name": "GET", "kind": 2,
       "startTimeUnixNano": "1700000000000000001", "endTimeUnixNano": "1700000001000000001",
       "attributes": [
         {"key": "coppice.actor.path", "value": {"stringValue": "/shop/door"}},
         {"key": "coppice.wait_seconds", "value": {"doubleValue": 0.0}},
         {"key": "coppice.outcome", "value": {"stringValue": "ok"}},
         {"key": "url.path", "value": {"stringValue": "/a\"b"}},
         {"key": "http.response.status_code", "value": {"intValue": "200"}}]},
      {"traceId": "00000000000000010000000000000002", "spanId": "0000000000000004",
       "parentSpanId": "0000000000000003", "name": "shop.pay", "kind": 1,
       "startTimeUnixNano": "1700000000000000001", "endTimeUnixNano": "1700000000750000001",
       "status": {"code": 2, "message": "no money"},
       "attributes": [
         {"key": "coppice.actor.path", "value": {"stringValue": "/shop/\ufffd"}},
         {"key": "coppice.actor.class", "value": {"stringValue": "till"}},
         {"key": "coppice.wait_seconds", "value": {"doubleValue": 0.25}},
         {"key": "coppice.commit_seconds", "value": {"doubleValue": 0.125}},
         {"key": "coppice.outcome", "value": {"stringValue": "failed"}},
         {"key": "error.type", "value": {"stringValue": "failed"}}]}]}]}]})"));
}

TEST_CASE("a partial success names the rejected spans") {
  CHECK(rejected_spans(R"({"partialSuccess": {"rejectedSpans": "3"}})") == 3);
  CHECK(rejected_spans(R"({"partialSuccess": {"rejectedSpans": 4}})") == 4);
  for (const char* other : {"", "{}", "[1]", R"({"partialSuccess": {}})", "<html>",
                            R"({"partialSuccess": {"rejectedSpans": -1}})"})
    CHECK(rejected_spans(other) == 0);
}

TEST_CASE("a retry has jitter, and waits for the collector's Retry-After") {
  coppice::detail::export_queue queue;
  queue.add({}, 0);
  queue.on_reply(queue.take_batch(), 0, 0, 5'000, 0, 300);
  CHECK(queue.next_due() == 5'700);
  queue.on_reply(queue.take_batch(), 429, 0, 6'000, 30, 300);
  CHECK(queue.next_due() == 36'000);
  queue.on_reply(queue.take_batch(), 503, 0, 40'000, INT64_MAX);
  CHECK(queue.next_due() == 640'000);
}
