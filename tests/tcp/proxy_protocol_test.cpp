// SPDX-License-Identifier: BSD-3-Clause
// Listeners with `proxy_protocol`, in virtual time. engines/haproxy_test.cpp has a real proxy.
#include "actors.hpp"

#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/tcp/memory_network_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/testing/tcp.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

using namespace tcp_tests;
using namespace std::string_literals;
using coppice::testing::tcp_peer;

namespace {

using text_pairs = std::vector<std::pair<std::string, std::string>>;

struct proxied_service {
  proxied_service() { run.run_until_idle(); }

  void build(coppice::children& top) {
    const tcp::listener_options options{.delimiter = "\n", .proxy_protocol = true};
    top.add<tcp::listener>("listener", options,
                           top.dynamic<scripted, tcp::accepted>("connections", &closes));
  }
  tcp_peer connect(const std::string& bytes, std::size_t piece = 100'000) {
    tcp_peer peer{run.system(), {.delimiter = "\n", .name = "ann"}};
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      peer.write_raw(bytes.substr(at, piece));
      run.run_until_idle();
    }
    return peer;
  }
  void check_last_close(const char* reason, const std::string& details) {
    run.run_until_idle();
    const doctest::String line = run.logged().back().c_str();
    CHECK(line == doctest::Contains(reason));
    CHECK(line == doctest::Contains(details.c_str()));
  }

  history closes;
  coppice::testing::executor run;
  coppice::supervised_tree tree{run.system(), "top",
                                [this](coppice::children& top) { build(top); }};
};

std::string binary_header(char command, char family, const std::string& body) {
  return "\r\n\r\n\0\r\nQUIT\n"s + command + family + static_cast<char>(body.size() / 256) +
         static_cast<char>(body.size() % 256) + body;
}

const std::string two_ports = "\xff\xfe\x23\x28";
const std::string ipv4_body = "\xc0\0\2\7\xc0\0\2\1"s + two_ports;
const std::string ipv6_body =
    "\x20\1\x0d\xb8" + std::string(11, '\0') + std::string(17, '\7') + two_ports;

}  // namespace

TEST_CASE("a peer in virtual time sends its PROXY header as raw bytes") {
  proxied_service s;
  tcp_peer peer = s.connect("");
  peer.write_raw("PROXY TCP4 192.0.2.7 192.0.2.1 4711 9000\r\n");
  peer.write("who");
  s.run.run_until_idle();
  CHECK(peer.read() == strings{"ann@192.0.2.7:4711"});
}

TEST_CASE("the actor gets the client's address and all bytes after the PROXY header") {
  const std::string proxy = "127.0.0.1:";
  const std::string largest_tlv = "\4\xff\xf0" + std::string(0xfff0, '\n');
  proxied_service s;
  for (const auto& [header, address] :
       text_pairs{{"PROXY TCP4 192.0.2.7 192.0.2.1 65535 0\r\n", "192.0.2.7:65535"},
                  {"PROXY TCP6 2001:DB8:0:0:0:0:0:7 ::1 1 2\r\n", "[2001:db8::7]:1"},
                  {"PROXY UNKNOWN\r\n", proxy},
                  {"PROXY UNKNOWN " + std::string(91, 'x') + "\r\n", proxy},
                  {binary_header(0x21, 0x11, ipv4_body), "192.0.2.7:65534"},
                  {binary_header(0x21, 0x11, ipv4_body + largest_tlv), "192.0.2.7:65534"},
                  {binary_header(0x21, 0x21, ipv6_body), "[2001:db8::7]:65534"},
                  {binary_header(0x21, 0x31, std::string(216, '/')), proxy},
                  {binary_header(0x21, 0x00, ""), proxy},
                  {binary_header(0x20, 0x00, ""), proxy},
                  {binary_header(0x20, 0x11, ipv4_body), proxy}})
    for (const std::size_t piece : {1 + header.size() / 200, 2 * header.size()}) {
      const strings replies = s.connect(header + "who\nPROXY UNKNOWN\r\n", piece).read();
      REQUIRE(replies.size() == 2);
      CHECK(replies[0].substr(4, address.size()) == address);
      CHECK(replies[1] == "PROXY UNKNOWN\r");
    }
}

TEST_CASE("a missing or invalid PROXY header closes the connection before it has an actor") {
  proxied_service s;
  for (const auto& [bytes, details] :
       text_pairs{{"PI", "does not begin with a PROXY protocol header"},
                  {"\x16\3\1", "does not begin with a PROXY protocol header"},
                  {"PROXY UNKNOWN " + std::string(92, 'x') + "\r\n", "no CRLF"},
                  {"PROXY \r\n", "not TCP4"},
                  {"PROXY TCP4 ::1 ::1 1 2\r\n", "source"},
                  {"PROXY TCP4 192.0.2.07 192.0.2.1 1 2\r\n", "source"},
                  {"PROXY TCP4 192.0.2.7\0x 192.0.2.1 1 2\r\n"s, "source"},
                  {"PROXY TCP4 192.0.2.7 192.0.2.1 65536 2\r\n", "source"},
                  {"PROXY TCP4 192.0.2.7 192.0.2.1 01 2\r\n", "source"},
                  {"PROXY TCP4 192.0.2.7 192.0.2.1 1\r\n", "destination"},
                  {"PROXY TCP4 192.0.2.7 192.0.2.1 1 2 \r\n", "destination"},
                  {binary_header(0x31, 0x11, ipv4_body), "version or command"},
                  {binary_header(0x22, 0x11, ipv4_body), "version or command"},
                  {binary_header(0x21, 0x41, ipv4_body), "family or transport"},
                  {binary_header(0x21, 0x13, ipv4_body), "family or transport"},
                  {binary_header(0x21, 0x21, ipv6_body.substr(1)), "too short"}}) {
    s.connect("").half_close();  // a health check, which is no failure
    s.check_last_close("peer_closed", "127.0.0.1");
    CHECK(s.connect(bytes).is_closed());
    s.check_last_close("handshake_failed", details);
  }
  s.connect("PROXY TCP4").half_close();
  s.check_last_close("handshake_failed", "within its PROXY protocol header");
  CHECK(s.closes.text().empty());
}

TEST_CASE("a PROXY header that keeps arriving has 10 s in total") {
  proxied_service s;
  tcp_peer peer = s.connect("PROXY");
  s.run.advance(9s);
  peer.write_raw(" TCP4");
  CHECK_FALSE(peer.is_closed());
  s.run.advance(2s);
  CHECK(peer.is_closed());
  s.check_last_close("handshake_failed", "timed out");
}

TEST_CASE("a health check that resets without a PROXY header is no failure") {
  proxied_service s;
  auto& sockets = coppice::detail::socket_registry::of(coppice::detail::core_of(s.run.system()));
  auto& network = dynamic_cast<tcp::memory_network&>(sockets.network());
  network.connect("127.0.0.1:9000", "").value()->reset_on_close();
  s.check_last_close("peer_closed", "127.0.0.1");
}
