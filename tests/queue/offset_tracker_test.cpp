// SPDX-License-Identifier: BSD-3-Clause
// The pure classes behind a partitioned broker.
#include <coppice/runtime/durable/detail/delivery_log.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/queue/broker/stream_ledger_private.hpp>
#include <coppice/runtime/queue/broker/stream_owner_private.hpp>

#include <doctest/doctest.h>

namespace {

using namespace coppice::detail;
using step = stream_sync::step;
using offsets = std::vector<std::int64_t>;

constexpr std::uint32_t keyless = 0, red = 3, green = 5;

void add(offset_tracker& to, std::int64_t offset, std::uint32_t key, std::int64_t ms = 1) {
  to.add({0, offset, "value", {}, {.enqueued_ms = ms}}, key);
}
offset_tracker tracker_of(const std::vector<std::uint32_t>& keys, stream_state known = {}) {
  offset_tracker t{0};
  for (std::size_t i = 0; i < keys.size(); ++i) add(t, static_cast<std::int64_t>(i), keys[i]);
  t.learn(std::move(known));
  return t;
}
/// A record's handle is its position among the accepted ones, from 1.
offsets take_all(offset_tracker& t) {
  offsets all;
  while (const auto next = t.take()) all.push_back(t.at(*next).what.offset);
  return all;
}
offsets moving(const offset_tracker& t) {
  offsets all;
  for (const auto which : t.moving()) all.push_back(t.at(which).what.offset);
  return all;
}
std::optional<step> begin_sync(stream_owner& s, tick now) {
  const auto request = s.begin_sync(now);
  return request ? std::optional{request->what} : std::nullopt;
}

}  // namespace

TEST_CASE("no record is delivered before the store has named the blocked keys") {
  offset_tracker t{0};
  add(t, 0, red);
  add(t, 1, green);
  CHECK(take_all(t).empty());
  stream_state known;
  known.blocked.add_bucket(key_filter::bucket_of(red));
  t.learn(known);
  CHECK(take_all(t) == offsets{1});
  CHECK(moving(t) == offsets{0});
}

TEST_CASE("the position stays at the oldest record that is neither handled nor in the store") {
  offset_tracker t = tracker_of({red, green, red, keyless, keyless});
  CHECK(take_all(t) == offsets{0, 1, 3, 4});
  t.handled(2);
  t.handled(4);
  CHECK(t.position() == 0);
  t.failed(1);
  add(t, 9, red);  // offsets have gaps after a compaction
  CHECK(moving(t) == offsets{0, 2, 9});
  CHECK(take_all(t).empty());
  t.learn({.accepted = 1});
  CHECK(t.position() == 2);
  t.learn({.accepted = 2});
  CHECK(t.position() == 4);
  t.handled(5);
  CHECK(t.position() == 10);
  CHECK(t.bytes() == 0);
}

TEST_CASE("a slow record holds back only what lies a whole window after it") {
  offset_tracker t = tracker_of(std::vector(stream_window + 5, keyless));
  CHECK(take_all(t).size() == stream_window);
  t.handled(2);
  CHECK(take_all(t).empty());
  t.handled(1);
  CHECK(take_all(t).size() == 2);
}

TEST_CASE("a finished offset is skipped, unless it holds a newer record") {
  offset_tracker t{0};
  t.learn({.finished = 5, .newest_ms = 100});
  add(t, 0, red, 100);
  CHECK(t.take_skipped() == 1);
  CHECK(t.position() == 1);
  add(t, 1, red, 101);
  add(t, 5, red, 102);
  CHECK(t.reused_offset() == 1);
  CHECK(t.position() == 1);
  CHECK(take_all(t).empty());
}

TEST_CASE("a revoked stream waits for its deliveries and for the store, each until a deadline") {
  stream_owner s{0, 0};
  add(s.records, 0, red);
  CHECK(begin_sync(s, 0) == step::claim);
  s.synced({}, 0, 0);
  REQUIRE(take_all(s.records) == offsets{0});
  s.revoke(stream_owner::delivery_wait);
  CHECK_FALSE(begin_sync(s, stream_owner::delivery_wait - 1));
  SUBCASE("the delivery ends") {
    s.records.handled(1);
    CHECK(begin_sync(s, 50) == step::release);
    CHECK_FALSE(s.is_released(50));
    s.synced({}, 0, 60);
    CHECK(s.is_released(60));
    CHECK(s.next_commit() == 1);
  }
  SUBCASE("neither answers") {
    CHECK(begin_sync(s, stream_owner::delivery_wait) == step::release);
    CHECK(s.is_released(stream_owner::delivery_wait + stream_owner::release_wait));
    CHECK_FALSE(s.next_commit());
  }
}

