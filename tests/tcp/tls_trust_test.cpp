// SPDX-License-Identifier: BSD-3-Clause
// Which servers an outgoing connection trusts, and when it reads its files.
#include "tls_peers.hpp"

#include <coppice/runtime/wire/tls_client_cache_private.hpp>

#include <doctest/doctest.h>

#include <sys/resource.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <future>

using namespace std::chrono_literals;
using namespace tls_tests;
using doctest::Contains;

namespace {

/// The system's authorities are the file `bundle` and the directory `hashed`, and start out empty.
struct client_machine : credentials {
  // NOLINTBEGIN(concurrency-mt-unsafe): no other thread runs
  client_machine() {
    std::filesystem::create_directory(path / "hashed");
    ::setenv("SSL_CERT_FILE", (path / "bundle").c_str(), 1);
    ::setenv("SSL_CERT_DIR", ((path / "none:").string() + (path / "hashed").string()).c_str(), 1);
  }
  ~client_machine() {
    ::unsetenv("SSL_CERT_FILE");
    ::unsetenv("SSL_CERT_DIR");
  }
  // NOLINTEND(concurrency-mt-unsafe)

  context_ptr context(const wire::tls_options& files, std::chrono::milliseconds now = {}) {
    return cache.get(files, tls_versions::only_1_3, now, remarks).value();
  }
  doctest::String dial(const wire::tls_options& files, const std::string& server = "server",
                       const std::string& host = "stock.shop") {
    return connection{of(server)}.dial(context(files), host).c_str();
  }

  const tools::odd_authority stranger{"an unrelated authority"};
  wire::tls_client_cache cache;
  std::vector<std::string> remarks;
};

}  // namespace

TEST_CASE("the system's authorities may be a bundle or a directory, and changes are noticed") {
  for (const char* file : {"bundle", "hashed/ca.crt"}) {
    client_machine m;
    const wire::tls_options with_certificate{{}, m.of().certificate, m.of().key};
    CHECK(m.dial({}) == Contains("unable to get local issuer"));
    CHECK(m.remarks.at(0).c_str() == Contains("bundle: No such file"));

    m.authority.write(m.path / file);
    m.run_openssl("rehash hashed");
    CHECK(m.dial({}) == "ok");
    CHECK(m.dial(with_certificate) == "ok");
    CHECK(m.context({}) == m.context({}));
    m.stranger.write(m.path / "other.crt");
    CHECK(m.dial(m.trusting("other")) == Contains("refused"));

    m.stranger.write(m.path / file);
    CHECK(m.dial({}) == Contains("refused"));
    CHECK(m.dial(with_certificate) == Contains("refused"));
  }
}

TEST_CASE("a lack of descriptors does not leave a context without authorities in the cache") {
  if (__sanitizer_get_current_allocated_bytes) return;  // UBSan's type checks need a pipe
  client_machine m;
  m.authority.write(m.path / "bundle");
  REQUIRE(m.dial(m.trusting()) == "ok");
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit none{0, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &none) == 0);
  const auto starved = m.cache.get({}, tls_versions::only_1_3, {}, m.remarks);
  ::setrlimit(RLIMIT_NOFILE, &before);
  CHECK_FALSE(starved);
  CHECK(m.dial({}) == "ok");
}

TEST_CASE("trusting a server's own certificate trusts no other host or certificate") {
  client_machine m;
  const std::string key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256";
  m.make_leaf("own", key);
  m.make_leaf("child", key + " -CA own.crt -CAkey own.key");
  m.authority.issue(m.path, "expired", {.from_hours = -2, .to_hours = -1});
  CHECK(m.dial(m.trusting("own"), "own") == "ok");
  CHECK(m.dial(m.trusting("server"), "server") == "ok");
  CHECK(m.dial(m.trusting("own"), "own", "other.shop") == Contains("hostname mismatch"));
  CHECK(m.dial(m.trusting("own"), "server") == Contains("refused"));
  CHECK(m.dial(m.trusting("own"), "child") == Contains("refused"));
  CHECK(m.dial(m.trusting("expired"), "expired") == Contains("expired"));
}

TEST_CASE("a final dot and an IPv6 zone are not part of the server's name") {
  client_machine m;
  connection c{m.of()};
  REQUIRE(c.dial(m.context(m.trusting()), "stock.shop.") == "ok");
  CHECK(std::string{SSL_get_servername(c.theirs.get(), TLSEXT_NAMETYPE_host_name)} == "stock.shop");
  CHECK(m.dial(m.trusting(), "server", "fe80::1%eth0") == "ok");
  for (const char* host : {"other.shop.", ".", "stock.shop..", "fe80::2%eth0"})
    CHECK(m.dial(m.trusting(), "server", host) == Contains("mismatch"));
}

TEST_CASE("a server's certificate may be larger than a node's") {
  client_machine m;
  tools::oddity large;
  for (int i = 0; i < 2'000; ++i) large.names += ",DNS:customer-" + std::to_string(i) + ".shop";
  m.authority.issue(m.path, "large", large);
  CHECK(m.dial(m.trusting(), "large") == "ok");
}

TEST_CASE("connections share a context until its files change") {
  client_machine m;
  auto simultaneous = std::async(std::launch::async, [&] { return m.context(m.of()); });
  const std::weak_ptr<const wire::tls_context> first = m.context(m.of());
  CHECK(simultaneous.get() == first.lock());
  CHECK(m.context(m.of(), 59min) == first.lock());
  CHECK(m.remarks.size() == 1);  // the certificate expires soon
  const context_ptr second = m.context(m.of(), 1h);
  CHECK(m.remarks.size() == 2);
  CHECK(first.expired());
  CHECK(m.cache.get(m.of(), tls_versions::from_1_2, 1h, m.remarks).value() != second);

  m.authority.issue(m.path, "server", {.to_hours = 48});
  CHECK(m.context(m.of(), 1h)->certificate_expiry() > second->certificate_expiry());
  m.stranger.write(m.path / "ca.crt");
  CHECK(m.dial(m.of()) == Contains("refused"));
  std::ofstream{m.path / "ca.crt"} << "damaged";
  CHECK_THROWS_WITH(m.context(m.of()), Contains("holds no certificate"));
  m.authority.write(m.path / "ca.crt");
  CHECK(m.dial(m.of()) == "ok");
}

TEST_CASE("more client certificates than the cache holds still share their authorities") {
  client_machine m;
  wire::tls_options files = m.of();
  const context_ptr first = m.context(files);
  for (std::size_t i = 0; i < wire::tls_client_cache::capacity; ++i) {
    files.certificate.insert(0, "/.");
    CHECK(SSL_CTX_get_cert_store(m.context(files)->get()) == SSL_CTX_get_cert_store(first->get()));
  }
  CHECK(first.use_count() == 1);
}
