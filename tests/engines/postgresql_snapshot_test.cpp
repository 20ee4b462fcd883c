// SPDX-License-Identifier: BSD-3-Clause
// Backup and restore on PostgreSQL.
#include "postgresql_tools.hpp"

#include <future>
#include <map>

using namespace postgresql_tools;

namespace {

using contents = std::map<std::string, std::string>;

contents read_all(snapshot_reader& reader) {
  contents all;
  for (auto page = must(reader.next()); !page.empty(); page = must(reader.next())) {
    std::size_t bytes = 0;
    for (const piece& p : page) {
      bytes += p.value.size();
      REQUIRE(all.emplace(p.key, p.value).second);
    }
    CHECK((page.size() == 1 || bytes <= 4 << 20));
  }
  return all;
}

contents contents_of(server_options to) { return read_all(*must(read_postgresql_snapshot(to))); }

TEST_CASE("a PostgreSQL backup is one snapshot, read in bounded pages") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  std::vector<piece> records{{"", "empty key"},
                             {"huge", std::string(6 << 20, 'h')},
                             {std::string{"huge\0", 5}, "successor"},
                             {"\xff\xff", "last"}};
  for (int i = 0; i < 10'000; ++i)
    records.push_back({"k/" + std::to_string(i), std::string(i % 999 ? 9 : 1 << 20, '\0')});
  contents expected;
  for (const piece& p : records) expected[p.key] = p.value;
  restore(to, records);
  const auto node = opened(to);
  const std::uint64_t number = must(node->take_number());

  const auto reader = must(read_postgresql_snapshot(to));
  CHECK(must(put(*node, {"later", 0, "x", false, {{"k/1", ""}, {"k/9998", "changed"}}})) != 0);

  CHECK(reader->id() == node->id());
  CHECK(reader->last_number() >= number);
  CHECK(must(reader->estimate_size()) == records.size());
  CHECK((read_all(*reader) == expected));
}

TEST_CASE("backup and restore on PostgreSQL touch only their own cluster") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  CHECK(read_postgresql_snapshot(to).error().code() == coppice::errc::not_found);
  CHECK(one.sql("SELECT to_regclass('coppice_stores')").empty());
  const auto others = {"sho", "shop0", "shop-2", "shop.2", "shops"};
  for (const char* name : others) restore(route.options(name), {{"a", name}});
  CHECK(read_postgresql_snapshot(to).error().code() == coppice::errc::not_found);
  restore(to, {{"old", "1"}});

  const auto writer = must(write_postgresql_snapshot(to));
  must(writer->add(std::vector<piece>{{"new", "2"}}));
  server_options neighbour = route.options("sh");
  CHECK(must(put(*opened(neighbour), {"meanwhile", 0, "x"})) != 0);
  must(writer->commit(0));

  CHECK(contents_of(to) == contents{{"new", "2"}});
  for (const char* name : others) CHECK(contents_of(route.options(name)) == contents{{"a", name}});
}

TEST_CASE("a PostgreSQL restore changes the identity, and numbers and versions keep rising") {
  const servers::postgresql one;
  server_options before = options_of(one), after = before;
  must(put(*opened(before), {"a", 0, "1"}));
  constexpr std::uint64_t future = 9'000'000'000'000'000;
  one.sql("UPDATE coppice_records SET version = " + std::to_string(future));

  restore(after, {{"a", "2"}}, future);
  restore(after, {{"a", "3"}}, 7);

  const auto node = opened(after);
  CHECK(node->id() != before.id);
  CHECK(must(node->read({"a"})).version > future);
  const std::uint64_t number = must(node->take_number());
  CHECK(number > future);
  CHECK(must(node->take_number()) >= number + 1'000'000);
}

TEST_CASE("a PostgreSQL restore that fails leaves the old store") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  const auto node = opened(to);
  must(put(*node, {"old", 0, "1"}));
  const std::vector<piece> records{{"new", "2"}};

  must(must(write_postgresql_snapshot(to))->add(records));  // never committed

  auto writer = must(write_postgresql_snapshot(to));
  must(writer->add(records));
  check_fails(writer->add(records), "duplicate key");
  CHECK_FALSE(writer->commit(0));

  writer = must(write_postgresql_snapshot(to));
  one.sql("INSERT INTO coppice_records VALUES ('shop/foreign', 1, '3')");
  check_fails(writer->commit(0), "found 1 records after restoring 0");

  CHECK(contents_of(to) == contents{{"old", "1"}, {"foreign", "3"}});
  CHECK(must(put(*node, {"next", 0, "4"})) != 0);
  one.sql("UPDATE coppice_stores SET format = 3");
  check_fails(write_postgresql_snapshot(to), "format 3");
  check_fails(read_postgresql_snapshot(to), "format 3");
}

TEST_CASE("a node that stays connected during a PostgreSQL restore cannot use the new store") {
  const servers::postgresql one;
  one.sql("ALTER ROLE shop SET default_transaction_isolation = 'repeatable read'");
  const each_route route{one};
  server_options to = route.options();
  const auto inserting = opened(to), updating = opened(to), reading = opened(to),
             counting = opened(to);
  const auto writer = must(write_postgresql_snapshot(to));
  must(writer->add(std::vector<piece>{{"a", "restored"}}));
  auto overlapping = std::async(std::launch::async, [&] {
    auto outcome = put(*inserting, {"b", 0, "stale"});
    for (int i = 0; i < 30 && !outcome; ++i) outcome = put(*inserting, {"b", 0, "stale"});
    return outcome;
  });
  servers::wait_until("a blocked write",
                      [&] { return backends(one, "wait_event = 'advisory'") > 0; });

  must(writer->commit(0));

  check_fails(overlapping.get(), "was restored");
  const std::uint64_t version = std::stoull(one.sql("SELECT version FROM coppice_records"));
  check_fails(put(*updating, {"a", version, "stale"}), "was restored");
  check_fails(reading->read({"a"}), "was restored");
  check_fails(counting->take_number(), "was restored");
  CHECK_FALSE(open_servers(to));
  CHECK(contents_of(route.options()) == contents{{"a", "restored"}});
}

TEST_CASE("a PostgreSQL restore that the standby has not confirmed is an error") {
  servers::postgresql both;
  both.add_standby();
  const each_route route{both};
  server_options to = route.options();
  const auto cancel_wait = [&] {
    servers::wait_until("a commit that waits", [&] {
      return both.sql(
                 "SELECT pg_cancel_backend(pid) FROM pg_stat_activity "
                 "WHERE wait_event = 'SyncRep' AND application_name = 'coppice/shop'") == "t";
    });
  };
  const auto writer = must(write_postgresql_snapshot(to));
  must(writer->add(std::vector<piece>{{"a", "1"}}));
  both.standby().kill();
  servers::wait_until("no standby",
                      [&] { return backends(both, "backend_type = 'walsender'") == 0; });

  auto committed = std::async(std::launch::async, [&] { return writer->commit(0); });
  cancel_wait();
  check_fails(committed.get(), "The restore is not confirmed");

  // A further restore fails before it changes a record.
  auto next = std::async(std::launch::async, [&] { return write_postgresql_snapshot(to); });
  cancel_wait();
  check_fails(next.get(), "synchronous standby");
  CHECK(contents_of(to) == contents{{"a", "1"}});
}

}  // namespace
