// SPDX-License-Identifier: BSD-3-Clause
#include "etcd_servers.hpp"
#include "postgresql_servers.hpp"
#include "rabbitmq_servers.hpp"
#include "skip.hpp"

TEST_CASE("the fixtures start Debian 13's servers when that release is selected") {
  const char* const suite = ::secure_getenv("COPPICE_SERVERS_SUITE");
  if (!suite || std::string{suite} != "trixie") {
    skip_test("COPPICE_SERVERS_SUITE is not trixie");
    return;
  }
  const auto expect = [](const std::string& output, const char* version) {
    CHECK_MESSAGE(output.find(version) != std::string::npos, output);
  };
  expect(servers::etcd{1}.ask(0, "maintenance/status", "{}"), R"("3.5.)");
  const servers::postgresql database;
  expect(servers::pgbouncer{database}.sql("SELECT version()"), "PostgreSQL 17.");

  const std::string pooler = "/usr/sbin/pgbouncer";
  expect(servers::said_by(servers::root_of("pgbouncer", pooler) + pooler + " --version"),
         "PgBouncer 1.24.");

  const servers::rabbitmq broker{1};
  std::string banner;
  servers::wait_until("RabbitMQ's startup message", [&] {
    banner = servers::said_by("grep -rh 'Starting RabbitMQ' " + broker.file("r1-log") + " || true");
    return !banner.empty();
  });
  expect(banner, "RabbitMQ 4.0.");
}
