// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "scratch.hpp"
#include "wire/odd_certificates.hpp"

#include <coppice/runtime/tcp/memory_network_private.hpp>
#include <coppice/runtime/tcp/tls_transport_private.hpp>

#include <openssl/err.h>

#include <array>
#include <cstdlib>
#include <memory>
#include <string>
#include <utility>
#include <vector>

/// Null without a sanitizer.
// NOLINTNEXTLINE(bugprone-reserved-identifier)
extern "C" std::size_t __sanitizer_get_current_allocated_bytes() __attribute__((weak));

/// Connects the TLS transport to plain OpenSSL, in memory and on one thread.
namespace tls_tests {

namespace tcp = coppice::tcp;
namespace wire = coppice::wire;
using context_ptr = std::shared_ptr<const wire::tls_context>;
using status = tcp::transport::status;
using wire::tls_authentication;
using wire::tls_versions;

/// Begins with ca.crt, and with server.crt for `stock.shop`.
struct credentials : tools::scratch {
  credentials() {
    authority.write(path / "ca.crt");
    authority.issue(path, "server", {.names = "DNS:stock.shop,IP:fe80::1"});
  }
  wire::tls_options of(const std::string& name = "server") const {
    return {path / "ca.crt", path / (name + ".crt"), path / (name + ".key")};
  }
  wire::tls_options trusting(const std::string& name = "ca") const {
    return {path / (name + ".crt"), {}, {}};
  }
  void run_openssl(const std::string& arguments) const {
    const std::string command = "cd '" + path.string() + "' && openssl " + arguments + " 2>log";
    const int exit_status = std::system(command.c_str());  // NOLINT(concurrency-mt-unsafe)
    REQUIRE_MESSAGE(exit_status == 0, text("log"));
  }
  /// For `stock.shop`. It is self-signed, unless `arguments` name an issuer.
  void make_leaf(const std::string& name, const std::string& arguments) const {
    run_openssl("req -x509 -config /dev/null -nodes -subj /CN=" + name + " -keyout " + name +
                ".key -out " + name +
                ".crt -addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:stock.shop " +
                arguments);
  }

  tools::odd_authority authority;
};

inline context_ptr client_context(const wire::tls_options& files) {
  std::vector<std::string> remarks;
  return wire::tls_context::load({.cluster = {}, .node = {}, .tls = files}, remarks,
                                 tls_authentication::as_client, tls_versions::from_1_2)
      .value();
}

/// `theirs` speaks exactly one version, accepts weak ciphers, and has the certificate in `files`.
struct connection {
  explicit connection(const wire::tls_options& files, int version = TLS1_3_VERSION) {
    const auto keep = [this](std::unique_ptr<tcp::transport> end) { ours = std::move(end); };
    const auto port = network.listen("127.0.0.1:1", {keep, {}});
    cable = std::move(network.connect("127.0.0.1:1", "").value());
    SSL* const ssl = theirs.get();
    SSL_set_min_proto_version(ssl, version);
    SSL_set_max_proto_version(ssl, version);
    SSL_clear_options(ssl, SSL_OP_NO_SSL_MASK);
    SSL_set_security_level(ssl, 0);
    REQUIRE(SSL_use_certificate_file(ssl, files.certificate.c_str(), SSL_FILETYPE_PEM) == 1);
    REQUIRE(SSL_use_PrivateKey_file(ssl, files.key.c_str(), SSL_FILETYPE_PEM) == 1);
    SSL_set_bio(ssl, BIO_new(BIO_s_mem()), BIO_new(BIO_s_mem()));
  }

  /// Both return the reason of a failed handshake, or "ok".
  std::string dial(context_ptr context, const std::string& host = "stock.shop") {
    ours = tcp::secure_outgoing(std::move(ours), std::move(context), host);
    SSL_set_accept_state(theirs.get());
    return exchange();
  }
  std::string accept(const wire::tls_options& files) {
    listen(files);
    return exchange();
  }
  void listen(const wire::tls_options& files) {
    ours = std::make_shared<tcp::tls_source>(files, tls_authentication::client_certificates,
                                             tls_versions::from_1_2, [](const auto&...) {})
               ->secure(std::move(ours));
    SSL_set_connect_state(theirs.get());
  }

  /// Makes more round trips than any handshake needs.
  std::string exchange() {
    for (int trip = 0; trip < 5; ++trip) {
      we_write({});
      they_read();
      carry(their_output());
    }
    return input == status::failed ? ours->failure() : ours->is_established() ? "ok" : "unfinished";
  }
  status we_write(std::string_view bytes) const { return ours->write(bytes); }
  void they_write(const std::string& bytes) const {
    REQUIRE(SSL_write(theirs.get(), bytes.data(), static_cast<int>(bytes.size())) > 0);
  }
  void they_read() {
    std::string arrived;
    cable->read(arrived);
    BIO_write(SSL_get_rbio(theirs.get()), arrived.data(), static_cast<int>(arrived.size()));
    std::array<char, 4'096> some{};
    for (std::size_t count = 0; SSL_read_ex(theirs.get(), some.data(), some.size(), &count) == 1;)
      they_got.append(some.data(), count);
    if (their_error == 0) their_error = ERR_GET_REASON(ERR_peek_error());
    ERR_clear_error();
  }
  std::string their_output() const {
    std::string bytes(BIO_ctrl_pending(SSL_get_wbio(theirs.get())), '\0');
    BIO_read(SSL_get_wbio(theirs.get()), bytes.data(), static_cast<int>(bytes.size()));
    return bytes;
  }
  void carry(std::string_view ciphertext) {
    cable->write(ciphertext);
    if (input == status::open) input = ours->read(we_got);
  }

  tcp::memory_network network{{}};
  std::unique_ptr<tcp::transport> ours, cable;
  wire::ssl_ptr theirs{SSL_new(wire::ssl_context_ptr{SSL_CTX_new(TLS_method())}.get())};
  std::string we_got, they_got;
  status input = status::open;
  int their_error = 0;
};

}  // namespace tls_tests
