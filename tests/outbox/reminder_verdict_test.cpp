// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/reminder_verdict_private.hpp>

#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/reminder_cancellation_private.hpp>

#include <doctest/doctest.h>

#include <cstdint>
#include <string_view>

using namespace coppice::detail;
using verdict = reminder_verdict::action;

namespace {

constexpr std::int64_t minute_ms = 60'000, hour_ms = 60 * minute_ms, due = 1'000 * hour_ms;

/// The actor "a" has set a reminder for `due`, and its inbox delivers `message`.
struct delivered_reminder {
  delivered_reminder() {
    message.to = "a";
    message.from = "clocks/a";
    message.fields = "\x90";
    message.reminder = "ring";
    message.nonce = 7;
    ledger.reminders["ring"] = {.due = due, .nonce = 7};
  }
  void make_hourly(std::string_view zone) {
    message.period = hour_ms;
    message.from += calendar_suffix("0 * * * *", zone);
  }
  reminder_verdict at(std::int64_t now) const {
    return judge_reminder(message, {"a", ledger, now}, {});
  }

  stored_message message;
  outbox_ledger ledger;
};

}  // namespace

TEST_CASE("a reminder fires from its time on, and is postponed before") {
  const delivered_reminder x;
  CHECK(x.at(due).what == verdict::fire);
  CHECK(x.at(due + hour_ms).what == verdict::fire);
  CHECK(x.at(due - 1).what == verdict::postpone);
  CHECK(x.at(due - 1).early_by == 1);
  CHECK(x.at(0).what == verdict::postpone);
}

TEST_CASE("a reminder that is no longer set is dropped, whatever its time and zone") {
  delivered_reminder x;
  x.make_hourly("Nowhere/Town");
  SUBCASE("it has been replaced") { x.ledger.reminders["ring"].nonce = 8; }
  SUBCASE("it has been cancelled") { x.ledger.reminders.clear(); }
  CHECK(x.at(due).what == verdict::drop);
  CHECK(x.at(0).what == verdict::drop);
}

TEST_CASE("a cancellation removes only its own reminder, and is never rejected") {
  delivered_reminder x;
  x.message = cancellation_of(x.message);
  CHECK(x.at(0).what == verdict::cancel);
  SUBCASE("it has been replaced") { x.ledger.reminders["ring"].nonce = 8; }
  SUBCASE("it belongs to another key") { x.message.to = "b"; }
  CHECK(x.at(due).what == verdict::drop);
}

TEST_CASE("the reminder of another key is rejected, and not taken for a cancelled one") {
  delivered_reminder x;
  x.message.to = "b";
  CHECK(x.at(due).what == verdict::reject);
  x.ledger.reminders.clear();
  CHECK(x.at(due).what == verdict::reject);
}

TEST_CASE("a calendar reminder waits for its time zone, whether or not it is due") {
  delivered_reminder x;
  x.make_hourly("Nowhere/Town");
  CHECK(x.at(due).what == verdict::await_zone);
  CHECK(x.at(0).what == verdict::await_zone);
  CHECK(x.at(due).zone == "Nowhere/Town");
}

TEST_CASE("a periodic reminder that is over two periods ahead is rescheduled in its phase") {
  delivered_reminder x;
  x.message.period = minute_ms;
  CHECK(x.at(due - 2 * minute_ms).what == verdict::postpone);
  CHECK(x.at(due - 2 * minute_ms - 1).what == verdict::reschedule);

  const std::int64_t phase = due - hour_ms, now = phase - 15'000;
  const reminder_verdict found = x.at(now);
  REQUIRE(found.what == verdict::reschedule);
  CHECK(reschedule_reminder(x.message, found.early_by, now) == phase + minute_ms);
}

TEST_CASE("a calendar reminder that is too far ahead is rescheduled for its next time") {
  delivered_reminder x;
  x.make_hourly("UTC");
  CHECK(x.at(due).what == verdict::fire);

  const std::int64_t next = due - 10 * hour_ms, now = next - minute_ms;
  const reminder_verdict found = x.at(now);
  REQUIRE(found.what == verdict::reschedule);
  CHECK(reschedule_reminder(x.message, found.early_by, now) == next);
}
