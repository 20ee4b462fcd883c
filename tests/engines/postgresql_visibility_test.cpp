// SPDX-License-Identifier: BSD-3-Clause
// Tables and rows that exist, but that a connection to PostgreSQL does not see.
#include <coppice/runtime/store/shards/creation_private.hpp>
#include <coppice/runtime/store/shards/engine_servers_private.hpp>

#include <string>
#include <vector>

#include "folders.hpp"
#include "postgresql_tools.hpp"

using namespace postgresql_tools;

namespace {

server_options in_schema(const servers::postgresql& one, const std::string& path) {
  server_options to = options_of(one);
  to.url += "&options=-csearch_path%3D" + path;
  return to;
}

/// Adds the role `coppice`, which is no superuser.
server_options as_ordinary_role(const servers::postgresql& one) {
  one.sql("CREATE ROLE coppice LOGIN PASSWORD '" + std::string{servers::postgresql::password} +
          "'; GRANT ALL ON SCHEMA public TO coppice");
  server_options to = options_of(one);
  to.url += "&user=coppice";
  return to;
}

bool has_public_tables(const servers::postgresql& one) {
  return one.sql("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'") != "0";
}

TEST_CASE("a node creates no store beside one that its search_path does not show") {
  const servers::postgresql one;
  sql_session{one}.run(R"(CREATE SCHEMA "Jobs")");
  server_options misspelt = in_schema(one, "jobs");
  check_fails(open_servers(misspelt), "search_path (jobs), which names no schema");
  restore(in_schema(one, "%22Jobs%22"), {{"a", "3"}});
  const each_route route{one};
  server_options to = route.options(), other = route.options("other");
  std::vector<std::string> log;
  to.warn = [&log](const std::string& text) { log.push_back(text); };
  const std::string refusal = R"(search_path ("$user", public), but the schema "Jobs" has one)";

  check_fails(open_servers(to), refusal);
  check_fails(read_postgresql_snapshot(to), refusal);
  CHECK_FALSE(has_public_tables(one));
  opened(other);
  check_fails(open_servers(to), refusal);

  one.sql(servers::said_by("sed -n '/^COMMENT ON SCHEMA/s/staging/public/p' " +
                           source_path("docs/operating/postgresql.md")));
  CHECK(must(opened(to)->read({"a"})).version == 0);
  to.id.clear();
  opened(to);
  REQUIRE(log.size() == 1);
  CHECK(log[0] == "PostgreSQL: created an empty store of cluster 'shop' in the schema public");
}

TEST_CASE("a running node creates no tables in the way of a dump") {
  const servers::postgresql one;
  server_options to = options_of(one);
  must(put(*opened(to), {"a", 0, "3"}));
  one.run("pg_dump", "-f " + one.file("dump.sql"));
  one.sql("DROP TABLE coppice_records, coppice_stores");

  check_fails(open_servers(to), "has no store of cluster 'shop'");

  one.run("psql", "-Xq1 -v ON_ERROR_STOP=1 -f " + one.file("dump.sql"));
  CHECK(must(opened(to)->read({"a"})).value == "3");
}

TEST_CASE("an unreadable schema prevents a new store only if the search_path names it") {
  const servers::postgresql one;
  server_options to = as_ordinary_role(one);
  std::string log;
  to.warn = [&log](const std::string& text) { log += text; };
  one.sql("CREATE SCHEMA jobs; ALTER ROLE coppice SET search_path = jobs, public");
  restore(in_schema(one, "jobs"), {{"a", "3"}});
  check_fails(open_servers(to), "may not read the tables in the schema jobs");

  one.sql("ALTER ROLE coppice RESET search_path");
  opened(to);
  CHECK(log.ends_with("may not look for an existing one in jobs"));
}

TEST_CASE("a table that hides the records is refused") {
  const servers::postgresql one;
  server_options to = options_of(one);
  restore(to, {{"a", "3"}});
  one.sql("CREATE SCHEMA shop; CREATE TABLE shop.coppice_records (LIKE public.coppice_records)");
  check_fails(open_servers(to), "hides public.coppice_records");
  check_fails(read_postgresql_snapshot(to), "hides public.coppice_records");
}

TEST_CASE("shards may be schemas of one database, but no second home is created beside them") {
  const servers::postgresql one;
  one.sql("CREATE SCHEMA a; CREATE SCHEMA b; CREATE SCHEMA c");
  engine_servers all{options_of(one)};
  must(create_or_check_shards(all, std::vector{in_schema(one, "a").url, in_schema(one, "b").url}));

  check_fails(create_or_check_shards(all, std::vector{one.url(), in_schema(one, "c").url}),
              "but the schema a has one");
  CHECK_FALSE(has_public_tables(one));
}

TEST_CASE("row-level security fails reads and backups instead of hiding records") {
  const servers::postgresql one;
  restore(options_of(one), {{"a", "3"}});
  server_options to = as_ordinary_role(one);
  one.sql("GRANT ALL ON coppice_records, coppice_stores TO coppice");
  const auto running = opened(to);

  one.sql("ALTER TABLE coppice_records ENABLE ROW LEVEL SECURITY");
  check_fails(running->read({"a"}), "row-level security");
  check_fails(open_servers(to), "row-level security");
  check_fails(must(read_postgresql_snapshot(to))->next(), "row-level security");

  one.sql("ALTER TABLE coppice_stores ENABLE ROW LEVEL SECURITY");
  check_fails(read_postgresql_snapshot(to), "row-level security");
}

}  // namespace
