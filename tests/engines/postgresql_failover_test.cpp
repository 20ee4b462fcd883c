// SPDX-License-Identifier: BSD-3-Clause
// How nodes find a new PostgreSQL primary, and what they do until it has a standby.
#include <coppice/runtime/engines/postgresql/primary_choice_private.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <atomic>
#include <fstream>
#include <future>
#include <list>
#include <memory>
#include <optional>
#include <thread>

#include "postgresql_tools.hpp"

using namespace postgresql_tools;

namespace {

/// Accepts each connection and closes it, like a proxy whose server is down.
class closing_proxy {
 public:
  closing_proxy() {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    at.sin_port = htons(static_cast<std::uint16_t>(port_));
    REQUIRE(::bind(listener_, reinterpret_cast<sockaddr*>(&at), sizeof at) == 0);
    REQUIRE(::listen(listener_, 8) == 0);
    thread_ = std::thread{[this] {
      for (int client = 0; (client = ::accept4(listener_, nullptr, nullptr, SOCK_CLOEXEC)) >= 0;)
        ::close(client);
    }};
  }
  ~closing_proxy() {
    ::shutdown(listener_, SHUT_RDWR);
    thread_.join();
    ::close(listener_);
  }
  std::string address() const { return "127.0.0.1:" + std::to_string(port_); }

 private:
  const int port_ = test_ports::free_port();
  const int listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::thread thread_;
};

/// Publishes its fencing token while it runs, and 0 otherwise.
class token_holder : public coppice::singleton_actor<> {
 public:
  explicit token_holder(std::atomic<std::uint64_t>* token) : token_(token) {
    *token_ = fencing_token(*this);
  }
  ~token_holder() { *token_ = 0; }

