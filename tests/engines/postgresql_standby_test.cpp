// SPDX-License-Identifier: BSD-3-Clause
// `require_standby`: what a primary must not answer without a standby's confirmation.
#include "folders.hpp"
#include "postgresql_tools.hpp"

#include <fstream>
#include <functional>
#include <future>
#include <list>

using namespace postgresql_tools;

namespace {

struct replicated_pair : servers::postgresql {
  replicated_pair() { add_standby(); }
};

/// One request of each kind, each with a connection of its own.
class each_request {
 public:
  explicit each_request(const server_options& to) : options_(with_standby(to)) {
    const std::uint64_t version = must(put(*opened(options_), {"a", 0, "1"}));
    add([](database& store) { return put(store, {"new", 0, "2"}); });
    add([](database& store) { return store.read({"a"}); });
    add([](database& store) { return store.read({"", 10, "a", "b"}); });
    add([](database& store) { return store.take_number(); });
    add([=](database& store) { return put(store, {"a", version, "", true}); });
    add([=](database& store) { return put(store, {"a", version + 1, "", true}); });
    add([=](database& store) { return put(store, {"a", version + 1, "conflict"}); });
  }
  int size() const { return static_cast<int>(all_.size()); }

  void start(std::chrono::milliseconds timeout = 60s) {
    for (request& each : all_) {
      each.options.timeout = timeout;
      each.outcome = std::async(std::launch::async, each.run, std::ref(*each.store));
    }
  }
  void await_backends(const servers::postgresql& primary) const {
    servers::wait_until("waiting commits",
                        [&] { return backends(primary, "wait_event = 'SyncRep'") == size(); });
  }
  void check_all_fail(const std::string& text) {
    for (request& each : all_) {
      const auto outcome = each.outcome.get();
      check_fails(outcome, text);
      CHECK(outcome.error().code() == coppice::errc::unreachable);
    }
  }
  void check_all_succeed() {
    for (request& each : all_) must(each.outcome.get());
  }

 private:
  struct request {
    server_options options;
    std::unique_ptr<database> store{};
    std::function<coppice::result<void>(database&)> run{};
    std::future<coppice::result<void>> outcome{};
  };

  template <class Run>
  void add(Run run) {
    request& added = all_.emplace_back(request{options_});
    added.store = opened(added.options);
    added.run = [run](database& store) -> coppice::result<void> {
      if (const auto done = run(store); !done) return done.error();
      return {};
    };
  }

