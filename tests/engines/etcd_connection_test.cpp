// SPDX-License-Identifier: BSD-3-Clause
// The gRPC connection to etcd: large messages, and servers that are silent or are not etcd.
#include "etcd_tools.hpp"
#include "tcp_relay.hpp"

using namespace etcd_tools;

namespace {

std::string address_of(const servers::etcd& server) {
  return servers_in(options_of(server).url).all.front();
}

int port_of(const servers::etcd& server) {
  const std::string address = address_of(server);
  return static_cast<int>(from_decimal(address.substr(address.rfind(':') + 1)));
}

std::string put_of(std::size_t bytes) {
  transaction write;
  write.put("key", std::string(bytes, 'v'));
  return write.text();
}

const std::string get_request = etcd_range{"key"}.text();

}  // namespace

TEST_CASE("large messages pass both ways, and a connection survives a request that is too large") {
  for (const bool has_tls : {false, true}) {
    CAPTURE(has_tls);
    const servers::etcd one{1, has_tls};
    server_options to = options_of(one);
    if (has_tls) {
      to.ca = one.file("ca.crt");
      to.certificate = one.file("client.crt");
      to.key = one.file("client.key");
    }
    etcd_connection line{to, address_of(one)};
    REQUIRE(line.post("KV/Txn", put_of(1'200'000), 60s));
    line.keep_connection();
    for (const std::size_t bytes : {1'800'000U, 9'000'000U}) {
      const auto refused = line.post("KV/Txn", put_of(bytes), 60s);
      CAPTURE(outcome(refused));
      CHECK(refused.error().code() == coppice::errc::invalid);
    }
    CHECK(first_entry(line.post("KV/Range", get_request, 60s).value()).value.size() == 1'200'000);

    line.max_response_bytes = 1'000'000;
    CHECK(line.post("KV/Range", get_request, 60s).error().code() == coppice::errc::overloaded);
  }
}

TEST_CASE("a silent connection to etcd times out, and is replaced unless it has to be kept") {
  const servers::etcd one{1};
  servers::tcp_relay relay{port_of(one)};
  etcd_connection line{options_of(one), "127.0.0.1:" + std::to_string(relay.port)};
  REQUIRE(line.post("KV/Range", get_request, 60s));
  bool is_kept = false;
  SUBCASE("replaced") {}
  SUBCASE("kept") {
    is_kept = true;
    line.keep_connection();
  }

  relay.forget_connections();

  check_contains(outcome(line.post("KV/Range", get_request, 200ms)), "timed out after 200 ms");
  CHECK(line.post("KV/Range", get_request, 60s).has_value() == !is_kept);
  CHECK(relay.accepted() == (is_kept ? 1 : 2));
}

TEST_CASE("a mistake in the TLS settings for etcd is reported with the setting to check") {
  const servers::etcd plain{1}, with_tls{1, true};
  const auto failure = [&](const servers::etcd& at, const char* ca, const char* certificate = "",
                           const char* key = "") {
    const auto file = [&](const std::string& name) {
      return name.empty() ? name : with_tls.file(name.c_str());
    };
    server_options to{.url = options_of(at).url,
                      .ca = file(ca),
                      .certificate = file(certificate),
                      .key = file(key),
                      .cluster = "shop"};
    return outcome(open_etcd(to));
  };
  check_contains(failure(with_tls, ""), "`ca` in [store] is set exactly if etcd uses TLS");
  check_contains(failure(plain, "ca.crt"), "`ca` in [store] is set exactly if etcd uses TLS");
  check_contains(failure(with_tls, "missing.crt"), "`ca` in [store] must name");
  check_contains(failure(with_tls, "ca.crt", "client.crt", "server.key"),
                 "`certificate` and `key`");
}

TEST_CASE("a node needs no JSON gateway in etcd") {
  const servers::folder here;
  const std::string root = servers::root_of("etcd-server", "/usr/bin/etcd");
  const std::string address = "127.0.0.1:" + std::to_string(test_ports::free_port());
  const servers::server server{
      {root + "/usr/bin/etcd", "--enable-grpc-gateway=false", "--data-dir", here.path / "data",
       "--listen-client-urls=http://" + address, "--advertise-client-urls=http://" + address,
       "--listen-peer-urls=http://127.0.0.1:" + std::to_string(test_ports::free_port())},
      root,
      here.path / "log"};
  server_options to{.url = "etcd://" + address, .cluster = "shop"};
  servers::wait_until("etcd", [&] { return open_etcd(to).has_value(); });
  CHECK(outcome(overwrite(*opened(to), "a", "1")) == "succeeded");
}

TEST_CASE("a message that is cut short is malformed, and its missing fields read as empty") {
  const std::string whole = etcd_request{}.number(1, 7).text(2, "text").bytes;
  CHECK(etcd_message{whole}.is_well_formed());
  const etcd_message cut{whole.substr(0, whole.size() - 1)};
  CHECK_FALSE(cut.is_well_formed());
  CHECK(cut.number(1) == 7);
  CHECK(cut.text(2).empty());
}
