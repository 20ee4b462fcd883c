// SPDX-License-Identifier: BSD-3-Clause
// Real sockets and TLS. The client is the kernel's and OpenSSL's blocking API.
#include "actors.hpp"
#include "eventually.hpp"
#include "scratch.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/wire/address_private.hpp>
#include <coppice/runtime/wire/certificates.hpp>
#include <coppice/runtime/wire/openssl_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <sys/resource.h>
#include <sys/socket.h>

#include <array>
#include <csignal>
#include <future>
#include <optional>
#include <string>
#include <vector>

using namespace tcp_tests;
using namespace tools;

namespace {

namespace wire = coppice::wire;

struct certificates : scratch {
  certificates() {
    wire::create_authority(path, "fleet").value();
    wire::issue_certificate(path, "server", {.addresses = {"127.0.0.1"}}).value();
    for (const char* device : {"ann", "bob", "eve"}) wire::issue_certificate(path, device).value();
    revoke("eve.crt");
  }
  void revoke(const char* file) const { wire::revoke_certificates(path, {path / file}).value(); }
  tcp::listener_options for_listener(bool allows_1_2 = false) const {
    return {.tls_certificate = path / "server.crt",
            .tls_key = path / "server.key",
            .tls_ca = path / "ca.crt",
            .tls_crl = path / "ca.crl",
            .tls_allow_1_2 = allows_1_2};
  }
};

struct line_server {
  explicit line_server(tcp::listener_options options = {}, const char* at = "127.0.0.1:0") {
    options.address = at;
    options.delimiter = "\n";
    options.max_unsent_bytes = std::size_t{64} << 20;
    options.flush_timeout = 2min;
    tree.emplace(home, "top", [this, options](coppice::children& top) {
      listener = top.add<tcp::listener>(
          "listener", options, top.dynamic<scripted, tcp::accepted>("connections", &closes));
    });
    tree->wait_until_up(60s).value();
    address = state().address;
  }
  tcp::listener_state state() {
    return coppice::outside{home}.ask(listener, tcp::get_listener_state{}, 60s).value();
  }

  history closes;
  coppice::system home;
  tcp::listener::address listener;
  std::optional<coppice::supervised_tree> tree;
  std::string address;
};

class blocking_client {
 public:
  /// With `files`, it uses TLS, and the certificate of `device` unless that is empty.
  explicit blocking_client(const std::string& address, const certificates* files = nullptr,
                           const std::string& device = "ann", int version = TLS1_3_VERSION) {
    std::signal(SIGPIPE, SIG_IGN);
    const auto to = wire::look_up(wire::parse_place(address).value(), true).value().front();
    socket_.reset(::socket(to.family(), SOCK_STREAM | SOCK_CLOEXEC, 0));
    const timeval limit{60, 0};
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    REQUIRE(::connect(socket_.get(), to.get(), to.length) == 0);
    if (!files) return;
    tls_.reset(SSL_new(wire::ssl_context_ptr{SSL_CTX_new(TLS_client_method())}.get()));
    if (!device.empty()) {
      SSL_use_certificate_file(tls_.get(), (files->path / (device + ".crt")).c_str(),
                               SSL_FILETYPE_PEM);
      SSL_use_PrivateKey_file(tls_.get(), (files->path / (device + ".key")).c_str(),
                              SSL_FILETYPE_PEM);
    }
    SSL_set_fd(tls_.get(), socket_.get());
    SSL_set_max_proto_version(tls_.get(), version);
    // Only with TLS 1.2 does a client learn of a refusal during its handshake.
    REQUIRE((SSL_connect(tls_.get()) == 1 || version == TLS1_2_VERSION));
  }

