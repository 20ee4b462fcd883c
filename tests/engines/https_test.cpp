// SPDX-License-Identifier: BSD-3-Clause
// `http::client` against OpenSSL's test server.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <sched.h>
#include <sys/mount.h>

#include <cstdlib>
#include <future>
#include <utility>

#include "servers.hpp"
#include "skip.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

result<http::response> fetch_trusting(const std::string& ca, const std::string& url) {
  coppice::system actors;
  outside caller{actors};
  http::client::address web;
  supervised_tree tree{actors, "site", [&](children& top) {
                         web = top.add<http::client>("web", http::client_options{.ca = ca});
                       }};
  REQUIRE(tree.wait_until_up(60s));
  return caller.ask(web, http::fetch{.url = url}, 60s);
}

/// Affects only the calling thread and the threads that it starts.
bool replace_system_authorities(const servers::fs::path& folder) {
  return ::unshare(CLONE_NEWNS) == 0 &&
         ::mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
         ::mount(folder.c_str(), "/etc/ssl/certs", nullptr, MS_BIND, nullptr) == 0;
}

}  // namespace

TEST_CASE("an HTTP client with a ca does not trust the system's authorities") {
  const servers::folder issuer, unrelated, trusted;
  servers::make_certificates(issuer);
  servers::make_certificates(unrelated);
  // OpenSSL looks authorities up by name, so the unrelated one needs a different name.
  servers::said_by("cd '" + unrelated.path.string() +
                   "' && openssl req -x509 -key ca.key -subj /CN=unrelated -out ca.crt");
  servers::fs::copy_file(issuer.path / "ca.crt", trusted.path / "ca-certificates.crt");
  servers::said_by("openssl rehash '" + trusted.path.string() + "'");
  const std::string address = "127.0.0.1:" + std::to_string(test_ports::free_port());
  const std::string url = "https://" + address;
  const servers::server site{{"openssl", "s_server", "-www", "-accept", address, "-cert",
                              issuer.path / "server.crt", "-key", issuer.path / "server.key"},
                             "",
                             issuer.path / "log"};
  servers::wait_until("an HTTPS server",
                      [&] { return bool{fetch_trusting(issuer.path / "ca.crt", url)}; });

  // NOLINTBEGIN(concurrency-mt-unsafe): no actor system runs between the requests
  for (const auto& [variable, path] : {std::pair{"SSL_CERT_FILE", issuer.path / "ca.crt"},
                                       std::pair{"SSL_CERT_DIR", trusted.path}}) {
    ::setenv(variable, path.c_str(), 1);
    CHECK(fetch_trusting("", url));
    CHECK_FALSE(fetch_trusting(unrelated.path / "ca.crt", url));
    ::unsetenv(variable);
  }
  // NOLINTEND(concurrency-mt-unsafe)

  auto ran = std::async(std::launch::async, [&] {
    if (!replace_system_authorities(trusted.path)) return false;
    CHECK(fetch_trusting("", url));
    const auto refused = fetch_trusting(unrelated.path / "ca.crt", url);
    REQUIRE_FALSE(refused);
    CHECK(refused.error().message().find("certificate") != std::string::npos);
    return true;
  });
  if (!ran.get()) skip_test("creating a mount namespace needs root");
}
