// SPDX-License-Identifier: BSD-3-Clause
// TCP listeners behind HAProxy, with the manual's configuration.
#include "eventually.hpp"
#include "folders.hpp"
#include "ports.hpp"
#include "scratch.hpp"
#include "servers.hpp"
#include "tcp/actors.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/wire/certificates.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <fstream>
#include <iterator>
#include <string>

using namespace tcp_tests;
using namespace tools;

namespace {

/// The proxy connects from 127.0.0.2, so that its address differs from the client's.
std::string haproxy_configuration(const std::string& front, const std::string& back,
                                  const std::string& server_options) {
  std::ifstream page{source_path("docs/concepts/tcp-network.md")};
  std::string text{std::istreambuf_iterator<char>{page}, {}};
  text = text.substr(text.find("listen devices"));
  text.erase(text.find("```"));
  const auto replace = [&](const std::string& old, const std::string& with) {
    text.replace(text.find(old), old.size(), with);
  };
  replace("connect 5s", "connect 60s");
  replace(":7000", front);
  replace("10.0.0.1:9000", back);
  replace("10.0.0.2:9000", back);
  replace("send-proxy-v2", server_options + " source 127.0.0.2 inter 60s");
  return "global\n  maxconn 50\n  nbthread 1\n  max-spread-checks 1ms\n" + text;
}

void check_behind_haproxy(const std::string& server_options, bool uses_tls) {
  const scratch folder;
  INFO(server_options, ", TLS: ", uses_tls, "; ", folder.text("log"));
  tcp::listener_options back{
      .address = test_ports::free_address(), .delimiter = "\n", .proxy_protocol = true};
  tcp::connect_options front{
      .address = test_ports::free_address(), .delimiter = "\n", .connect_timeout = 50s};
  if (uses_tls) {
    coppice::wire::create_authority(folder.path, "fleet").value();
    coppice::wire::issue_certificate(folder.path, "server", {.addresses = {"127.0.0.1"}}).value();
    back.tls_certificate = folder.path / "server.crt";
    back.tls_key = folder.path / "server.key";
    front.tls_ca = folder.path / "ca.crt";
  }
  history closes, seen;
  coppice::system home;
  coppice::supervised_tree tree{home, "top", [&](coppice::children& top) {
                                  top.add<tcp::listener>(
                                      "listener", back,
                                      top.dynamic<scripted, tcp::accepted>("connections", &closes));
                                }};
  tree.wait_until_up(60s).value();
  const auto closed = [&](const char* reason) {
    return coppice::detail::core_of(home)
        .metrics
        .value("coppice_tcp_closed_total", {{"listener", "/top/listener"}, {"reason", reason}})
        .value_or(0);
  };

  const std::string root = servers::root_of("haproxy", "/usr/sbin/haproxy");
  const std::string file = folder.path / "haproxy.cfg";
  std::ofstream{file} << haproxy_configuration(front.address, back.address, server_options);
  const servers::server proxy{
      {root + "/usr/sbin/haproxy", "-db", "-f", file}, root, folder.path / "log"};
  REQUIRE(eventually(  // the first health check of each server
      [&] { return closed("peer_closed") + closed("broken") + closed("handshake_failed") >= 2; }));

  home.spawn<client>({.id = "client"}, &seen, front);
  CHECK(eventually_contains([&] { return seen.text(); }, "@127.0.0.1:"));
  CHECK(closed("handshake_failed") == 0);

  front.address = back.address;  // without the proxy
  home.spawn<client>({.id = "direct"}, &seen, front);
  CHECK(eventually_equals([&] { return closed("handshake_failed"); }, 1));
}

}  // namespace

TEST_CASE("behind HAProxy an actor sees its client's address and health checks are no failures") {
  for (const bool uses_tls : {false, true}) {
    check_behind_haproxy("send-proxy", uses_tls);
    check_behind_haproxy("send-proxy-v2 proxy-v2-options crc32c", uses_tls);
  }
  check_behind_haproxy("send-proxy-v2 check-ssl verify none", true);
}
