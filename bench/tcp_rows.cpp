// SPDX-License-Identifier: BSD-3-Clause
// The rows for TCP connections. One client measures each server, which runs in a process of its
// own.
//
//   bench_tcp_rows --list | ROW [OTP_MODULE_FOLDER] | --serve coppice|asio PORT
#include "background_process.hpp"
#include "peers/asio_echo.hpp"
#include "rows.hpp"

#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/tcp/listener.hpp>

#include <sys/epoll.h>
#include <sys/resource.h>

#include <array>
#include <iostream>
#include <stdexcept>
#include <string>
#include <vector>

namespace {

using namespace coppice::bench;
using coppice::unique_fd;
namespace tcp = coppice::tcp;

constexpr const char* host = "127.0.0.2";

class echo : public coppice::actor<tcp::frame> {
 public:
  explicit echo(const tcp::accepted& a) : socket_(a.socket) {}
  void on(const tcp::frame& f) { socket_.write(f.bytes); }

 private:
  tcp::socket socket_;
};

int serve_coppice(const std::string& port) {
  std::string name = "echo", quiet = "--log-level=warning";
  std::array arguments{name.data(), quiet.data()};
  const tcp::listener_options options{.address = host + (':' + port), .length_bytes = 2};
  return coppice::program{"echo", "Echoes frames."}.run(
      2, arguments.data(), [&](coppice::children& top) {
        top.add<tcp::listener>("listener", options,
                               top.dynamic<echo, tcp::accepted>("connections"));
      });
}

/// A server, and connections to it that each have at most one frame in flight.
class echo_run {
 public:
  /// The server's port is appended to `command`.
  explicit echo_run(strings command)
      : server_((command.push_back(std::to_string(port_)), command)) {
    await_start(command.front(), [this] { return static_cast<bool>(dial()); });
  }
  const background_process& server() const { return server_; }

  /// Each new connection has one frame echoed.
  void add_connections(std::size_t count) {
    for (std::size_t i = 0; i < count; ++i) {
      const int socket = sockets_.emplace_back(dial()).get();
      send_frame(socket);
      receive_frame(socket);
    }
  }

  void echo_frames(std::size_t count) {
    const unique_fd poller{::epoll_create1(EPOLL_CLOEXEC)};
    for (const unique_fd& socket : sockets_) {
      epoll_event wanted{EPOLLIN, {.fd = socket.get()}};
      ::epoll_ctl(poller.get(), EPOLL_CTL_ADD, socket.get(), &wanted);
      send_frame(socket.get());
    }
    std::array<epoll_event, 256> events{};
    for (std::size_t received = 0; received < count;) {
      const int ready = ::epoll_wait(poller.get(), events.data(), events.size(), 30'000);
      if (ready <= 0) throw std::runtime_error("the server has stopped answering");
      for (std::size_t i = 0; i < static_cast<std::size_t>(ready); ++i) {
        receive_frame(events.at(i).data.fd);
        if (++received + sockets_.size() <= count) send_frame(events.at(i).data.fd);
      }
    }
  }

 private:
  using frame = std::array<char, 2 + 64>;

  static frame frame_of(int socket) {
    return {0, 64, static_cast<char>(socket), static_cast<char>(socket >> 8)};
  }
  static void send_frame(int socket) {
    if (::send(socket, frame_of(socket).data(), sizeof(frame), MSG_NOSIGNAL) != sizeof(frame))
      throw std::runtime_error("a connection has failed; `ulimit -Hn` must be at least 18000");
  }
  static void receive_frame(int socket) {
    frame got{};
    if (::recv(socket, got.data(), got.size(), MSG_WAITALL) != sizeof got ||
        got != frame_of(socket))
      throw std::runtime_error("a frame was not echoed");
  }
  unique_fd dial() const {
    unique_fd socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    const sockaddr_in to{AF_INET, htons(port_), {::inet_addr(host)}, {}};
    const linger no_time_wait{1, 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_LINGER, &no_time_wait, sizeof no_time_wait);
    if (::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) != 0)
      socket.reset();
    return socket;
  }

  const std::uint16_t port_ = free_port(host);
  const background_process server_;
  std::vector<unique_fd> sockets_;
};

double frames_per_cpu_second(const strings& server) {
  constexpr std::size_t frames = 200'000;
  echo_run run{server};
  run.add_connections(1'000);
  run.echo_frames(frames / 10);
  const double before = run.server().cpu_seconds();
  run.echo_frames(frames);
  return frames / (run.server().cpu_seconds() - before);
}

double bytes_per_connection(const strings& server, std::size_t connections) {
  echo_run run{server};
  run.add_connections(10);
  const double before = run.server().resident_bytes();
  run.add_connections(connections);
  return (run.server().resident_bytes() - before) / static_cast<double>(connections);
}

strings own_server(const char* kind) { return {"/proc/self/exe", "--serve", kind}; }

/// Busy waiting is off, because it would count as OTP's CPU time.
strings otp_server(const std::string& folder) {
  return {"erl",      "+sbwt", "none", "+sbwtdcpu", "none",     "+sbwtdio", "none",
          "-noshell", "-pa",   folder, "-run",      "otp_echo", "main",     host};
}

int run_rows(const strings& words) {
  const std::string& row = words.at(0);
  if (row == "--serve" && words.at(1) == "coppice") return serve_coppice(words.at(2));
  const bool is_otp = words.size() == 2;
  const strings server = is_otp ? otp_server(words[1]) : own_server("coppice");
  if (row == "--serve") {
    serve_asio_echo(host, static_cast<std::uint16_t>(std::stoul(words.at(2))));
  } else if (row == "--list") {
    std::cout << "tcp_echo\ntcp_idle_1500\ntcp_idle_15000\n";
  } else if (row == "tcp_echo") {
    if (!is_otp) report_reference(row, frames_per_cpu_second(own_server("asio")), "frames/s");
    report(row, frames_per_cpu_second(server), "frames/s");
  } else {
    report(row, bytes_per_connection(server, std::stoul(row.substr(row.rfind('_') + 1))), "bytes");
  }
  return 0;
}

}  // namespace

int main(int argc, char** argv) try {
  rlimit files{};
  ::getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = std::min<rlim_t>(files.rlim_max, 65'536);
  ::setrlimit(RLIMIT_NOFILE, &files);
  return run_rows({argv + 1, argv + argc});
} catch (const std::exception& failure) {
  std::cerr << "bench_tcp_rows: " << failure.what() << '\n';
  return 1;
}
