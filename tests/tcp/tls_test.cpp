// SPDX-License-Identifier: BSD-3-Clause
// Versions, ciphers, and the ends of a TLS stream.
#include "tls_peers.hpp"

#include <coppice/runtime/wire/tls_private.hpp>

#include <doctest/doctest.h>

#include <openssl/conf.h>

#include <malloc.h>

#include <fstream>
#include <functional>
#include <span>

using namespace tls_tests;
using doctest::Contains;

namespace {

/// With both versions, as the client and as the server.
void for_each_connection(const std::function<void(connection&)>& check) {
  const credentials files;
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION})
    for (const bool dials : {false, true}) {
      CAPTURE(version);
      CAPTURE(dials);
      connection c{files.of(), version};
      REQUIRE((dials ? c.dial(client_context(files.of())) : c.accept(files.of())) == "ok");
      check(c);
    }
}

/// Takes the place of the system's openssl.cnf.
struct system_policy : tools::scratch {
  explicit system_policy(const char* lines) {
    OPENSSL_init_ssl(OPENSSL_INIT_LOAD_CONFIG, nullptr);
    std::ofstream{path / "cnf"} << "openssl_conf=a\n[a]\nssl_conf=b\n[b]\nsystem_default=c\n[c]\n"
                                << lines;
    REQUIRE(CONF_modules_load_file((path / "cnf").c_str(), nullptr, 0) == 1);
  }
  ~system_policy() { CONF_modules_finish(); }
};

constexpr const char* lax =
    "MinProtocol=TLSv1\nCipherString=ALL:eNULL:@SECLEVEL=0\n"
    "Options=ClientRenegotiation,SessionTicket\n";

/// Returns the stream's last progress.
wire::tls_stream::progress serve(wire::tls_stream& server, connection& client) {
  SSL_set_connect_state(client.theirs.get());
  auto made = wire::tls_stream::progress::more;
  for (int trip = 0; trip < 3 && made == wire::tls_stream::progress::more; ++trip) {
    client.they_read();
    const std::string flight = client.their_output();
    server.feed(std::as_bytes(std::span{flight}));
    made = server.handshake();
    const std::vector<std::byte> reply = server.take_output();
    client.we_write({reinterpret_cast<const char*>(reply.data()), reply.size()});
  }
  return made;
}

std::size_t heap_bytes() {
  return __sanitizer_get_current_allocated_bytes ? __sanitizer_get_current_allocated_bytes()
                                                 : ::mallinfo2().uordblks;
}

}  // namespace

TEST_CASE("TLS 1.2 has only forward-secret AEAD ciphers, with RSA and ECDSA certificates") {
  const system_policy policy{lax};
  const credentials files;
  files.make_leaf("rsa", "-newkey rsa:2048");
  for (const bool is_rsa : {false, true}) {
    const wire::tls_options server = files.of(is_rsa ? "rsa" : "server");
    const context_ptr client = client_context(files.trusting(is_rsa ? "rsa" : "ca"));
    const auto check = [&](const std::string& ciphers, const char* accepting,
                           const char* dialling) {
      CAPTURE(ciphers);
      connection in{files.of(), TLS1_2_VERSION}, out{server, TLS1_2_VERSION};
      REQUIRE(SSL_set_cipher_list(in.theirs.get(), ciphers.c_str()) == 1);
      REQUIRE(SSL_set_cipher_list(out.theirs.get(), ciphers.c_str()) == 1);
      CHECK(in.accept(server).starts_with(accepting));
      CHECK(out.dial(client).starts_with(dialling));
    };
    for (const char* good : {"ECDHE+AES128+AESGCM", "ECDHE+AES256+AESGCM", "ECDHE+CHACHA20"})
      check(good, "ok", "ok");
    check("ALL:eNULL:!ECDHE+AESGCM:!ECDHE+CHACHA20", "no shared cipher",
          "it ended TLS with the alert 'handshake failure'");
  }
  CHECK(connection{files.of(), TLS1_1_VERSION}.accept(files.of()) ==
        "it does not speak TLS 1.2 or 1.3");
}

