// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/alarm_table_private.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/tcp/network_thread_private.hpp>
#include <coppice/runtime/wire/listener_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <string_view>

namespace coppice::http {

class connection;
using connection_table = detail::alarm_table<connection, std::chrono::steady_clock::time_point>;

/// The response to a client above `limits::connections`.
response too_many_connections();

/// State shared by a server and its connections. The network thread accepts and keeps time. A
/// listener shares it with its actor system, whose workers also serve the connections, so a
/// listener's callbacks must be thread-safe. Any other server has its own, which does everything.
struct server::implementation {
  struct counts_now {
    std::atomic<std::uint64_t> connections{0}, requests{0}, refused{0}, timeouts{0};
  };

  implementation(server_options given, handler to_call)
      : options(std::move(given)), handle(std::move(to_call)) {
    if (options.tls) {
      files.cluster = options.tls->cluster;
      files.tls = {options.tls->ca, options.tls->certificate, options.tls->key, false,
                   options.tls->crl};
      tls.emplace(files);
    } else if (!options.tls_certificate.empty()) {
      files.tls.certificate = options.tls_certificate;
      files.tls.key = options.tls_key;
      tls.emplace(files, wire::tls_authentication::server_only);
    }
  }

  result<std::string> where_to_listen();
  response answer(const request& asked) const;
  bool may_accept();
  void admit(unique_fd socket, std::string peer);
  /// False: `limit` connections remain open.
  bool make_room(std::size_t limit);
  bool make_room_to_refuse();
  void report_lack_of_descriptors();
  void keep_time();
  /// Refuses new connections and ends the streams. Requests are still served, each as the last of
  /// its connection.
  void begin_stop();
  /// After `begin_stop`: whether a request is probably on its way.
  bool expects_requests() const noexcept;
  bool keeps_connections() const noexcept { return !ending && !(drains && drains->is_draining()); }
  void note_activity(std::chrono::steady_clock::time_point now) noexcept;
  void count_stalled(const std::string& peer);
  void close_all();
  /// Calls a response's `afterwards`. The calls never overlap, and none runs on a worker.
  void follow_up(std::function<void()> call);
  void tell(const std::string& what) const {
    if (options.report) options.report(what);
  }
  std::shared_ptr<const wire::tls_context> tls_now();
  bool accepts_token(std::string_view authorization);

  const server_options options;
  const handler handle;
  later_handler handle_later;  ///< if set, used instead of `handle`
  // A listener sets these before `start`.
  std::shared_ptr<tcp::network_thread> network;  ///< null: `start` starts one
  std::shared_ptr<detail::buffer_budget> budget;  ///< null: buffers are not counted
  /// Gets the address of each client that the budget has disconnected.
  std::function<void(const std::string&)> on_released;
  std::function<void(const std::string&)> on_stalled;  ///< likewise for one that has not read
  const detail::drain_board* drains = nullptr;

  bool owns_network = false;
  std::atomic<bool> is_running{false};
  wire::socket_options files;
  bool loopback = true;
  std::string bound;

  // Only for the network thread.
  std::optional<wire::tls_files> tls;
  std::optional<wire::listener> acceptor;
  std::optional<boost::asio::steady_timer> timer;
  bool keeping_time = false;
  bool is_accept_paused = false;  ///< until the next tick
  bool stopping = false;
  bool lacks_descriptors = false;  ///< as of the last new connection
  bool is_token_unreadable = false;
  std::chrono::steady_clock::time_point next_credential_check{}, next_descriptor_warning{};
  std::vector<std::weak_ptr<connection>> surplus;  ///< above the limit, and will be refused

  // For any thread.
  connection_table open;
  std::atomic<std::size_t> admitted{0};  ///< those of `open` that are not surplus
  counts_now counted;
  std::atomic<bool> ending{false};  ///< queued requests are rejected
  /// So are new requests that would be answered later. A listener sets it once it has closed its
  /// idle connections.
  std::atomic<bool> refuses_requests{false};
  std::atomic<int> at_work{0};  ///< connections with a request that is answered later
  std::atomic<int> partly_read{0};  ///< connections with an incomplete body
  /// Roughly, of the last new connection, request or response.
  std::atomic<std::chrono::steady_clock::time_point> last_activity{};
  /// Until then, a stopping server may get connections whose handshakes had begun.
  std::atomic<std::chrono::steady_clock::time_point> handshakes_until{
      std::chrono::steady_clock::time_point::max()};
  std::atomic<std::size_t> queued_follow_ups{0};
  std::mutex handling_mutex;  ///< for starting that thread
  /// One thread, which runs `handle`, or a listener's `follow_up` calls.
  std::unique_ptr<boost::asio::thread_pool> handling;
};

}  // namespace coppice::http
