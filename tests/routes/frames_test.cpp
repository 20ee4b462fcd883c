// SPDX-License-Identifier: BSD-3-Clause
// The rules of RFC 6455, and flow control, on a real connection.
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <atomic>
#include <future>
#include <thread>

#include "eventually.hpp"

using namespace coppice;
using namespace std::chrono_literals;

constexpr std::size_t large_reply_bytes = 500'000;

struct echo {
  std::string t;
  using reply = std::string;
};
class echoer : public actor<echo> {
 public:
  explicit echoer(std::atomic<bool>* is_held) : is_held_(*is_held) {}
  task<std::string> on(const echo& e) {
    for (is_held_ = e.t == "hold"; is_held_;) {
      auto waiting = pause(1ms);
      co_await waiting;
    }
    if (e.t == "large") co_return std::string(large_reply_bytes, 'x');
    co_return e.t;
  }

 private:
  std::atomic<bool>& is_held_;
};

struct peer {
  /// With a `write_deadline`, the client connects to an `http::server`, which has that option.
  explicit peer(std::chrono::milliseconds ping_interval = 1min, const std::string& version = "13",
                std::chrono::milliseconds write_deadline = 0s) {
    ref<http::request> router;
    ref<http::get_listener_state> listener;
    tree.emplace(home, "echo", [&](children& top) {
      http::routes api{{.body_bytes = 120, .ping_interval = ping_interval}};
      api.socket<echo>("/", top.add<echoer>("echo", &is_held));
      router = top.add<http::router>("api", api);
      listener = top.add<http::listener>("listener", http::listener_options{"127.0.0.1:0"}, router);
    });
    tree->wait_until_up(30s).value();
    std::string at = outside{home}.ask(listener, http::get_listener_state{}, 30s).value().address;
    if (write_deadline > 0s) {
      server = std::make_unique<http::server>(
          http::server_options{.limits = {.write_deadline = write_deadline}, .for_anyone = true},
          [this, router](const http::request& r) {
            http::response answer = outside{home}.ask(router, r, 30s).value();
            output.set_value(answer.records);
            return answer;
          });
      server->start().value();
      at = server->address();
    }
    const auto port = static_cast<std::uint16_t>(std::stoi(at.substr(at.find(':') + 1)));
    address = {AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
    const timeval patience{30, 0};
    ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    REQUIRE(connects(socket));
    write(
        "GET / HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: WebSocket\r\n"
        "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\nSec-WebSocket-Version: " +
        version + "\r\n\r\n");
    for (int i = 0; i < 1'000 && !head.ends_with("\r\n\r\n"); ++i) head += read(1);
  }
  ~peer() { is_held = false; }
  bool connects(const unique_fd& from) const {
    return ::connect(from.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
  }
  bool is_listening() const { return connects(unique_fd{::socket(AF_INET, SOCK_STREAM, 0)}); }
  bool write(const std::string& bytes) const {
    return ::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL | MSG_DONTWAIT) ==
           std::ssize(bytes);
  }
  std::string read(std::size_t size) const {
    std::string bytes(size, '\0');
    const auto got = size == 0 ? 0 : ::recv(socket.get(), bytes.data(), size, MSG_WAITALL);
    REQUIRE((got >= 0 || errno != EAGAIN));
    return got == std::ssize(bytes) ? bytes : "";
  }
  /// The opcode and the payload, or a close frame's code. Empty at the end of the connection.
  std::string next() const {
    const std::string start = read(2);
    if (start.empty()) return "";
    const std::string payload = read(static_cast<unsigned char>(start[1]));
    if (start[0] != '\x88') return std::to_string(start[0] & 15) + ' ' + payload;
    return std::to_string(payload.at(0) * 256 + static_cast<unsigned char>(payload.at(1)));
  }
  /// With a mask of zeros.
  static std::string frame(char first, const std::string& payload) {
    return std::string{first, static_cast<char>(0x80 | payload.size()), 0, 0, 0, 0} + payload;
  }
  /// Lets the server's kernel take megabytes, as it does when they are in flight on a long path.
  void lift_unsent_limit() const {
    const int bytes = 1 << 30;
    for (int descriptor = 0; descriptor < 1'024; ++descriptor) {
      sockaddr_in at{};
      socklen_t size = sizeof at;
      if (::getsockname(descriptor, reinterpret_cast<sockaddr*>(&at), &size) == 0 &&
          at.sin_port == address.sin_port)
        ::setsockopt(descriptor, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
    }
  }
  void hold() const {
    write(frame('\x81', R"({"t":"hold"})"));
    REQUIRE(tools::eventually([this] { return is_held.load(); }));
  }
  /// Waits until the server has read its input and checked its deadlines. Its thread does both
  /// before it closes a connection that was opened after a tick was due.
  void await_tick() const {
    std::this_thread::sleep_for(http::server_clock::tick);
    const unique_fd probe{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    REQUIRE(connects(probe));
    ::shutdown(probe.get(), SHUT_WR);
    char byte = 0;
    REQUIRE(::recv(probe.get(), &byte, 1, 0) == 0);
  }
  void advance(std::chrono::milliseconds by) {
    time.advance(by);
    await_tick();
  }
  /// Whether the server releases the socket within 20 s of its clock, which is less than the
  /// default write deadline.
  bool is_released_in_time() {
    const auto is_released = [this] { return metrics::value(home, "coppice_http_sockets") == 0; };
    for (int i = 0; i < 20 && !is_released(); ++i) advance(1s);
    return tools::eventually(is_released);
  }

  http::manual_server_clock time;
  std::atomic<bool> is_held{false};
  coppice::system home;
  std::optional<supervised_tree> tree;
  std::promise<std::weak_ptr<http::stream>> output;  ///< of the socket on `server`
  std::unique_ptr<http::server> server;
  unique_fd socket{::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
  sockaddr_in address{};
  std::string head;
};

TEST_CASE_FIXTURE(peer,
                  "fragments are joined, pings are answered between them, and a close is echoed") {
  CHECK(head.find("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=") != std::string::npos);  // the example in 1.3
  write(frame('\x01', "{\"t\":\"\xc3") + frame('\x89', "hi") + frame('\x80', "\xa4\"}") +
        frame('\x8a', "") + frame('\x81', R"({"t":"b"})") + frame('\x88', "\x03\xe8"));
  for (const std::string expected :
       {"10 hi", "1 {\"reply\":\"\xc3\xa4\"}", R"(1 {"reply":"b"})", "1000", ""})
    CHECK(next() == expected);
  CHECK(peer{1min, "8"}.head.starts_with("HTTP/1.1 426"));
}

TEST_CASE("a frame that breaks a rule closes the socket with that rule's code") {
  const auto frame = &peer::frame;
  const std::string half(70, ' ');
  const std::vector<std::pair<std::string, std::string>> all{
      {"\x81\x02{}", "1002"},  // 5.1: no mask
      {frame('\xc1', "{}"), "1002"},  // 5.2: a reserved bit
      {frame('\x83', ""), "1002"},  // 5.2: a reserved opcode
      {frame('\x80', "{}"), "1002"},  // 5.4: a continuation of nothing
      {frame('\x01', "{") + frame('\x81', "}"), "1002"},  // 5.4: interleaved messages
      {frame('\x09', ""), "1002"},  // 5.5: a fragmented control frame
      {frame('\x88', "\x03\xed"), "1002"},  // 7.4.1: the reserved code 1005
      {frame('\x82', "{}"), "1003"},
      {frame('\x81', "\xff"), "1007"},  // 8.1
      {frame('\x01', half) + frame('\x80', half), "1009"}};
  for (const auto& each : all) {
    const peer client;
    client.write(each.first);
    CHECK(client.next() == each.second);
  }
}

TEST_CASE("a client that reads late gets its answer, although its next frame closes the socket") {
  for (const char opcode : {'\x81', '\x82'}) {
    peer client;
    client.lift_unsent_limit();
    std::string more;
    for (int i = 0; i < 300; ++i) more += peer::frame('\x81', std::string(100, ' '));
    client.write(peer::frame('\x81', R"({"t":"large"})") + peer::frame(opcode, "\xff") + more);
    constexpr std::size_t header_bytes = 10;
    REQUIRE_FALSE(client.read(header_bytes).empty());
    client.await_tick();
    // A wait beyond the grace period shows that the kernel reports the unacknowledged bytes.
    client.advance(1'500ms);
    client.write(more);
    constexpr std::size_t json_bytes = 12;
    CHECK(client.read(large_reply_bytes + json_bytes).ends_with("x\"}"));
    CHECK(client.next() == (opcode == '\x81' ? "1007" : "1003"));
  }
}

TEST_CASE_FIXTURE(peer, "a closed socket is released although its client keeps the connection") {
  SUBCASE("closed by the client") {
    write(frame('\x88', "\x03\xe8"));
    CHECK(next() == "1000");
  }
  SUBCASE("closed by the listener") {
    write(frame('\x82', ""));
    CHECK(next() == "1003");
  }
  CHECK(is_released_in_time());
}

TEST_CASE("a client that is still sending a frame need not answer a ping") {
  peer client{1s};
  for (const char byte : peer::frame('\x81', R"({"t":"x"})")) {
    client.advance(250ms);
    client.write({byte});
  }
  CHECK(client.next() == R"(1 {"reply":"x"})");
}

TEST_CASE("neither a ping nor a write times out behind answers that the client is reading") {
  peer client{1s, "13", 1'500ms};
  int frames = 4;
  SUBCASE("the answers fit into the send buffer") { client.lift_unsent_limit(); }
  SUBCASE("they do not") { frames = 20; }
  const int buffer_bytes = 65'536;  // or the kernel grows it until it holds the ping
  ::setsockopt(client.socket.get(), SOL_SOCKET, SO_RCVBUF, &buffer_bytes, sizeof buffer_bytes);
  for (int i = 0; i < frames; ++i) client.write(peer::frame('\x81', R"({"t":"large"})"));
  for (int i = 0; i < 30; ++i) {
    REQUIRE_FALSE(client.read(large_reply_bytes / 10).empty());
    client.advance(100ms);
  }
  CHECK(metrics::value(client.home, "coppice_http_socket_timeouts_total") == 0);
  CHECK(client.is_released_in_time());
  CHECK(metrics::value(client.home, "coppice_http_socket_timeouts_total") == 1);
}

TEST_CASE("a client that does not answer a ping is disconnected") {
  peer client{1s};
  client.await_tick();
  client.advance(1s);
  CHECK(client.next() == "9 ");
  CHECK(client.is_released_in_time());
  CHECK(client.next().empty());
  CHECK(metrics::value(client.home, "coppice_http_socket_timeouts_total") == 1);
}

TEST_CASE_FIXTURE(peer, "a slow actor stops the reading of its socket") {
  hold();
  std::string burst;
  for (int i = 0; i < 1'000; ++i) burst += frame('\x81', R"({"t":"x"})" + std::string(100, ' '));
  int bursts = 0;
  for (; bursts < 1'000 && write(burst); ++bursts) std::this_thread::sleep_for(2ms);
  CHECK(bursts < 1'000);
  is_held = false;
  CHECK(next() == R"(1 {"reply":"hold"})");
  CHECK(next() == R"(1 {"reply":"x"})");
}

TEST_CASE_FIXTURE(peer, "a listener that stops answers the frame in flight, and closes with 1001") {
  hold();
  tree->request_stop();
  for (int i = 0; i < 3'000 && is_listening(); ++i) std::this_thread::sleep_for(10ms);
  CHECK_FALSE(is_listening());
  is_held = false;
  CHECK(next() == R"(1 {"reply":"hold"})");
  CHECK(next() == "1001");
}

TEST_CASE("a stopping socket accepts no more events, whose backlog could displace its answer") {
  peer client{1min, "13", 30s};
  const auto output = client.output.get_future().get().lock();
  client.hold();
  client.server->refuse_more();
  for (int i = 0; i < 3'000 && !output->closed(); ++i) std::this_thread::sleep_for(10ms);
  CHECK_FALSE(output->push(R"({"event":1})"));
  client.is_held = false;
  CHECK(client.next() == R"(1 {"reply":"hold"})");
  CHECK(client.next() == "1001");
}