TEST_CASE("TLS 1.2 is neither renegotiated nor resumed") {
  const system_policy policy{lax};
  for_each_connection([](connection& c) {
    if (SSL_version(c.theirs.get()) != TLS1_2_VERSION) return;
    if (SSL_is_server(c.theirs.get()) == 0)
      CHECK(SSL_SESSION_is_resumable(SSL_get_session(c.theirs.get())) == 0);
    REQUIRE(SSL_renegotiate(c.theirs.get()) == 1);
    SSL_do_handshake(c.theirs.get());
    c.exchange();
    CHECK(c.their_error == SSL_R_NO_RENEGOTIATION);
  });
}

TEST_CASE("the option for TLS 1.2 overrides the versions in openssl.cnf") {
  const system_policy policy{"MinProtocol=TLSv1.3\nProtocol=-TLSv1.2\n"};
  for_each_connection([](connection& c) { CHECK(c.ours->peer_name() == "server"); });
}

TEST_CASE("servers need TLS 1.3 by default, and trust only authorities") {
  const system_policy policy{lax};
  const credentials files;
  std::vector<std::string> remarks;
  for (const auto role : {tls_authentication::mutual, tls_authentication::server_only,
                          tls_authentication::client_certificates}) {
    wire::socket_options options{.cluster = "shop", .node = {}, .tls = files.of()};
    wire::tls_files loaded{options, role};
    REQUIRE(loaded.open(remarks));
    wire::tls_stream server{loaded.current(remarks), false, {}};
    connection old{files.of(), TLS1_2_VERSION};
    serve(server, old);
    CHECK(server.why() == "it does not speak TLS 1.3");
    CHECK(server.may_need_tls_1_2());

    options.tls.ca = options.tls.certificate;
    CHECK_FALSE(wire::tls_context::load(options, remarks, role));
  }
}

TEST_CASE("the key of TLS 1.2 is limited by bytes, and not by the number of records") {
  const credentials files;
  std::vector<std::string> remarks;
  const auto context =
      wire::tls_context::load({.cluster = {}, .node = {}, .tls = files.of()}, remarks,
                              tls_authentication::server_only, tls_versions::from_1_2);
  wire::tls_stream server{context.value(), false, {}, 3, wire::tls_stream::opening::silent};
  connection old{files.of(), TLS1_2_VERSION};
  REQUIRE(serve(server, old) == wire::tls_stream::progress::done);
  const std::vector<std::byte> full(wire::tls_stream::record_bytes);
  for (int i = 0; i < 30; ++i) CHECK(server.write(std::span{full}.first(1)));
  CHECK(ERR_peek_error() == 0);
  CHECK(server.write(full));
  CHECK(server.write(full));
  CHECK_FALSE(server.write(full));
  CHECK(server.why().c_str() == Contains("reconnect"));
}

TEST_CASE("a stream without close_notify may end between records, but not inside one") {
  for (const std::size_t cut : {0U, 1U, 4U, 5U, 6U, 50U})
    for_each_connection([cut](connection& c) {
      CAPTURE(cut);
      c.they_write("whole");
      c.exchange();
      c.they_write(std::string(100, 'x'));
      c.carry(c.their_output().substr(0, cut));
      c.cable->finish();
      CHECK(c.exchange().c_str() == Contains(cut == 0 ? "ok" : "truncated"));
      CHECK(c.input == (cut == 0 ? status::ended : status::failed));
      CHECK(c.we_got == "whole");
    });
}

TEST_CASE("a client's reset before the handshake is no failure") {
  const credentials files;
  connection c{files.of()};
  c.listen(files.of());
  c.cable->reset_on_close();
  c.cable.reset();
  CHECK(c.ours->read(c.we_got) == status::ended);
}

