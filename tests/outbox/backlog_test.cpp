// SPDX-License-Identifier: BSD-3-Clause
// The pure classes that bound an outbox's backlog.
#include <coppice/runtime/durable/outbox_keys_private.hpp>
#include <coppice/runtime/queue/outbox/backlog_estimate_private.hpp>
#include <coppice/runtime/queue/outbox/outbox_census_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

using namespace coppice;

namespace {

struct counted_rows {
  /// Sets or deletes rows of two messages each.
  void write(const std::string& receiver, std::uint64_t from, std::uint64_t to,
             const std::string& value) {
    store::change c{"none", 0, {}};
    for (; from < to; ++from)
      c.pieces.push_back(
          {detail::outbox_key(detail::outbox_prefix(receiver, 3), from, 2, "g/k"), value});
    rows.write(c);
  }
  std::uint64_t count(const std::string& receiver) {
    census.begin_pass();
    for (reads = 0; const auto question = census.question(); ++reads)
      census.take(rows.read(*question));
    const auto found = census.found().find(detail::outbox_prefix(receiver, 3));
    return found == census.found().end() ? 0 : found->second.messages;
  }

  store::table rows;
  detail::outbox_census census;
  int reads = 0;
};

}  // namespace

TEST_CASE("a census reads a large backlog once, and then only its ends") {
  counted_rows c;
  c.write("a%b", 0, 10'000, "x");
  c.write("z", 0, 5, "x");
  CHECK(c.count("a%b") == 20'000);
  CHECK(c.census.found().begin()->second.receiver == "a%b");
  CHECK(c.count("z") == 10);
  CHECK(c.reads == 2);

  c.write("a%b", 10'000, 10'100, "x");
  c.write("a%b", 0, 5'000, {});
  CHECK(c.count("a%b") >= 2 * 5'100);
  CHECK(c.count("a%b") < 2 * (5'100 + 256));
  CHECK(c.reads == 2);
  c.write("a%b", 5'000, 10'100, {});
  CHECK(c.count("a%b") == 0);
}

TEST_CASE("each written message stops being unreported exactly once") {
  detail::backlog_estimate e;
  const detail::partition_backlog five{5}, full{1, true};
  e.on_rows(1, 5);
  REQUIRE(e.begin_notification(1));
  e.on_rows(1, 2);
  CHECK(!e.begin_notification(1));
  CHECK(e.on_reply(1, &five) == 5);
  CHECK(e.reported(100) == 5);

  REQUIRE(e.begin_notification(1));
  CHECK(e.on_reply(1, nullptr) == 0);
  e.on_rows(2, 3);
  REQUIRE(e.begin_notification(2));
  e.begin_scan();
  CHECK(e.on_reply(2, &full) == 0);
  CHECK(e.end_scan(4) == 5);
  CHECK(e.reported(100) == 104);
}
