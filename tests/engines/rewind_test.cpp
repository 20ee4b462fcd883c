// SPDX-License-Identifier: BSD-3-Clause
// Real servers that go back in time, or refuse a change.
#include <filesystem>
#include <fstream>

#include "folders.hpp"
#include "postgresql_tools.hpp"
#include "server_user.hpp"

namespace {

using postgresql_tools::check_fails;

void await_refusal(const server_user& node) {
  servers::wait_until("a refusal", [&node] {
    return node.health->current().reason.find("on timeline 1, but this node has used timeline 2") !=
           std::string::npos;
  });
}

/// The statement in the runbook, for the cluster of these tests.
std::string acceptance_statement() {
  std::ifstream page{source_path("docs/operating/postgresql.md")};
  for (std::string line; std::getline(page, line);)
    if (const auto name = line.find("hits/accept-timeline"); name != std::string::npos) {
      line.replace(name, 4, "shop");
      return line.substr(line.find('"') + 1, line.rfind('"') - line.find('"') - 1);
    }
  return {};
}

/// Stops the first server, and starts it again as if there had been no failover.
void bring_back_former_primary(servers::postgresql& both) {
  std::ofstream{both.file("data/postgresql.auto.conf"), std::ios::app}
      << "synchronous_standby_names = ''\n";
  both.restart();
}

}  // namespace

TEST_CASE("a former PostgreSQL primary is refused until it is accepted, and the loss is reported") {
  servers::postgresql both;
  both.add_standby();
  server_user alpha{"alpha", options_of(both)};
  const std::uint64_t kept = alpha.write({"a", 0, "kept"});
  both.fail_over();
  const std::uint64_t lost = alpha.write({"a", kept, "lost"});
  REQUIRE(lost != 0);

  both.standby().kill();
  bring_back_former_primary(both);
  await_refusal(alpha);
  CHECK(alpha.health->rewinds() == 0);

  both.sql(acceptance_statement());
  CHECK(alpha.write({"a", lost, "from a lost state"}) == 0);
  CHECK(alpha.read("a").value == "kept");
  CHECK(alpha.health->rewinds() == 1);
}

TEST_CASE("of two writable PostgreSQL servers, running and new nodes use the newer one") {
  servers::postgresql both;
  both.add_standby();
  server_options running = options_of(both);
  opened(running);
  both.fail_over();
  REQUIRE(postgresql_tools::put(*opened(running), {"a", 0, "new"}));

  bring_back_former_primary(both);

  CHECK(opened(running)->read({"a"})->value == "new");
  server_options restarted = options_of(both);
  CHECK(opened(restarted)->read({"a"})->value == "new");
}

TEST_CASE("an old acceptance does not admit a former PostgreSQL primary") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  opened(to);
  CHECK(to.timeline == 1);
  to.timeline = 2;
  one.sql(acceptance_statement());
  one.sql("UPDATE coppice_stores SET number = number - 301 WHERE cluster <> 'shop'");
  check_fails(open_servers(to), "is refused");
}

TEST_CASE("a node reports that PostgreSQL was restored from a dump with the same identity") {
  servers::postgresql one;
  server_user alpha{"alpha", options_of(one)}, beta{"beta", options_of(one)};
  store_checks::reports_rewinds(
      alpha, beta,
      [&] {
        one.sql("CREATE TABLE copy AS TABLE coppice_records");
        one.restart();
      },
      [&] {
        one.sql("DELETE FROM coppice_records; INSERT INTO coppice_records TABLE copy");
        one.restart();
      });
}

TEST_CASE("a node reports that etcd has gone back to a copy of its directory") {
  servers::etcd one{1};
  server_user alpha{"alpha", options_of(one)}, beta{"beta", options_of(one)};
  const auto restart_after_copying = [&one](const char* from, const char* to) {
    one[0].kill();
    std::filesystem::remove_all(one.file(to));
    servers::said_by("cp -a " + one.file(from) + ' ' + one.file(to));
    one[0].start();
  };
  store_checks::reports_rewinds(
      alpha, beta, [&] { restart_after_copying("n0", "copy"); },
      [&] { restart_after_copying("copy", "n0"); });
}

TEST_CASE("PostgreSQL reads after earlier changes, and a key that is too long fails alone") {
  const servers::postgresql one;
  server_user alpha{"alpha", options_of(one)};
  store_checks::reads_after_earlier_changes(alpha, 20);
  std::string incompressible;
  for (unsigned n = 1; incompressible.size() < 20'000; n = n * 1'664'525 + 1'013'904'223)
    incompressible += static_cast<char>(n >> 24);
  store_checks::fails_alone(alpha, {incompressible, 0, "value"});
}

TEST_CASE("etcd reads after earlier changes, and a record or row that is too large fails alone") {
  const servers::etcd one{1};
  server_user alpha{"alpha", options_of(one)};
  store_checks::reads_after_earlier_changes(alpha, 4);
  const std::string too_large(2'000'000, 'x');
  store_checks::fails_alone(alpha, {"record", 0, too_large});
  store_checks::fails_alone(alpha, {"parent", 0, "value", false, {{"row", too_large}}});
}