TEST_CASE("a TLS transport reads after it has finished, and sends nothing more") {
  for_each_connection([](connection& c) {
    const std::string request(std::size_t{64} * 1024, 'q');
    c.we_write(request);
    c.ours->finish();
    CHECK(c.ours->has_unsent());  // close_notify waits behind the request
    c.exchange();
    CHECK((c.they_got == request));
    CHECK(SSL_get_shutdown(c.theirs.get()) == SSL_RECEIVED_SHUTDOWN);

    // Both would normally get a response.
    if (SSL_version(c.theirs.get()) == TLS1_3_VERSION)
      SSL_key_update(c.theirs.get(), SSL_KEY_UPDATE_REQUESTED);
    else if (SSL_is_server(c.theirs.get()) == 1) SSL_renegotiate(c.theirs.get());
    c.they_write("reply");
    SSL_shutdown(c.theirs.get());
    for (const char byte : c.their_output()) {
      c.carry({&byte, 1});
      c.ours->finish();
    }
    CHECK(c.we_got == "reply");
    CHECK(c.input == status::ended);
    CHECK(c.we_write("late") == status::failed);
    CHECK_FALSE(c.ours->has_unsent());
    CHECK(c.cable->read(c.they_got) == status::ended);
  });
}

TEST_CASE("a TLS transport that has finished does not answer a handshake") {
  const credentials files;
  connection c{files.of()};
  c.listen(files.of());
  c.ours->finish();
  CHECK(c.exchange() == "unfinished");
  CHECK_FALSE(c.ours->has_unsent());
  CHECK(BIO_number_read(SSL_get_rbio(c.theirs.get())) == 0);
}

TEST_CASE("a TLS transport writes after the peer's close_notify") {
  for_each_connection([](connection& c) {
    if (SSL_version(c.theirs.get()) == TLS1_3_VERSION)
      SSL_key_update(c.theirs.get(), SSL_KEY_UPDATE_REQUESTED);
    c.they_write("request");
    SSL_shutdown(c.theirs.get());
    c.exchange();
    CHECK(c.we_got == "request");
    CHECK(c.input == status::ended);
    CHECK(c.we_write("reply") == status::open);
    c.ours->finish();
    c.exchange();
    CHECK(c.they_got == "reply");
    CHECK(SSL_shutdown(c.theirs.get()) == 1);
  });
}

TEST_CASE("an idle TLS connection keeps no record buffer") {
  const system_policy policy{"Groups=P-256\n"};  // a post-quantum key is almost as large
  const credentials files;
  const context_ptr context = client_context(files.trusting());
  for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
    const auto bytes_after = [&](const std::function<void(connection&)>& use) {
      std::array<std::unique_ptr<connection>, 8> all;
      for (auto& c : all) {
        c = std::make_unique<connection>(files.of(), version);
        REQUIRE(c->dial(context) == "ok");
        use(*c);
        c->exchange();
      }
      const std::size_t before = heap_bytes();
      for (const auto& c : all) c->ours.reset();
      return (before - heap_bytes()) / all.size();
    };
    constexpr std::size_t limit = std::size_t{30} * 1024;
    CHECK(bytes_after([](connection&) {}) < limit);
    CHECK(bytes_after([](connection& c) { c.ours->finish(); }) < limit);
    CHECK(bytes_after([](connection& c) {
            c.we_write(std::string(50'000, 'w'));
            c.they_write(std::string(50'000, 't'));
          }) < limit);
  }
}

namespace {

class acknowledgement_counter final : public tcp::transport {
 public:
  acknowledgement_counter(std::unique_ptr<transport> link, int& count)
      : link_(std::move(link)), count_(count) {}

  void acknowledge_input() override { ++count_; }
  status read(std::string& to) override { return link_->read(to); }
  status write(std::string_view& bytes) override { return link_->write(bytes); }
  void wait(tcp::direction, std::shared_ptr<waiter>) override {}
  void finish() override { link_->finish(); }
  void reset_on_close() override { link_->reset_on_close(); }
  bool is_delivered() override { return link_->is_delivered(); }
  std::string peer_address() const override { return link_->peer_address(); }
  std::string failure() const override { return link_->failure(); }

 private:
  const std::unique_ptr<transport> link_;
  int& count_;
};

}  // namespace

TEST_CASE("a server acknowledges the end of a handshake, which a client's first write awaits") {
  const credentials files;
  int acknowledgements = 0;
  connection in{files.of()};
  in.ours = std::make_unique<acknowledgement_counter>(std::move(in.ours), acknowledgements);
  REQUIRE(in.accept(files.of()) == "ok");
  CHECK(acknowledgements == 1);
}
