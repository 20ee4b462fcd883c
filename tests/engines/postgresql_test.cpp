// SPDX-License-Identifier: BSD-3-Clause
// The PostgreSQL engine as one client among others: backends, poolers, privileges and passwords.
#include "folders.hpp"
#include "postgresql_tools.hpp"

#include <future>

using namespace postgresql_tools;

namespace {

TEST_CASE("requests that wait for a PostgreSQL table lock leave no backends behind") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  auto node = opened(to);
  auto holder = std::async(std::launch::async, [&] {
    one.run("psql", "-Xqc 'LOCK coppice_records; SELECT pg_sleep(120)' 2>&1 || true");
  });
  servers::wait_until("the lock", [&] { return backends(one, "wait_event = 'PgSleep'") == 1; });

  CHECK(put(*node, {"a", 0, "1"}).error().code() == coppice::errc::unreachable);
  node.reset();
  CHECK_FALSE(open_servers(to));
  CHECK_FALSE(open_servers(to = route.options()));  // a restarted node

  servers::wait_until("no waiting backend",
                      [&] { return backends(one, "wait_event_type = 'Lock'") == 0; });
  CHECK(
      one.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'PgSleep'") ==
      "t");
  holder.get();
  CHECK(must(put(*opened(to), {"a", 0, "1"})) != 0);
}

TEST_CASE("nodes that restart while PostgreSQL's standby is down do not accumulate backends") {
  servers::postgresql both;
  both.add_standby();
  const each_route route{both};
  server_options to = route.options();
  auto node = opened(to);
  both.standby().kill();
  servers::wait_until("no standby",
                      [&] { return backends(both, "backend_type = 'walsender'") == 0; });

  check_fails(put(*node, {"a", 0, "1"}), "synchronous standby");
  node.reset();
  for (int i = 0; i < 3; ++i)
    check_fails(open_servers(to = route.options()), "synchronous standby");

  servers::wait_until("only the write and the first connection attempt", [&] {
    return backends(both, "application_name = 'coppice/shop' AND state <> 'idle'") <= 2;
  });
  CHECK_MESSAGE(both.sql("SELECT count(*) FROM coppice_records") == "0", "it is not replicated");
  both.standby().start();
  servers::wait_until("a connection", [&] { return bool{open_servers(to)}; });
  CHECK(must(opened(to)->read({"a"})).value == "1");
}

TEST_CASE("other clients of PgBouncer get no settings, statements or locks of the engine") {
  const servers::postgresql one;
  const servers::pgbouncer pooler{one};
  const std::string backend_state =
      "SELECT pg_backend_pid(), (SELECT count(*) FROM pg_prepared_statements),"
      " (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'),"
      " md5(string_agg(setting, ',' ORDER BY name)) FROM pg_settings";
  const std::string before = pooler.sql(backend_state);
  server_options to = options_of(one);
  to.url = pooler.url();

  restore(to, {{"a", "1"}});
  must(must(read_postgresql_snapshot(to))->next());
  const auto first = opened(to), second = opened(to);
  CHECK(must(put(*first, {"b", 0, "2"})) != 0);
  CHECK(put(*second, {std::string(1 << 20, 'k'), 0, "3"}).error().code() == coppice::errc::invalid);
  CHECK(must(second->read({"b"})).value == "2");

  CHECK(pooler.sql(backend_state) == before);
}

TEST_CASE("each PostgreSQL commit is synchronous, whatever the default of its backend") {
  const servers::postgresql one;
  server_options to = options_of(one);
  opened(to);
  one.sql(
      "ALTER ROLE shop SET synchronous_commit = off; CREATE TABLE commits (setting text);"
      "CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN"
      " INSERT INTO commits VALUES (current_setting(''synchronous_commit'')); RETURN NULL; END';"
      "CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON coppice_records INITIALLY DEFERRED"
      " FOR EACH ROW EXECUTE FUNCTION note()");
  const each_route route{one};
  const auto node = opened(to = route.options());

  must(put(*node, {"a", 0, "1"}));
  const auto occupies_backend = must(read_postgresql_snapshot(to));
  must(put(*node, {"b", 0, "2"}));
  restore(to, {{"c", "3"}});

  CHECK(one.sql("SELECT string_agg(setting, ' ') FROM commits") == "on on on");
}

TEST_CASE("the engine reconnects after a server restart that PgBouncer hides") {
  servers::postgresql one;
  const servers::pgbouncer pooler{one};
  server_options to = options_of(one);
  to.url = pooler.url();
  const auto node = opened(to);
  one.restart();
  check_fails(node->read({"a"}), "restarted or replaced");
  CHECK(opened(to)->read({"a"}));
}

TEST_CASE("the documented PostgreSQL privileges suffice for nodes, backup and restore") {
  const servers::postgresql one;
  one.sql("CREATE ROLE coppice LOGIN PASSWORD '" + std::string{servers::postgresql::password} +
          '\'');
  server_options to = options_of(one);
  to.url += "&user=coppice";
  check_fails(open_servers(to), "privileges to GRANT");

  one.sql(servers::said_by("sed -n '/^CREATE TABLE coppice_records/,/^```/p' " +
                           source_path("docs/operating/postgresql.md") + " | sed '$d'"));

  restore(to, {{"a", "1"}});
  CHECK(must(put(*opened(to), {"b", 0, "2", false, {{"a", ""}}})) != 0);
  CHECK(must(must(read_postgresql_snapshot(to))->next()).size() == 1);
}

TEST_CASE("the documented psql restore keeps the PostgreSQL tables if the dump is missing") {
  const servers::postgresql one;
  restore(options_of(one), {{"a", "1"}});
  const std::string arguments = servers::said_by(R"(sed -n 's/^psql \(.*\) $STORE$/\1/p' )" +
                                                 source_path("docs/operating/postgresql.md"));
  REQUIRE_FALSE(arguments.empty());

  const std::string output = one.run("psql", arguments + " 2>&1 || echo failed");

  CHECK(output.find("DROP TABLE") != std::string::npos);
  CHECK(output.ends_with("failed"));
  CHECK(one.sql("SELECT count(*) FROM coppice_records") == "1");
}

TEST_CASE("no error of libpq reveals a password in the URL") {
  const std::string host = "127.0.0.1:" + std::to_string(test_ports::free_port());
  for (const std::string& rest :
       {"shop:hunter2@" + host + "/db", "shop:hunter2%zz@" + host + "/db",
        "shop:hunter2@[" + host + "/db", host + "/db?password=hunter2%",
        host + "/db?password=a&hunter2", "127.0.0.1:hunter2/x@" + host + "/db"}) {
    server_options to{.url = "postgresql://" + rest, .cluster = "shop"};
    const std::string message = open_postgresql(to).error().message();
    CHECK_MESSAGE(message.find("hunter2") == std::string::npos, message);
  }
}

}  // namespace
