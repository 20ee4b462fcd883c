// SPDX-License-Identifier: BSD-3-Clause
// Backup and restore of one cluster's records in etcd.
#include <iterator>
#include <map>
#include <random>

#include "etcd_tools.hpp"
#include "folders.hpp"

using namespace etcd_tools;

namespace {

using records = std::map<std::string, std::string>;

records numbered(int count) {
  records all;
  for (int i = 0; i < count; ++i) all["s/" + std::to_string(i)] = "value " + std::to_string(i);
  return all;
}

std::vector<piece> rows_of(const records& all) {
  std::vector<piece> rows;
  for (const auto& [key, value] : all) rows.push_back({key, value});
  return rows;
}

void restore(server_options to, const records& all, std::uint64_t last_number = 0) {
  const auto writer = write_etcd_snapshot(to).value();
  REQUIRE(outcome(writer->add(rows_of(all))) == "succeeded");
  REQUIRE(outcome(writer->commit(last_number)) == "succeeded");
}

records back_up(server_options to) {
  const auto reader = read_etcd_snapshot(to).value();
  records all;
  for (auto rows = reader->next().value(); !rows.empty(); rows = reader->next().value()) {
    CHECK(change{{}, 0, {}, false, rows}.bytes() < 4'000'000);
    for (const piece& row : rows)
      if (!all.emplace(row.key, row.value).second) FAIL("duplicate key " << row.key);
  }
  return all;
}

TEST_CASE("an etcd backup returns what was restored, for its own cluster only") {
  const servers::etcd one{1};
  server_options to = options_of(one), neighbour = to;
  CHECK(read_etcd_snapshot(to).error().code() == coppice::errc::not_found);
  neighbour.cluster = "shop0";
  restore(neighbour, numbered(3));
  records all = numbered(10'000);
  all[std::string{"\0\xff", 2}] = all["\xff\xff"] = std::string{"\0", 1};
  // After many small values, these exceed the size limit of a page.
  for (int i = 0; i < 30; ++i) all["t/" + std::to_string(i)] = std::string(1'000'000, 'x');
  const std::uint64_t future = 2 * microseconds_now();
  restore(to, all, future);

  const std::uint64_t before = revision(one);
  CHECK((back_up(to) == all));
  CHECK((back_up(neighbour) == numbered(3)));
  const auto reader = read_etcd_snapshot(to).value();
  CHECK(reader->estimate_size().value() == all.size());
  CHECK(reader->last_number() == future);
  CHECK(revision(one) == before);
  const auto shop = opened(to);
  CHECK(shop->id() == reader->id());
  CHECK(shop->take_number().value() >= future + 1'000'000);

  records listed;
  for (look page{{}, 700, "s/", "s0"};; page.from = listed.rbegin()->first + '\0') {
    const std::vector<piece> rows = shop->read(page).value().rows;
    for (const piece& row : rows) listed[row.key] = row.value;
    if (rows.size() < page.most) break;
  }
  CHECK((listed == numbered(10'000)));
}

TEST_CASE("an etcd backup is one revision although records change and history is compacted") {
  servers::etcd one{1};
  server_options to = options_of(one);
  std::vector<records> history{numbered(2'000)};
  restore(to, history.front());
  std::size_t restart_at = 0;
  SUBCASE("with a stable server") {}
  SUBCASE("with a server that is killed") { restart_at = 6; }
  std::mt19937 random{1};
  to.progress = [&](std::uint64_t) {
    records next = history.back();
    transaction t;
    for (auto i = random() % 50; i < 2'500; i += 20 + random() % 50) {
      const std::string key = "s/" + std::to_string(i);
      if (random() % 2 == 0) {
        t.put("shop/r/" + key, next[key] = std::to_string(random()));
      } else {
        t.drop("shop/r/" + key);
        next.erase(key);
      }
    }
    const std::uint64_t now = revision_in(post(one, "KV/Txn", t.text()));
    compact(one, now);
    history.push_back(next);
    if (history.size() != restart_at) return;
    one[0].kill();
    one[0].start();
    servers::wait_until("a leader", [&] { return one.leader() == 0; });
  };

  const records copy = back_up(to);

  CHECK(history.size() > 10);
  CHECK(std::count(history.begin(), history.end(), copy) == 1);
}

TEST_CASE("an etcd backup includes committed large changes, and no uncommitted ones") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  restore(to, {{"q", "parent"}, {"q/changed", "old"}, {"q/deleted", "old"}});
  const etcd_keys keys{"shop"};
  const std::string rows =
      encode_etcd_rows({{"q/added", "new"}, {"q/changed", "new"}, {"q/deleted", ""}});
  const etcd_note note{keys.parts("q") + "me-1/", 2};
  transaction t;
  t.put(note.part_key(0), rows.substr(0, 9));
  t.put(note.part_key(1), rows.substr(9));
  t.put(keys.note("q"), note.text());
  t.put(keys.parts("q") + "you-1/0", encode_etcd_rows({{"q/uncommitted", "new"}}));
  post(one, "KV/Txn", t.text());

  CHECK((back_up(to) == records{{"q", "parent"}, {"q/added", "new"}, {"q/changed", "new"}}));

  post(one, "KV/DeleteRange", etcd_range{note.part_key(1)}.text());
  check_contains(outcome(read_etcd_snapshot(to).value()->next()), "damaged");
}

TEST_CASE("a full etcd can be backed up") {
  const servers::etcd one{1, false, small_quota};
  restore(options_of(one), numbered(10));
  fill_with_history(one);
  CHECK((back_up(options_of(one)) == numbered(10)));
  check_contains(one.etcdctl("alarm list"), "NOSPACE");
}

TEST_CASE("an etcd backup fails if the store is deleted meanwhile") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  restore(to, numbered(100));
  to.progress = [&](std::uint64_t) { one.etcdctl("del --prefix shop/"); };
  check_contains(outcome(read_etcd_snapshot(to).value()->next()), "deleted or restored");
}

TEST_CASE("a restore into etcd needs a prefix without records") {
  const servers::etcd one{1};
  server_options node = options_of(one), to = node;
  const auto shop = opened(node);
  const std::uint64_t number = 2 * microseconds_now();
  one.etcdctl("put shop/number " + std::to_string(number));
  REQUIRE(overwrite(*shop, "a", "1"));
  check_contains(outcome(write_etcd_snapshot(to)), "etcdctl del --prefix shop/");
  CHECK(shop->read({"a"}).value().value == "1");

  REQUIRE(overwrite(*shop, "a", ""));
  restore(to, numbered(1));
  CHECK(opened(to)->id() != shop->id());
  CHECK(opened(to)->take_number().value() > number);
}

TEST_CASE("an unfinished restore into etcd is refused by nodes and replaced by the next restore") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  const auto first = write_etcd_snapshot(to).value();
  REQUIRE(first->add(rows_of(numbered(700))));
  check_contains(outcome(open_etcd(to)), "a restore is running or was interrupted");
  check_contains(outcome(read_etcd_snapshot(to)), "a restore is running or was interrupted");

  const auto second = write_etcd_snapshot(to).value();
  check_contains(outcome(first->add(rows_of({{"late", "1"}}))), "another restore");
  REQUIRE(second->add(rows_of(numbered(5))));
  check_contains(outcome(first->commit(0)), "another restore");
  REQUIRE(second->commit(0));
  CHECK_FALSE(first->commit(0));
  CHECK((back_up(to) == numbered(5)));
}

TEST_CASE("the etcd mark of an unfinished restore keeps its format") {
  std::ifstream file{source_path("tests/store/golden/store-restoring.etcd-mark")};
  const std::string golden{std::istreambuf_iterator<char>{file}, {}};
  CHECK(encode_etcd_mark({etcd_restoring_format, "1234"}) == golden);
  // This is the only check that earlier releases make.
  CHECK(decode_etcd_mark(golden).written_as > store_mark::format);
}

TEST_CASE("a restore into etcd does not commit other records than it was given") {
  const servers::etcd one{1, false, {"--quota-backend-bytes", "8000000"}};
  server_options to = options_of(one);
  const auto writer = write_etcd_snapshot(to).value();
  SUBCASE("a record is too large") {
    for (const std::size_t size : {1'700'000U, 3'000'000U})
      check_contains(outcome(writer->add(rows_of({{"a", "1"}, {"b", std::string(size, 'x')}}))),
                     "the record 'b' is too large");
  }
  SUBCASE("etcd is too small") {
    records all = numbered(60);
    for (auto& [key, value] : all) value.resize(1'000'000);
    check_contains(outcome(writer->add(rows_of(all))), "--quota-backend-bytes");
  }
  SUBCASE("another client writes a record") { one.etcdctl("put shop/r/a 1"); }
  CHECK_FALSE(writer->commit(0));
  CHECK_FALSE(open_etcd(to));
}

TEST_CASE("tombstones that are restored into etcd expire") {
  const servers::etcd one{1};
  restore(options_of(one), {{"s/erased", "\x03"}, {"s/live", "\x02"}, {"q/row", "\x03"}});
  CHECK(back_up(options_of(one)).size() == 3);
  constexpr etcd_message::field leases = 2;  // each has the form of a request to revoke it
  for (const etcd_message& lease : post(one, "Lease/LeaseLeases", {}).parts(leases))
    post(one, "Lease/LeaseRevoke", std::string{lease.bytes()});
  CHECK((back_up(options_of(one)) == records{{"s/live", "\x02"}, {"q/row", "\x03"}}));
}

}  // namespace
