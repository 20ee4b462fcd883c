// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/socket_core_private.hpp>
#include <coppice/runtime/wire/tls_client_cache_private.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <vector>

namespace coppice::tcp {
class network_thread;
}

namespace coppice::detail {

/// All TCP sockets of an actor system, and their network. It enforces their deadlines and memory
/// limits, tells them of drains, and flushes them when the system stops. Thread-safe.
class socket_registry {
 public:
  /// The first call starts the network and the actor `/coppice.tcp`. It throws `bad_result` if the
  /// system is stopping.
  static socket_registry& of(core& home);
  /// The thread that the system's TCP and HTTP listeners share. Requires real time, and throws
  /// like `of`.
  static std::shared_ptr<tcp::network_thread> thread_of(core& home);
  ~socket_registry() { close_all(); }

  tcp::network& network() noexcept { return *network_; }
  coppice::wire::tls_client_cache& tls_contexts() noexcept { return tls_contexts_; }
  /// Accepts `tcp::connect_request`.
  cell& service() noexcept { return *service_; }
  tcp::socket_ptr open(std::shared_ptr<tcp::socket_profile> profile,
                       std::unique_ptr<tcp::transport> link, tick handshake_deadline,
                       tcp::socket_core::handshake_handler then);
  /// False: there are no sockets, so no further call is needed until `open`.
  bool on_tick();

 private:
  void start(core& home);
  void start_thread(core& home);
  void flush_at_stop();
  void close_all();

  std::mutex start_mutex_;
  core* home_ = nullptr;
  cell_ptr service_;
  coppice::wire::tls_client_cache tls_contexts_;
  std::shared_ptr<tcp::network_thread> thread_;
  std::unique_ptr<tcp::network> network_;
  drain_board::registration following_;
  std::atomic<std::uint64_t> last_number_{0};
  std::atomic<std::size_t> placeless_{0};  ///< see `socket_core`
  std::mutex mutex_;  ///< for adding to `sockets_`, and for removing from it
  tcp::socket_table sockets_;
};

}  // namespace coppice::detail
