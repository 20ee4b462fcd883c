// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <doctest/doctest.h>

using namespace std::chrono_literals;
using namespace coppice::detail;
using coppice::errc;
using kind = retry_decision::kind;

namespace {

coppice::queue_options three_attempts() {
  coppice::queue_options spec;
  spec.retry = {10s, 1h, 3};
  spec.time_to_live = 1h;
  return spec;
}

queue_cause cause_at(std::int64_t now, errc code, bool executed, std::string why = "why") {
  return {now, 1, static_cast<std::uint8_t>(code), executed, std::move(why)};
}

}  // namespace

TEST_CASE("only a failure of the message itself uses an attempt") {
  const auto decide = [](std::uint32_t tries, const failed_delivery& failure) {
    return decide_retry(three_attempts(), {.tries = tries}, failure).what;
  };
  CHECK(decide(1, {.code = errc::failed, .executed = true}) == kind::retry);
  CHECK(decide(2, {.code = errc::failed, .executed = true}) == kind::dead_letter);
  CHECK(decide(0, {.code = errc::crashed, .executed = true, .killed_nodes = true}) ==
        kind::dead_letter);
  CHECK(decide(2, {.code = errc::later, .started = true}) == kind::postpone);
  CHECK(decide(2, {.code = errc::expired}) == kind::postpone);
  CHECK(decide(2, {.code = errc::unreachable}) == kind::consumer_unavailable);
  CHECK(decide(2, {.code = errc::overloaded, .executed = true}) == kind::dead_letter);
}

TEST_CASE("waiting for a busy consumer does not lengthen the backoff") {
  retry_record record;
  CHECK(schedule_retry(three_attempts(), record, {kind::postpone},
                       cause_at(5, errc::expired, false), 0, 0) == 1'000);
  CHECK(record.due == 1'005);
  CHECK(record.failures == 0);
  CHECK(schedule_retry(three_attempts(), record, {kind::retry}, cause_at(5, errc::failed, true), 0,
                       0) >= 5'000);
  CHECK(record.tries == 1);
}

TEST_CASE("refusals by a full consumer lengthen only the delay after another refusal") {
  retry_record record;
  const auto delay_after = [&record](kind what, errc code, bool executed) {
    return schedule_retry(three_attempts(), record, {what}, cause_at(5, code, executed), 0, 0);
  };
  for (int i = 0; i < 8; ++i)
    CHECK(delay_after(kind::consumer_unavailable, errc::limit, false) == 5'000 << i);
  CHECK(delay_after(kind::retry, errc::failed, true) == 5'000);
  CHECK(delay_after(kind::postpone, errc::later, false) == 10'000);
  CHECK(delay_after(kind::consumer_unavailable, errc::unreachable, false) == 20'000);
}

TEST_CASE("no retry is scheduled long after the time to live") {
  retry_record record;
  schedule_retry(three_attempts(), record, {kind::retry}, cause_at(3'599'000, errc::failed, true),
                 0, 0);
  CHECK(record.due == 3'601'000);
}

TEST_CASE("equal causes are counted, and the first and the latest ones are kept") {
  retry_record record;
  for (int n = 0; n < 60; ++n)
    add_cause(record, cause_at(n, errc::failed, true, std::to_string(n / 2)));
  REQUIRE(record.causes.size() == 20);
  CHECK(record.causes.front().why == "0");
  CHECK(record.causes.back().why == "29");
  CHECK(record.causes.back().times == 2);
}

TEST_CASE("the wait for a busy consumer grows after the clock was set back") {
  const coppice::detail::retry_record past{
      .causes = {{0, 3, static_cast<std::uint8_t>(coppice::errc::expired), false, {}}}};
  CHECK(start_wait(coppice::queue_options{}, past, -86'400'000) == 1'800'000);
}