 private:
  std::atomic<std::uint64_t>* token_;
};

/// Adds a standby that has a standby of its own. The returned options have a long connect timeout,
/// so that a test cannot pass by waiting for it.
server_options prepare_failover(servers::postgresql& all) {
  all.add_standby();
  all.add_cascading_standby();
  server_options to = with_standby(options_of(all));
  to.url += "&connect_timeout=600";
  return to;
}

void promote_with_standby(servers::postgresql& all) {
  all.promote();
  // A connection from before the promotion stays asynchronous.
  all.sql_on_standby(
      "SELECT pg_terminate_backend(pid) FROM pg_stat_replication WHERE sync_state <> 'sync'");
}

/// Connects until that succeeds, as a node does. If the successor answers late, an attempt goes to
/// the former primary, and must leave it again.
std::unique_ptr<database> reconnected(server_options& to) {
  std::unique_ptr<database> connection;
  servers::wait_until("the new primary", [&] {
    auto attempt = open_servers(to);
    if (attempt) connection = std::move(*attempt);
    else check_fails(attempt, "another server has become the primary");
    return connection != nullptr;
  });
  return connection;
}

TEST_CASE("the search for a primary waits for silent servers only while that can matter") {
  using states = std::vector<pg::server_state>;
  using enum pg::server_state::kind;
  const pg::primary_choice running{.min_timeline = 2, .needs_standby = true}, started{};

  CHECK(running.best(states{{primary, 2, true}, {primary, 3, true}, {primary, 3, true}}) == 1);
  CHECK(running.best(states{{primary, 3, false}, {primary, 2, true}}) == 1);
  CHECK(running.best(states{{unusable}, {primary, 1, true}, {primary, 2, false}}) == 2);

  CHECK(running.is_final(states{{silent}, {primary, 3, true}}, 0s));
  CHECK_FALSE(running.is_final(states{{silent}, {primary, 2, true}}, 0s));
  CHECK(running.is_final(states{{silent}, {primary, 2, true}}, 1s));
  CHECK_FALSE(running.is_final(states{{silent}, {primary, 3, false}}, 1s));
  CHECK_FALSE(started.is_final(states{{silent}, {primary, 3, true}}, 1s));
  CHECK(started.is_final(states{{unusable}, {unusable}}, 0s));
}

TEST_CASE("a host that accepts and closes does not end the search for the primary") {
  servers::postgresql one;
  const closing_proxy proxy;
  server_options to = options_of(one);
  to.url.insert(to.url.find('@') + 1, proxy.address() + ',');

  must(put(*opened(to), {"a", 0, "1"}));
  CHECK(must(opened(to)->read({"a"})).value == "1");
  CHECK(must(must(read_postgresql_snapshot(to))->next()).size() == 1);

  one->kill();
  check_fails(open_servers(to), "port " + std::to_string(one.port()));
}

TEST_CASE("the search for the primary verifies the server's name") {
  servers::postgresql one;
  one.encrypt();
  server_options to = options_of(one);
  to.ca = one.file("ca.crt");
  const auto url_with = [&](const std::string& name) {
    const std::string host = name + ':' + std::to_string(one.port());
    return "postgresql://shop@" + host + ',' + host + "/postgres";
  };
  to.url = url_with("localhost");
  CHECK(open_servers(to));
  to.url = url_with("[::ffff:127.0.0.1]");
  check_fails(open_servers(to), "does not match host name");
}

TEST_CASE("a node leaves a silent primary as soon as its successor has a standby") {
  servers::postgresql all;
  server_options to = prepare_failover(all);
  const auto node = opened(to);
  must(put(*node, {"a", 0, "1"}));
  std::optional<frozen> fault;
  SUBCASE("frozen") {
    fault.emplace(std::to_string(all->id()) + ' ' +
                  all.sql("SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()"));
  }
  SUBCASE("cut off from its standby") {
    fault.emplace(all.sql("SELECT pid FROM pg_stat_replication"));
  }
  to.timeout = 2min;
  auto waiting = std::async(std::launch::async, [&] { return node->read({"a"}); });

  promote_with_standby(all);
  const auto promoted = std::chrono::steady_clock::now();

  check_fails(waiting.get(), "another server has become the primary");
  CHECK(must(reconnected(to)->read({"a"})).value == "1");
  CHECK(to.timeline == 2);
  MESSAGE("served " << (std::chrono::steady_clock::now() - promoted) / 1ms
                    << " ms after the promotion");
}

TEST_CASE("a node that connects while the successor is slow leaves the former primary again") {
  servers::postgresql all;
  server_options to = prepare_failover(all);
  must(put(*opened(to), {"a", 0, "1"}));
  const frozen cut_off{all.sql("SELECT pid FROM pg_stat_replication")};
  promote_with_standby(all);
  to.timeout = 2min;
  std::string successor;
  std::ifstream{all.file("standby/postmaster.pid")} >> successor;
  const std::string outlasted_search =
      "backend_start > '" + all.sql("SELECT now()") +
      "' AND backend_start < now() - interval '1 s' AND "
      "backend_type = 'client backend' AND application_name <> 'psql'";

  std::future<coppice::result<std::unique_ptr<database>>> attempt;
  {
    const frozen slow{successor};
    attempt = std::async(std::launch::async, [&] { return open_servers(to); });
    servers::wait_until("a connection to the former primary",
                        [&] { return backends(all, outlasted_search) > 0; });
  }

  check_fails(attempt.get(), "another server has become the primary");
  CHECK(must(reconnected(to)->read({"a"})).value == "1");
  CHECK(to.timeline == 2);
}

TEST_CASE("a former primary without a standby is reported as a former primary") {
  servers::postgresql one;
  server_options to = with_standby(options_of(one));
  check_fails(open_servers(to), "port " + std::to_string(one.port()));
  to.timeline = 2;
  check_fails(open_servers(to), "this node has used timeline 2");
}

TEST_CASE("require_standby refuses a promoted server that is alone") {
  servers::postgresql both;
  both.add_standby();
  server_options to = with_standby(options_of(both));
  opened(to);
  both.fail_over();
  check_fails(open_servers(to), "has no synchronous standby");
}

TEST_CASE("nodes outlast a missing standby, and their singleton starts again") {
  servers::postgresql both;
  both.add_standby();
  coppice::cluster_config config;
  config.cluster = {.name = "shop", .profile = coppice::cluster_profile::loopback};
  config.tls.insecure = true;
  for (const char* name : {"alpha", "beta", "gamma"})
    config.nodes.push_back({.name = name, .address = "unix:" + both.file(name)});
  config.store.url = both.url();
  config.store.password = options_of(both).password;
  coppice::node_options options;
  options.name = "shop";
  options.config = std::make_shared<const coppice::cluster_config>(config);
  options.log.level = coppice::log_level::off;
  std::atomic<std::uint64_t> token{0};
  const auto tree = [&](coppice::children& all) { all.singleton<token_holder>("holder", &token); };
  std::list<coppice::node> nodes;
  both.set_standby_names("");
  for (const coppice::node_config& each : config.nodes) {
    options.node = each.name;
    REQUIRE(nodes.emplace_back(options, tree).start());
  }
  both.set_standby_names("*");
  servers::wait_until("the singleton", [&] { return token != 0; });
  const std::uint64_t first = token;

  both.standby().kill();
  servers::wait_until("the end of its lease", [&] { return token == 0; });
  both.restart();  // the renewal is committed, and its reply is lost
  both.standby().start();

  servers::wait_until("the next singleton", [&] { return token > first; });
}

}  // namespace