  server_options options_;
  std::list<request> all_;
};

/// The output of `restart --check` for a cluster that is down, with these lines in [store].
std::string restart_check(const servers::postgresql& server, const std::string& store) {
  std::ofstream{server.file("cluster.toml")}
      << "[cluster]\nname = 'shop'\n[tls]\ninsecure = true\n[[node]]\nname = 'alpha'\n"
      << "address = '127.0.0.1:" << test_ports::free_port() << "'\n"
      << "http = '127.0.0.1:" << test_ports::free_port() << "'\nprogram = '/bin/true'\n"
      << "[store]\npassword = 'file:" << server.file("password") << "'\n"
      << store << '\n';
  return servers::said_by("cd " + server.file("") + "; COPPICE_RUNTIME_DIR=run " +
                          build_path("runtime/coppice") +
                          " restart --check --program /bin/true 2>&1 || true");
}

TEST_CASE("a URL with several hosts requires a standby by default, and restart --check says so") {
  const replicated_pair both;
  server_options several = options_of(both);
  several.require_standby.reset();
  server_options single = several, waived = options_of(both);
  single.url = servers::postgresql::url_at(both.port());
  const std::string url = "url = '" + several.url + "'\n";
  const auto node = opened(several);
  must(put(*node, {"a", 0, "1"}));
  CHECK_FALSE(restart_check(both, url).contains("standby"));

  both.set_standby_names("");  // PostgreSQL's default
  servers::wait_until("an asynchronous standby", [&] {
    return both.sql("SELECT sync_state FROM pg_stat_replication") == "async";
  });

  check_fails(put(*node, {"b", 0, "2"}), "has no synchronous standby");
  check_fails(open_servers(several), "by default for a URL with several hosts");
  must(put(*opened(single), {"c", 0, "3"}));
  must(put(*opened(waived), {"d", 0, "4"}));
  for (const std::string& store : {url, "shards = ['" + single.url + "', '" + several.url + "']"}) {
    const std::string said = restart_check(both, store);
    CAPTURE(said);
    CHECK(said.contains("synchronous_standby_names does not list it"));
    CHECK(said.contains("set `require_standby = false`"));
  }
  CHECK_FALSE(restart_check(both, url + "require_standby = false").contains("standby"));
  CHECK_FALSE(restart_check(both, "url = '" + single.url + '\'').contains("standby"));
}

TEST_CASE("require_standby answers nothing that an emptied setting has released from its wait") {
  const replicated_pair both;
  const each_route route{both};
  each_request requests{route.options()};
  server_options to = with_standby(route.options());
  {
    const frozen standby = cut_off_standby(both);
    requests.start();
    requests.await_backends(both);

    both.set_standby_names("");

    requests.check_all_fail("has no synchronous standby");
  }
  check_fails(open_servers(to), "synchronous_standby_names");
  both.set_standby_names("*");
  both.await_standby();
  CHECK(must(opened(to)->read({"new"})).value == "2");
}

TEST_CASE("require_standby answers waiting requests when the standby confirms, despite a reload") {
  const replicated_pair both;
  const each_route route{both};
  each_request requests{route.options()};
  {
    const frozen standby = cut_off_standby(both);
    requests.start();
    requests.await_backends(both);
    both.set_standby_names("ANY 1 (*)");
  }
  requests.check_all_succeed();
}

TEST_CASE("require_standby takes no cancelled wait for a confirmation") {
  const replicated_pair both;
  each_request requests{options_of(both)};
  const frozen standby = cut_off_standby(both);
  requests.start();
  requests.await_backends(both);

  both.sql("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE wait_event = 'SyncRep'");

  requests.check_all_fail("cancelled");
}

TEST_CASE("require_standby does not trust a setting that the checkpointer has yet to load") {
  const replicated_pair both;
  const each_route route{both};
  both.set_standby_names("");
  both.sql("CHECKPOINT");
  const frozen checkpointer{
      both.sql("SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")};
  both.set_standby_names("*");
  both.await_standby();
  each_request requests{route.options()};
  const frozen standby = cut_off_standby(both);
  server_options careless = route.options();
  REQUIRE_MESSAGE(put(*opened(careless), {"b", 0, "on one server"}), "the server does not wait");

  requests.start(1s);

  requests.check_all_fail("synchronous standby");
}

TEST_CASE("require_standby hides the unreplicated commits of a restarted primary") {
  replicated_pair both;
  server_options to = with_standby(options_of(both));
  const auto node = opened(to);
  both.standby().kill();
  servers::wait_until("no standby",
                      [&] { return backends(both, "backend_type = 'walsender'") == 0; });
  auto waiting = std::async(std::launch::async, [&] { return put(*node, {"a", 0, "1"}); });
  servers::wait_until("the commit", [&] { return backends(both, "wait_event = 'SyncRep'") == 1; });
  both.restart();
  CHECK_FALSE(waiting.get());
  REQUIRE(both.sql("SELECT count(*) FROM coppice_records") == "1");

  check_fails(open_servers(to), "has no synchronous standby");
  check_fails(read_postgresql_snapshot(to), "has no synchronous standby");
  check_fails(write_postgresql_snapshot(to), "has no synchronous standby");

  both.standby().start();
  both.await_standby();
  CHECK(must(opened(to)->read({"a"})).value == "1");
}

TEST_CASE("require_standby leaves no waiting backend when it connects to a cut-off primary") {
  const replicated_pair both;
  const each_route route{both};
  server_options to = with_standby(route.options());
  const frozen standby = cut_off_standby(both);

  check_fails(open_servers(to), "no synchronous standby has confirmed");

  CHECK(backends(both, "wait_event = 'SyncRep'") == 0);
}

TEST_CASE("require_standby names the one privilege that an ordinary role lacks") {
  const replicated_pair both;
  both.sql("CREATE ROLE coppice LOGIN PASSWORD '" + std::string{servers::postgresql::password} +
           "'; GRANT CREATE ON SCHEMA public TO coppice");
  server_options to = with_standby(options_of(both));
  to.url += "&user=coppice";
  check_fails(open_servers(to), "GRANT pg_read_all_stats");

  both.sql(
      servers::said_by("grep '^GRANT pg_read' " + source_path("docs/operating/postgresql.md")));

  restore(to, {{"restored", "1"}});
  CHECK(must(must(read_postgresql_snapshot(to))->next()).size() == 1);
  each_request requests{to};
  requests.start();
  requests.check_all_succeed();
}

TEST_CASE("require_standby keeps the connection after a change that is invalid") {
  const replicated_pair both;
  server_options to = with_standby(options_of(both));
  const auto node = opened(to);
  CHECK(put(*node, {std::string(1 << 20, 'k'), 0, "1"}).error().code() == coppice::errc::invalid);
  CHECK(must(put(*node, {"a", 0, "1"})) != 0);
}

}  // namespace
