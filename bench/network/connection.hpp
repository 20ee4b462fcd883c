// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>

#include <openssl/ssl.h>

namespace coppice::bench::network {

/// All servers listen here. See `free_port` for why it is not 127.0.0.1.
inline constexpr const char* host = "127.0.0.2";

/// Owns a file descriptor.
class descriptor {
 public:
  explicit descriptor(int fd) : fd_(fd) {
    if (fd < 0) throw std::runtime_error("too many open files; `ulimit -Hn` must be 18000 or more");
  }
  ~descriptor() { ::close(fd_); }
  descriptor(const descriptor&) = delete;
  descriptor& operator=(const descriptor&) = delete;

  int get() const { return fd_; }

 private:
  int fd_;
};

/// A blocking client connection. Failures throw, and so does a server that is silent for 30 s.
class connection {
 public:
  /// With `tls`, it also completes a handshake, and accepts any certificate.
  explicit connection(std::uint16_t port, SSL_CTX* tls = nullptr) {
    set_option(SOL_SOCKET, SO_LINGER, linger{1, 0});  // leaves no port in TIME_WAIT
    set_option(SOL_SOCKET, SO_RCVTIMEO, timeval{30, 0});
    set_option(IPPROTO_TCP, TCP_NODELAY, 1);
    const sockaddr_in to{AF_INET, htons(port), {::inet_addr(host)}, {}};
    if (::connect(fd(), reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0)
      throw std::runtime_error("cannot connect to a server");
    if (!tls) return;
    tls_.reset(::SSL_new(tls));
    if (::SSL_set_fd(tls_.get(), fd()) != 1 || ::SSL_connect(tls_.get()) != 1)
      throw std::runtime_error("a TLS handshake has failed");
  }

  int fd() const { return socket_.get(); }

  void send(std::string_view bytes) {
    const int size = static_cast<int>(bytes.size());
    const ssize_t sent = tls_ ? ::SSL_write(tls_.get(), bytes.data(), size)
                              : ::send(fd(), bytes.data(), bytes.size(), MSG_NOSIGNAL);
    if (sent != size) throw std::runtime_error("cannot send to a server");
  }

  /// Waits for bytes, and appends them to `to`.
  void receive(std::string& to) {
    std::array<char, 4'096> bytes;
    const ssize_t count = tls_ ? ::SSL_read(tls_.get(), bytes.data(), bytes.size())
                               : ::recv(fd(), bytes.data(), bytes.size(), 0);
    if (count <= 0) throw std::runtime_error("a server has closed a connection, or is silent");
    to.append(bytes.data(), static_cast<std::size_t>(count));
  }

 private:
  template <class T>
  void set_option(int level, int name, const T& value) {
    ::setsockopt(fd(), level, name, &value, sizeof value);
  }

  descriptor socket_{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  std::unique_ptr<SSL, decltype(&::SSL_free)> tls_{nullptr, &::SSL_free};
};

}  // namespace coppice::bench::network
