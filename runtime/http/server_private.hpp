// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/base/alarm_table_private.hpp>
#include <coppice/runtime/http/channel_private.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/wire/listener_private.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>
#include <boost/asio/thread_pool.hpp>
#include <chrono>
#include <string_view>

namespace coppice::http {

class connection;
using connection_table = detail::alarm_table<connection, std::chrono::steady_clock::time_point>;

/// Receives responses from other threads. It is closed when the server stops.
struct way_back::office {
  std::mutex guard;
  boost::asio::io_context* context = nullptr;
};

/// `address:port`, as in a URL.
std::string as_text(const boost::asio::ip::tcp::endpoint& at);

/// The response to a client above `limits::connections`.
response too_many_connections();

/// State shared by a server and its connections. Only atomic and constant members may be used
/// outside the I/O thread.
struct server::implementation {
  using tcp = boost::asio::ip::tcp;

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

  result<tcp::endpoint> where_to_listen();
  response answer(const request& asked) const;
  bool may_accept();
  void admit(int descriptor);
  bool make_room();
  bool make_room_to_refuse();
  void keep_time();
  void close_all();
  void tell(const std::string& what) const {
    if (options.report) options.report(what);
  }
  std::shared_ptr<const wire::tls_context> tls_now();
  bool accepts_token(std::string_view authorization);

  const server_options options;
  const handler handle;
  later_handler handle_later;  ///< if set, used instead of `handle`
  const std::shared_ptr<way_back::office> office = std::make_shared<way_back::office>();
  std::shared_ptr<detail::buffer_budget> budget;  ///< null: buffers are not counted
  std::function<void(const std::string&)> on_released;
  wire::socket_options files;
  std::optional<wire::tls_files> tls;
  bool loopback = true;
  std::string bound;
  boost::asio::io_context context{1};
  tcp protocol = tcp::v4();
  wire::listener acceptor{
      context,
      {[this](int descriptor, const std::string&) { admit(descriptor); },
       [this](const std::string& what) { tell(what); }, [this] { return may_accept(); }}};
  boost::asio::steady_timer timer{context};
  bool keeping_time = false;
  bool is_accept_paused = false;  ///< until the next tick
  bool stopping = false;
  bool is_token_unreadable = false;
  std::chrono::steady_clock::time_point next_credential_check{};
  connection_table open;
  std::set<connection*> surplus;  ///< those of `open` that are above the limit, and will be refused
  counts_now counted;
  std::thread thread;
  std::unique_ptr<boost::asio::thread_pool> handling;  ///< one thread, which runs the handler
  std::atomic<bool> ending{false};  ///< queued requests are rejected
  std::atomic<int> at_work{0};  ///< connections with a request that is answered later
};

}  // namespace coppice::http