  void write(const std::string& bytes) {
    if (tls_) SSL_write(tls_.get(), bytes.data(), static_cast<int>(bytes.size()));
    else ::send(socket_.get(), bytes.data(), bytes.size(), 0);
  }
  /// Until the end of the stream, or of a line.
  std::string read(bool to_end = true) {
    std::string all;
    for (std::array<char, 16'384> some{}; to_end || !all.ends_with('\n');) {
      const ssize_t count = tls_ ? SSL_read(tls_.get(), some.data(), static_cast<int>(some.size()))
                                 : ::recv(socket_.get(), some.data(), some.size(), 0);
      if (count <= 0) break;
      all.append(some.data(), static_cast<std::size_t>(count));
    }
    return all;
  }
  std::string ask(const std::string& line) {
    write(line + '\n');
    return read(false);
  }
  void half_close() {
    if (tls_) SSL_shutdown(tls_.get());
    else ::shutdown(socket_.get(), SHUT_WR);
  }
  void end_inside_record() {
    ::send(socket_.get(), "\x17\x03\x03\x01\x01part", 9, 0);
    ::shutdown(socket_.get(), SHUT_WR);
  }
  void reset() {
    const linger at_once{1, 0};
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    socket_.reset();
  }

 private:
  coppice::unique_fd socket_;
  wire::ssl_ptr tls_;
};

void greet_with_tls_1_2(int listening, const certificates& files) {
  std::signal(SIGPIPE, SIG_IGN);
  const timeval limit{60, 0};
  ::setsockopt(listening, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
  const coppice::unique_fd peer{::accept4(listening, nullptr, nullptr, SOCK_CLOEXEC)};
  const wire::ssl_ptr tls{SSL_new(wire::ssl_context_ptr{SSL_CTX_new(TLS_server_method())}.get())};
  SSL_use_certificate_file(tls.get(), (files.path / "server.crt").c_str(), SSL_FILETYPE_PEM);
  SSL_use_PrivateKey_file(tls.get(), (files.path / "server.key").c_str(), SSL_FILETYPE_PEM);
  SSL_set_max_proto_version(tls.get(), TLS1_2_VERSION);
  SSL_set_fd(tls.get(), peer.get());
  char first = 0;
  if (SSL_accept(tls.get()) == 1 && SSL_read(tls.get(), &first, 1) == 1)
    SSL_write(tls.get(), "welcome\n", 8);
}

}  // namespace

TEST_CASE("real connections get all their replies, however they end") {
  const certificates issued;
  for (const certificates* files : std::array<const certificates*, 2>{nullptr, &issued}) {
    line_server s{files ? files->for_listener() : tcp::listener_options{}};
    std::string lines = std::string(std::size_t{1} << 20, 'm') + '\n';
    for (int i = 0; i < 500; ++i) lines += std::to_string(i) + '\n';
    std::vector<blocking_client> peers;
    peers.reserve(4);
    while (peers.size() < 4) {
      peers.emplace_back(s.address, files).write(lines);
      peers.back().half_close();
    }
    for (blocking_client& peer : peers) CHECK((peer.read() == lines));
    CHECK(s.closes.text() == "peer_closed peer_closed peer_closed peer_closed");

    blocking_client talkative{s.address, files};
    talkative.write("send 20000000 and stop\n" + lines);
    CHECK(talkative.read().size() == 20'000'001);

    blocking_client abrupt{s.address, files};
    CHECK(abrupt.ask("ping") == "ping\n");
    abrupt.reset();
    CHECK(eventually_equals([&] { return s.state().connections; }, 0));
    CHECK(s.closes.text().ends_with("none broken"));

    blocking_client last{s.address, files};
    last.write("send 20000000 and stop\n");
    CHECK(eventually_contains([&] { return s.closes.text(); }, "broken none"));
    const auto stopping = std::async(std::launch::async, [&s] { s.home.stop(2min); });
    CHECK(last.read().size() == 20'000'001);
  }
}

TEST_CASE("only clients with a valid certificate get an actor") {
  int version = TLS1_3_VERSION;
  SUBCASE("TLS 1.3") {}
  SUBCASE("TLS 1.2") { version = TLS1_2_VERSION; }
  const certificates files, foreign;
  line_server s{files.for_listener(version == TLS1_2_VERSION)};
  const blocking_client stalled{s.address};
  blocking_client ann{s.address, &files, "ann", version}, bob{s.address, &files, "bob", version};
  CHECK(ann.ask("who").starts_with("ann@127.0.0.1:"));
  CHECK(blocking_client{s.address, &files, "", version}.ask("ping").empty());
  CHECK(blocking_client{s.address, &files, "eve", version}.ask("ping").empty());
  CHECK(blocking_client{s.address, &foreign, "ann", version}.ask("ping").empty());
  CHECK(blocking_client{s.address}.ask("ping") != "ping\n");

  files.revoke("ann.crt");
  CHECK(eventually_equals([&] { return s.closes.text(); }, "revoked"));
  CHECK(bob.ask("ping") == "ping\n");
  CHECK(blocking_client{s.address, &files, "bob", TLS1_2_VERSION}.ask("ping").empty() ==
        (version == TLS1_3_VERSION));
}

TEST_CASE("a connection that ends inside a TLS record is broken") {
  const certificates files;
  line_server s{files.for_listener()};
  blocking_client peer{s.address, &files};
  CHECK(peer.ask("ping") == "ping\n");
  peer.end_inside_record();
  CHECK(eventually_equals([&] { return s.closes.text(); }, "broken"));
}

TEST_CASE("an HTTP server refuses TLS 1.2, although a listener allows it with the same files") {
  const certificates files;
  coppice::http::server site{
      {.for_anyone = true,
       .tls_certificate = files.path / "server.crt",
       .tls_key = files.path / "server.key"},
      [](const coppice::http::request&) { return coppice::http::response{}; }};
  REQUIRE(site.start());
  const line_server beside{files.for_listener(true)};
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION})
    CHECK(
        blocking_client{site.address(), &files, "", version}.ask("GET / HTTP/1.0\r\n\r").empty() ==
        (version == TLS1_2_VERSION));
}

