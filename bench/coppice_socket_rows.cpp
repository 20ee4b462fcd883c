// SPDX-License-Identifier: BSD-3-Clause
// WebSockets to an actor, beside a bare echo on Beast. Each server runs in another process.
#include "coppice_http_rows.hpp"
#include "coppice_served.hpp"

#include <coppice/runtime/http/routes.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <sys/resource.h>

#include <deque>
#include <thread>

#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"  // Beast 1.81 uses std::aligned_storage
#include <boost/beast/core/buffers_to_string.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/websocket/stream.hpp>
#pragma GCC diagnostic pop

namespace coppice::bench {

namespace socket_rows {

using boost::asio::ip::tcp;

struct echo {
  std::string text;
  using reply = std::string;
};
struct echoer : actor<echo> {
  std::string on(const echo& e) {
    return e.text == "memory" ? std::to_string(resident_bytes()) : e.text;
  }
};

/// Answers each frame with `text`, or else with the frame itself.
struct endpoint {
  explicit endpoint(tcp::socket connected) : socket(std::move(connected)) {
    socket.next_layer().set_option(tcp::no_delay{true});
  }
  void read() {
    frame.clear();
    socket.async_read(frame, [this](boost::system::error_code failed, std::size_t) {
      if (!failed) write();
    });
  }
  void write() {
    ++frames;
    socket.async_write(text.empty() ? frame.cdata() : boost::asio::buffer(text),
                       [this](boost::system::error_code failed, std::size_t) {
                         if (!failed) read();
                       });
  }
  double server_bytes() {
    socket.write(boost::asio::buffer(std::string_view{R"({"text":"memory"})"}));
    frame.clear();
    socket.read(frame);
    return std::stod(
        boost::beast::buffers_to_string(frame.data()).substr(std::size(R"({"reply":)")));
  }

  boost::beast::websocket::stream<tcp::socket, false> socket;
  boost::beast::flat_buffer frame;
  std::string_view text;
  std::uint64_t frames = 0;
};

constexpr int busy_sockets = 64, idle_sockets = 10'000;

void serve_bare(const tell& where) {
  boost::asio::io_context context{1};
  tcp::acceptor acceptor{context, {boost::asio::ip::address_v4::loopback(), 0}};
  where("127.0.0.1:" + std::to_string(acceptor.local_endpoint().port()));
  std::deque<endpoint> all;
  for (int i = 0; i < busy_sockets; ++i) all.emplace_back(acceptor.accept()).socket.accept();
  for (endpoint& each : all) each.read();
  context.run();
}

void serve_routes(const tell& where) {
  coppice::system home;
  const supervised_tree tree{
      home, "bench", [&](children& top) {
        http::routes api{{.streams = 2 * idle_sockets}};
        api.socket<echo>("/", top.add<echoer>("echo"));
        const http::listener_options options{"127.0.0.1:0", std::size_t{2} * idle_sockets};
        top.add<porter>(
            "porter",
            top.add<http::listener>("listener", options, top.add<http::router>("api", api)),
            &where);
      }};
  for (;;) std::this_thread::sleep_for(std::chrono::hours{1});
}

struct clients {
  endpoint& connect(const served& to) {
    const auto port =
        static_cast<std::uint16_t>(std::stoi(to.url().substr(to.url().rfind(':') + 1)));
    tcp::socket plain{context};
    plain.connect({boost::asio::ip::address_v4::loopback(), port});
    all.emplace_back(std::move(plain)).socket.handshake("127.0.0.1", "/");
    return all.back();
  }
  boost::asio::io_context context{1};
  std::deque<endpoint> all;
};

double frames_per_second(void (*serve)(const tell&)) {
  constexpr int seconds = 3;
  const served server{serve};
  clients load;
  for (int i = 0; i < busy_sockets; ++i) load.connect(server).text = R"({"text":"good day"})";
  for (endpoint& each : load.all) each.write();
  load.context.run_for(std::chrono::seconds{seconds});
  std::uint64_t frames = 0;
  for (const endpoint& each : load.all) frames += each.frames;
  return static_cast<double>(frames) / seconds;
}

}  // namespace socket_rows

void socket_echo(std::chrono::seconds) {
  report("socket_echo", socket_rows::frames_per_second(&socket_rows::serve_routes), "frames/s");
  report_reference("socket_echo", socket_rows::frames_per_second(&socket_rows::serve_bare),
                   "frames/s");
}

void socket_idle(std::chrono::seconds) {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  ::setrlimit(RLIMIT_NOFILE, &files);
  const served server{&socket_rows::serve_routes};
  socket_rows::clients load;
  const double before = load.connect(server).server_bytes();
  double after = 0;
  for (int i = 0; i < socket_rows::idle_sockets; ++i) after = load.connect(server).server_bytes();
  report("socket_idle", (after - before) / socket_rows::idle_sockets / 1'024, "KiB");
}

}  // namespace coppice::bench
