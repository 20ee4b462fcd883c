// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/file.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdint>
#include <mutex>
#include <stdexcept>
#include <string>

/// Ports that no other test uses, for servers that must be told their port before they start. A
/// server that can report its port binds port 0 instead. examples/tickets/ports.sh describes the
/// leases.
namespace test_ports {

inline constexpr int first_port = 20'000;
inline constexpr int block_size = 100;
inline constexpr int blocks = 120;

/// Leases a block until this process exits, and returns its first port.
inline int lease_block() {
  for (int tried = 0; tried < blocks; ++tried) {
    const int first = first_port + (::getpid() + tried) % blocks * block_size;
    const std::string path = "/tmp/coppice-ports-" + std::to_string(first);
    if (::mkdir(path.c_str(), 0755) == 0) ::chmod(path.c_str(), 0755);  // whatever the umask is
    else if (errno != EEXIST) throw std::runtime_error("cannot create " + path);
    const int lock = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (lock < 0 && errno == EACCES) continue;
    if (lock < 0) throw std::runtime_error("cannot open " + path);
    if (::flock(lock, LOCK_EX | LOCK_NB) == 0) return first;
    ::close(lock);
  }
  throw std::runtime_error(
      "all ports from 20000 to 31999 are leased; end the tests that still run");
}

inline bool is_free(int port) {
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  address.sin_port = htons(static_cast<std::uint16_t>(port));
  const int probe = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  const bool bound = ::bind(probe, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0;
  ::close(probe);
  return bound;
}

/// Returns a free port of 127.0.0.1 that no earlier call has returned. Thread-safe.
inline int free_port() {
  static std::mutex mutex;
  static int next = 0;
  const std::lock_guard lock{mutex};
  for (;;) {
    if (next % block_size == 0) next = lease_block();
    const int port = next++;
    if (is_free(port)) return port;
  }
}

inline std::string free_address() { return "127.0.0.1:" + std::to_string(free_port()); }

}  // namespace test_ports