TEST_CASE("records go through the store after two crashes among them, and not after a release") {
  stream_ledger ledger;
  const auto claim = [&ledger](std::uint64_t owner) {
    ledger.update({.what = step::claim, .owner = owner, .finished = 7});
    return ledger.state(0).via_store_until;
  };
  CHECK(claim(1) == 0);
  CHECK(claim(2) == 0);
  CHECK(claim(2) == 0);
  SUBCASE("a second crash") { CHECK(claim(3) == 7 + stream_window); }
  SUBCASE("a release") {
    ledger.update({.what = step::release, .owner = 2});
    CHECK(claim(3) == 0);
  }
  SUBCASE("the owner had caught up") {
    ledger.update({.what = step::caught_up, .owner = 2});
    CHECK(claim(3) == 0);
  }
}

TEST_CASE("a singleton's log stays small among many dead letters, and recognises each of them") {
  constexpr std::int64_t count = 60'000, one_in = 10, per_sync = 200;
  stream_ledger ledger;
  delivery_log log;
  stream_state known = ledger.state(0);
  std::uint64_t departures = 0;
  std::size_t largest = 0;
  for (std::int64_t offset = 0; offset < count; ++offset) {
    if (offset % per_sync == 0) {
      ledger.update({.finished = offset});
      known = ledger.state(departures);
    }
    const bool dies = offset % one_in == 0;
    if (dies) ledger.open(offset, keyless);
    const delivery_progress told =
        dies ? ledger.progress(departures++)
             : delivery_progress{.floor = 1, .epoch = known.epoch, .settled = known.settled};
    REQUIRE(log.judge(delivery_number(offset), told) == delivery_verdict::fresh);
    if (!dies || offset == 500) log.record(delivery_number(offset), told);  // one was only late
    largest = std::max(largest, log.applied.ranges.size());
  }
  CHECK(largest < 100);
  CHECK(log.judge(delivery_number(500), ledger.progress(departures)) ==
        delivery_verdict::duplicate);
  CHECK(log.judge(delivery_number(510), ledger.progress(departures)) == delivery_verdict::fresh);
  // A paused node delivers a record that has long been forgotten.
  CHECK(log.judge(delivery_number(511), {.floor = 1, .epoch = 400}) == delivery_verdict::postponed);
}

TEST_CASE("a keyed consumer applies a dead letter once, although later offsets came before it") {
  delivery_log log;
  const delivery_progress letter{.floor = 4, .origin = 4, .epoch = 20};
  log.record(9, {});
  REQUIRE(log.judge_in_order(4, 9, letter) == delivery_verdict::fresh);
  log.record(4, letter);
  CHECK(log.judge_in_order(4, 9, letter) == delivery_verdict::duplicate);
  REQUIRE(log.judge_in_order(12, 9, {.floor = 12}) == delivery_verdict::fresh);
  log.record(12, {});
  CHECK_FALSE(log.is_only(12));
  CHECK(log.judge_in_order(4, 12, letter) == delivery_verdict::postponed);
}

TEST_CASE("a stream request and its reply keep their bytes") {
  const stream_sync request{1, "s", step::release, 2, 3, 4, {{5, red, "{s}", "n", "f", "t", "e"}}};
  CHECK(row_value(request) ==
        "\x97\x01\xa1s\x03\x02\x03\x04\x91\x97\x05\x03\xa3{s}\xa1n\xa1\x66\xa1t\xa1\x65");
  const stream_state reply{1, 2, 3, 4, {"b"}, -1, 5, {{6, 7}}, 8};
  CHECK(row_value(reply) == "\x99\x01\x02\x03\x04\x91\xa1\x62\xff\x05\x91\x92\x06\x07\x08");
  stream_state earlier;
  REQUIRE(read_value("\x98\x01\x02\x03\x04\x91\xa1\x62\xff\x05\x91\x92\x06\x07", earlier));
  CHECK(earlier.finished == 2);
  CHECK(earlier.start == -1);
}
