// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/outbox_adoption.hpp>

#include <coppice/runtime/durable/outbox_keys_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>

using namespace coppice;
using namespace coppice::detail;

namespace {

constexpr tick scan_time = 500;
constexpr std::int64_t scan_wall_time = 1'000'000;

outbox_adoption message_adoption() { return outbox_adoption{{outbox_prefix("mail", 3), 4, 20}}; }
outbox_adoption reminder_adoption() {
  return outbox_adoption{{reminder_prefix("mail"), 4, 20, true}};
}

store::record page_of(std::size_t rows, std::size_t bytes_each = 1) {
  store::record page;
  for (std::size_t i = 0; i < rows; ++i)
    page.rows.push_back(
        {outbox_key(outbox_prefix("mail", 3), i, 1, "sender"), std::string(bytes_each, 'x')});
  return page;
}

/// Ends a scan with `page`, and returns the number of adopted rows.
std::size_t finish_scan(outbox_adoption& adoption, const store::record& page,
                        std::size_t room = std::numeric_limits<std::size_t>::max()) {
  std::size_t adopted = 0;
  adoption.take(page, scan_time, scan_wall_time, [&](const store::piece& row) {
    CHECK(row.key == page.rows[adopted].key);
    if (adopted == room) return false;
    ++adopted;
    return true;
  });
  return adopted;
}

}  // namespace

TEST_CASE("a partition scans its outbox rows when it opens, and then only when it is notified") {
  outbox_adoption adoption = message_adoption();
  REQUIRE(adoption.is_scan_due(scan_time));
  const store::look scan = adoption.begin_scan(scan_wall_time);
  CHECK(scan.from == "o/mail/03/");
  CHECK(scan.to == "o/mail/030");
  CHECK(scan.most == 4);
  CHECK_FALSE(adoption.is_scan_due(scan_time));
  CHECK(finish_scan(adoption, page_of(3)) == 3);
  CHECK_FALSE(adoption.is_scan_due(scan_time + 1'000'000));
  CHECK(adoption.next_due() == 0);
  adoption.on_notified();
  CHECK(adoption.is_scan_due(scan_time));
}

TEST_CASE("a partition without an outbox source never scans") {
  outbox_adoption adoption{outbox_adoption::source{}};
  adoption.on_notified();
  CHECK_FALSE(adoption.is_scan_due(scan_time));
  CHECK(adoption.next_due() == 0);
}

TEST_CASE("notifications during an outbox scan cause one more scan after it") {
  outbox_adoption adoption = message_adoption();
  adoption.begin_scan(scan_wall_time);
  adoption.on_notified();
  adoption.on_notified();
  CHECK_FALSE(adoption.is_scan_due(scan_time));
  finish_scan(adoption, {});
  REQUIRE(adoption.is_scan_due(scan_time));
  adoption.begin_scan(scan_wall_time);
  finish_scan(adoption, {});
  CHECK_FALSE(adoption.is_scan_due(scan_time));
}

TEST_CASE("an outbox scan that may have left rows behind is repeated without a notification") {
  outbox_adoption adoption = message_adoption();
  adoption.begin_scan(scan_wall_time);
  SUBCASE("its reply was discarded") { adoption.discard(); }
  SUBCASE("the partition had no room") { CHECK(finish_scan(adoption, page_of(3), 1) == 1); }
  SUBCASE("its page was full") { finish_scan(adoption, page_of(4)); }
  SUBCASE("its rows were large") { finish_scan(adoption, page_of(1, store::max_row_bytes / 4)); }
  CHECK(adoption.is_scan_due(scan_time));
}

TEST_CASE("outbox scans grow to a limit while their pages are full, and shrink afterwards") {
  outbox_adoption adoption = message_adoption();
  for (const std::uint32_t rows : {4u, 16u, 24u, 24u}) {
    CHECK(adoption.begin_scan(scan_wall_time).most == rows);
    finish_scan(adoption, page_of(rows));
  }
  for (const std::uint32_t rows : {24u, 14u, 9u, 6u, 5u, 4u, 4u}) {
    CHECK(adoption.begin_scan(scan_wall_time).most == rows);
    finish_scan(adoption, page_of(1));
    adoption.on_notified();
  }
}

TEST_CASE("a reminder is adopted when it is due, and the next one sets the time of the next scan") {
  outbox_adoption adoption = reminder_adoption();
  CHECK(adoption.begin_scan(scan_wall_time + 8'000).to ==
        key_at_time("w/mail/", scan_wall_time + 8'000));
  store::record page;
  for (const std::int64_t ahead : {-10, 0, 70, 90})
    page.rows.push_back({reminder_key("mail", scan_wall_time + ahead, 1, "sender"), "x"});
  CHECK(finish_scan(adoption, page) == 2);
  CHECK(adoption.next_due() == scan_time + 70);
  CHECK_FALSE(adoption.is_scan_due(scan_time + 69));
  REQUIRE(adoption.is_scan_due(scan_time + 70));

  adoption.begin_scan(scan_wall_time + 8'070);
  CHECK_FALSE(adoption.is_scan_due(scan_time + 70));
  finish_scan(adoption, {});  // both were cancelled
  CHECK(adoption.next_due() == 0);
  CHECK_FALSE(adoption.is_scan_due(scan_time + 90));
}