TEST_CASE("an outgoing connection verifies its server") {
  const certificates files;
  history seen;
  line_server s{files.for_listener()};
  const line_server misnamed{files.for_listener(), "127.0.0.2:0"};
  const line_server plain{{}, ("unix:" + (files.path / "socket").string()).c_str()};
  const auto leads_to = [&](tcp::connect_options options, const char* expected) {
    options.delimiter = "\n";
    options.connect_timeout = 50s;
    s.home.spawn<client>({.id = "client"}, &seen, options);
    return eventually_contains([&] { return seen.text(); }, expected);
  };
  const std::string ca = files.path / "ca.crt";
  CHECK(leads_to({.address = plain.address}, "@unix:"));
  CHECK(leads_to({.address = plain.address + "2"}, "nothing is listening"));
  CHECK(leads_to({.address = s.address,
                  .tls_certificate = files.path / "bob.crt",
                  .tls_key = files.path / "bob.key",
                  .tls_ca = ca},
                 "bob@127.0.0.1:"));
  CHECK(leads_to({.address = s.address, .tls = true}, "its certificate is refused"));
  CHECK(leads_to({.address = misnamed.address, .tls_ca = ca}, "IP address mismatch"));

  INFO("a server that has only TLS 1.2");
  const wire::bio_ptr port{BIO_new_accept("127.0.0.1:0")};
  REQUIRE(BIO_do_accept(port.get()) == 1);
  const int listening = static_cast<int>(BIO_get_fd(port.get(), nullptr));
  const std::string old = wire::to_string(wire::own_address(listening));
  const auto serving = std::async(std::launch::async, [&] {
    for (int i = 0; i < 3; ++i) greet_with_tls_1_2(listening, files);
  });
  CHECK(leads_to({.address = old, .tls_ca = ca}, "set `tls_allow_1_2`"));
  CHECK(leads_to({.address = old, .tls_allow_1_2 = true},
                 (old + ": its certificate is refused").c_str()));
  CHECK(leads_to({.address = old, .tls_ca = ca, .tls_allow_1_2 = true}, "welcome"));
}

TEST_CASE("a listener raises the limit on descriptors before the process runs out of them") {
  const line_server s;
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_NOFILE, &before) == 0);
  const rlimit few{64, before.rlim_max};
  REQUIRE(::setrlimit(RLIMIT_NOFILE, &few) == 0);
  std::vector<blocking_client> peers;
  while (peers.size() < 100) CHECK(peers.emplace_back(s.address).ask("ping") == "ping\n");
  ::setrlimit(RLIMIT_NOFILE, &before);
}
