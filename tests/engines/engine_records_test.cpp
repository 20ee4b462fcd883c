// SPDX-License-Identifier: BSD-3-Clause
// What the first release with engines on servers has left there is read. `golden/` has a backup of
// each, as users make them.
#include "engine_tools.hpp"
#include "folders.hpp"
#include "store_model.hpp"

#include <cstdlib>

namespace {

const bool anew = std::getenv("COPPICE_REGENERATE") != nullptr;

void write_golden(server_options& to) {
  const auto shop = opened(to);
  const change all[] = {
      {"s/pages/home", 0, "a state", false, {{"q/hooks/1/e/01", "events"}}},
      {"s/pages/none", 0, "\x03 erased"},
  };
  REQUIRE(shop->write(all));
}
void check_golden(server_options& to) {
  const auto shop = opened(to);
  CHECK(to.id.size() >= 16);
  const record home = shop->read({"s/pages/home", 10, "q/", "q0"}).value();
  CHECK(home.value == "a state");
  REQUIRE(home.rows.size() == 1);
  CHECK(home.rows.front().key == "q/hooks/1/e/01");
  CHECK(home.rows.front().value == "events");
  const change next{"s/pages/home", home.version, "newer"};
  CHECK(shop->write({&next, 1})->front().version > home.version);
  CHECK(shop->read({"s/pages/none"})->value == "\x03 erased");
}

}  // namespace

TEST_CASE("a backup of etcd from the first release with it is read") {
  servers::etcd one{1};
  server_options to = options_of(one);
  const std::string golden = source_path("tests/store/golden/store-1.etcd");
  if (anew) {
    write_golden(to);
    one.back_up(golden);
  }
  one.restore(golden);
  check_golden(to = options_of(one));
}

TEST_CASE("a dump of PostgreSQL from the first release with it is read") {
  const servers::postgresql one;
  server_options to = options_of(one);
  const std::string golden = source_path("tests/store/golden/store-1.sql");
  if (anew) {
    write_golden(to);
    one.run("pg_dump", "--no-owner -f '" + golden + "'");
    one.sql("DROP TABLE coppice_records, coppice_stores");
  }
  one.run("psql", "-q -v ON_ERROR_STOP=1 -f '" + golden + "'");
  check_golden(to = options_of(one));

  const auto shop = opened(to);
  one.sql("UPDATE coppice_records SET version = 1 WHERE key = 'shop/s/pages/none'");
  shop->sweep();
  CHECK_MESSAGE(shop->read({"s/pages/none"})->version == 0, "it was erased more than a day ago");
  // An index over what changes each time would be written anew with each change.
  servers::wait_until("a record that is changed in its place", [&one] {
    return one.sql(
               "SELECT n_tup_upd > 0 AND n_tup_upd = n_tup_hot_upd FROM pg_stat_user_tables "
               "WHERE relname = 'coppice_records'") == "t";
  });
}

TEST_CASE(
    "PostgreSQL finds a record by its key, also when there was only one when it was asked first") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  const auto shop = opened(to);
  const change first{"s/pages/home", 0, "a state"};
  REQUIRE(shop->write({&first, 1}));
  one.sql("VACUUM ANALYZE coppice_records");
  CHECK(shop->read({first.key})->value == first.value);
  one.sql(
      "INSERT INTO coppice_records SELECT ('shop/s/pages/' || n)::bytea, 1, 'x' FROM "
      "generate_series(1, 20000) n");
  const auto ask_often = [&] {
    for (int i = 0; i < 100; ++i) CHECK(shop->read({first.key})->value == first.value);
    std::this_thread::sleep_for(1100ms);  // what was read is told once a second, with the next ask
    CHECK(shop->read({first.key}));
    return std::stoul(
        one.sql("SELECT idx_tup_read FROM pg_stat_user_indexes WHERE relname = 'coppice_records'"));
  };
  const auto before = ask_often();
  CHECK(ask_often() - before < 1'000);
}

TEST_CASE("while PostgreSQL's standby is away, who drops the old index holds up nobody") {
  servers::postgresql both;
  server_options to = options_of(both);
  opened(to);
  both.sql("CREATE INDEX coppice_erased ON coppice_records (version)");
  both.add_standby();
  both.standby().kill();
  CHECK_MESSAGE(!open_servers(to), "it waits for the standby");
  CHECK(both.sql("SET lock_timeout = '1s'; SELECT count(*) FROM coppice_records") == "0");
  CHECK(both.sql("SELECT count(*) FROM pg_indexes WHERE indexname = 'coppice_erased'") == "0");
}

TEST_CASE("PostgreSQL expires tombstones, and no other value that starts with byte 3") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  const auto shop = opened(to);
  expires_only_tombstones(shop, [&one] { one.sql("UPDATE coppice_records SET version = 1"); });
}

TEST_CASE("etcd's number is read if text follows it, as releases 0.5 to 0.8 have stored it") {
  const servers::etcd one{1};
  server_options to = options_of(one);
  const std::uint64_t stored = opened(to)->take_number().value() + 1'000'000'000'000;
  one.etcdctl("put shop/number '" + std::to_string(stored) + " 5f3a'");
  const std::uint64_t next = opened(to)->take_number().value();
  CHECK(next > stored);
  CHECK(opened(to)->take_number().value() > next);
}
