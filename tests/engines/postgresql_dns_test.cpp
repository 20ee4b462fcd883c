// SPDX-License-Identifier: BSD-3-Clause
// The PostgreSQL engine while names do not resolve. No test asks a real name server.
#include <coppice/runtime/engines/postgresql/host_resolver_private.hpp>

#include <atomic>
#include <cstdint>
#include <future>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "postgresql_tools.hpp"

using namespace postgresql_tools;

namespace {

/// Resolves every name to 127.0.0.1 while it works.
class fake_dns {
 public:
  enum class mode : std::uint8_t { working, silent, failing, without_names, without_first_name };

  ~fake_dns() { set(mode::failing); }

  void set(mode next) {
    state_->now = next;
    state_->now.notify_all();
  }
  int unanswered() const { return state_->unanswered; }
  /// Gives the options a URL with two names, and a resolver that asks this object.
  server_options attach(server_options to, int port) const {
    to.url = "postgresql://shop@/postgres?host=a.invalid,b.invalid&port=" + std::to_string(port);
    to.resolver = std::make_shared<pg::host_resolver>(
        [shared = state_](const std::string& name) { return shared->answer(name); });
    return to;
  }

 private:
  struct state {
    coppice::result<pg::ip_list> answer(const std::string& name) {
      if (now == mode::silent) ++unanswered;
      now.wait(mode::silent);
      if (now == mode::working || (now == mode::without_first_name && name != "a.invalid"))
        return pg::ip_list{"127.0.0.1"};
      if (now == mode::failing) return coppice::error{coppice::errc::unreachable, "try again"};
      return coppice::error{coppice::errc::not_found, "no such name"};
    }

    std::atomic<mode> now{mode::working};
    std::atomic<int> unanswered{0};
  };

  std::shared_ptr<state> state_ = std::make_shared<state>();
};

TEST_CASE("a silent name server delays no reply and prevents no reconnection") {
  const servers::postgresql one;
  fake_dns dns;
  server_options to = dns.attach(options_of(one), one.port());
  std::vector<std::string> log;
  restore(to, {{"a", "3"}});
  to.warn = [&log](const std::string& text) { log.push_back(text); };
  const auto node = opened(to);
  to.timeout = 2min;

  dns.set(fake_dns::mode::silent);
  std::future<coppice::result<record>> late;
  {
    const frozen backend{
        one.sql("SELECT pid FROM pg_stat_activity WHERE application_name = 'coppice/shop'")};
    late = std::async(std::launch::async, [&] { return node->read({"a"}); });
    servers::wait_until("a search for a newer primary", [&] { return dns.unanswered() == 2; });
  }
  CHECK(must(late.get()).value == "3");

  for (int i = 0; i < 3; ++i) opened(to);
  CHECK(dns.unanswered() == 2);
  dns.set(fake_dns::mode::failing);
  opened(to);
  REQUIRE(log.size() == 2);
  CHECK(log[0].find("DNS lookup") != std::string::npos);
}

TEST_CASE("a node reconnects only to its own store while all names seem not to exist") {
  const servers::postgresql one;
  fake_dns dns;
  server_options to = dns.attach(options_of(one), one.port());
  opened(to);
  dns.set(fake_dns::mode::without_names);
  opened(to);
  restore(options_of(one), {});
  CHECK_FALSE(open_servers(to));
}

TEST_CASE("the addresses of a missing name are not used while another name resolves") {
  const servers::postgresql one;
  fake_dns dns;
  server_options to = dns.attach(options_of(one), one.port());
  to.url += ',' + std::to_string(test_ports::free_port());  // only the first name has a server
  opened(to);
  dns.set(fake_dns::mode::without_first_name);
  check_fails(open_servers(to), R"("a.invalid" failed: no such name)");
  dns.set(fake_dns::mode::working);
  opened(to);
}

TEST_CASE("a node that stops does not wait for a name server") {
  fake_dns dns;
  dns.set(fake_dns::mode::silent);
  std::stop_source stop;
  server_options to =
      dns.attach({.url = {}, .cluster = "shop", .stop = stop.get_token()}, test_ports::free_port());
  auto opening = std::async(std::launch::async, [&to] { return open_servers(to); });
  servers::wait_until("the lookups", [&] { return dns.unanswered() == 2; });
  stop.request_stop();
  check_fails(opening.get(), "interrupted");
}

}  // namespace
