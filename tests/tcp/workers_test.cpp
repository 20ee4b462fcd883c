// SPDX-License-Identifier: BSD-3-Clause
// TCP and HTTP listeners while their workers are blocked or busy. A blocked handler stays blocked
// until its test has seen the other work finish, so no check depends on the machine's speed.
#include "actors/gate.hpp"
#include "eventually.hpp"
#include "http/tools.hpp"
#include "scratch.hpp"

#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/server_clock_private.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/tcp/network_thread_private.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>
#include <coppice/runtime/wire/certificates.hpp>
#include <coppice/runtime/wire/openssl_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <csignal>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <future>
#include <iterator>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

using namespace std::chrono_literals;
using tools::eventually;
using tools::peer;

namespace {

namespace http = coppice::http;
namespace tcp = coppice::tcp;
namespace wire = coppice::wire;

/// What the handlers share with the test.
struct controls {
  void block() {
    ++blocked;
    release.wait();
  }

  gate release;
  std::atomic<int> blocked{0}, following_up{0}, followed_up{0}, counted_frames{0};
  std::atomic<bool> has_overlapped{false};
  std::shared_ptr<http::stream> news = std::make_shared<http::stream>();
};

class line_echo : public coppice::actor<tcp::frame> {
 public:
  line_echo(controls* test, const tcp::accepted& a) : test_(*test), socket_(a.socket) {}
  void on(const tcp::frame& f) {
    if (f.bytes == "block") test_.block();
    if (f.bytes.starts_with("count")) {
      std::this_thread::sleep_for(500us);  // so that the peer is faster
      ++test_.counted_frames;
      return;
    }
    socket_.write(f.bytes);
  }

 private:
  controls& test_;
  tcp::socket socket_;
};

class pages : public coppice::actor<http::request> {
 public:
  explicit pages(controls* test) : test_(test) {}
  http::response on(const http::request& r) {
    if (r.path == "/block") test_->block();
    if (r.path == "/news") return {.records = test_->news};
    http::response answer{.body = "page " + r.path + ';'};
    if (r.path.starts_with("/afterwards"))
      answer.afterwards = [test = test_, blocks = r.path.ends_with("block")] {
        if (++test->following_up > 1) test->has_overlapped = true;
        if (blocks) test->block();
        --test->following_up;
        ++test->followed_up;
      };
    return answer;
  }

 private:
  controls* test_;
};

struct spin {};
class spinner : public coppice::actor<spin> {
 public:
  void started() { send(self(), spin{}); }
  void on(const spin&) { send(self(), spin{}); }
};

/// Makes many actors ready at once, on its own worker.
class crowd : public coppice::actor<spin> {
 public:
  crowd(std::vector<coppice::ref<spin>> members, std::function<void()> on_spin)
      : members_(std::move(members)), on_spin_(std::move(on_spin)) {}
  void on(const spin&) {
    on_spin_();
    for (const coppice::ref<spin>& member : members_) send(member, spin{});
  }

 private:
  std::vector<coppice::ref<spin>> members_;
  std::function<void()> on_spin_;
};

std::string get(const std::string& path) { return "GET " + path + " HTTP/1.1\r\nHost: x\r\n\r\n"; }

bool echoes(peer& client, const std::string& line) {
  return client.send(line + '\n') && client.received(line + '\n');
}
bool serves(peer& client, const std::string& path) {
  return client.send(get(path)) && client.received("page " + path + ';');
}

/// It has no spare workers, which would hide the faults.
struct two_listeners {
  explicit two_listeners(unsigned workers, http::listener_options web = {})
      : home({.workers = workers, .spare_workers = 0}) {
    web.address = "127.0.0.1:0";
    tree.emplace(home, "top", [this, web](coppice::children& top) {
      lines = top.add<tcp::listener>(
          "lines", tcp::listener_options{.address = "127.0.0.1:0", .delimiter = "\n"},
          top.dynamic<line_echo, tcp::accepted>("connections", &test));
      site = top.add<http::listener>("site", web, top.add<pages>("pages", &test));
    });
    tree->wait_until_up(60s).value();
    coppice::outside caller{home};
    tcp_address = caller.ask(lines, tcp::get_listener_state{}, 60s).value().address;
    http_address = caller.ask(site, http::get_listener_state{}, 60s).value().address;
  }
  ~two_listeners() { test.release.open(); }

  void block_workers(int count) {
    for (int i = 0; i < count; ++i) {
      REQUIRE(blockers.emplace_back(tcp_address).send("block\n"));
      REQUIRE(eventually([&] { return test.blocked == std::ssize(blockers); }));
    }
  }

  controls test;
  coppice::system home;
  tcp::listener::address lines;
  coppice::ref<http::get_listener_state> site;
  std::optional<coppice::supervised_tree> tree;
  std::string tcp_address, http_address;
  std::vector<peer> blockers;
};

class tls_peer {
 public:
  explicit tls_peer(const std::string& address)
      : tls_(SSL_new(wire::ssl_context_ptr{SSL_CTX_new(TLS_client_method())}.get())) {
    std::signal(SIGPIPE, SIG_IGN);
    BIO* const socket = BIO_new_connect(address.c_str());
    SSL_set_bio(tls_.get(), socket, socket);
  }
  bool shakes_hands() { return SSL_connect(tls_.get()) == 1; }
  std::string ask(const std::string& request) {
    SSL_write(tls_.get(), request.data(), static_cast<int>(request.size()));
    std::array<char, 1'024> some{};
    const int count = SSL_read(tls_.get(), some.data(), static_cast<int>(some.size()));
    return {some.data(), static_cast<std::size_t>(std::max(count, 0))};
  }

 private:
  wire::ssl_ptr tls_;
};

std::ptrdiff_t entries_of(const char* folder) {
  return std::distance(std::filesystem::directory_iterator{folder}, {});
}

}  // namespace

TEST_CASE("while the polling worker blocks, another one serves the sockets") {
  two_listeners service{2};
  peer lines{service.tcp_address}, browser{service.http_address};
  REQUIRE(echoes(lines, "before"));
  service.block_workers(1);
  CHECK(echoes(lines, "meanwhile"));
  CHECK(serves(browser, "/meanwhile"));
}

TEST_CASE("a gathered reply leaves although the next frame's handler blocks") {
  for (const unsigned workers : {1U, 2U}) {
    two_listeners service{workers};
    peer client{service.tcp_address};
    REQUIRE(client.send("one\nblock\nthree\n"));
    CHECK(client.received("one\n"));
    CHECK(client.text() == "one\n");
    service.test.release.open();
    CHECK(client.received("one\nblock\nthree\n"));
  }
}

TEST_CASE("the replies to the frames of one read leave in one segment") {
  two_listeners service{1};
  peer client{service.tcp_address};
  // A preemption of the worker can split a batch, so one whole batch suffices.
  CHECK(eventually([&] {
    client.forget();
    const std::uint32_t before = client.data_segments();
    return echoes(client, "a\nb\nc\nd") && client.data_segments() == before + 1;
  }));
}

TEST_CASE("sockets are served although no worker is ever idle") {
  for (const int spinners : {1, 8}) {
    two_listeners service{1};
    for (int i = 0; i < spinners; ++i) service.home.spawn<spinner>({.id = std::to_string(i)});
    peer lines{service.tcp_address}, browser{service.http_address};
    for (int i = 0; i < 20; ++i) {
      REQUIRE(echoes(lines, std::to_string(i)));
      REQUIRE(serves(browser, '/' + std::to_string(i)));
    }
  }
}

TEST_CASE("a fast peer's actor takes its turn behind the other ready actors") {
  constexpr int members = 20;
  std::atomic<int> first{0}, last{0}, finished{0};
  two_listeners service{1};
  const std::atomic<int>& frames = service.test.counted_frames;
  std::vector<coppice::ref<spin>> all;
  all.reserve(members);
  for (int i = 0; i < members; ++i)
    all.emplace_back(service.home.spawn<crowd>({.id = std::to_string(i)},
                                               std::vector<coppice::ref<spin>>{}, [&] {
                                                 last = frames.load();
                                                 ++finished;
                                               }));
  const auto leader =
      service.home.spawn<crowd>({.id = "leader"}, all, [&] { first = frames.load(); });
  std::atomic<bool> is_over{false};
  const std::future<void> flood = std::async(std::launch::async, [&] {
    peer fast{service.tcp_address};
    const std::string frame = "count" + std::string(60'000, '.') + '\n';  // about one in each read
    for (int i = 0; i < 100'000 && !is_over && fast.send(frame);) ++i;
  });
  CHECK(eventually([&] { return frames > 10; }));
  for (int round = 1; round <= 10; ++round) {
    coppice::outside{service.home}.send(leader, spin{});
    CHECK(eventually([&] { return finished == round * members; }));
    CHECK(last - first <= 4 * members);
  }
  is_over = true;
}

TEST_CASE("while all workers block, a listener keeps its deadlines, refuses, and streams") {
  http::manual_server_clock clock;
  two_listeners service{2};
  peer follower{service.http_address};
  REQUIRE((follower.send(get("/news")) && follower.received("200 OK")));
  service.block_workers(2);

  peer waiting{service.http_address}, slow{service.http_address}, wrong{service.http_address};
  REQUIRE((waiting.send(get("/")) && slow.send("GET / HT") && wrong.send("?\r\n\r\n")));
  CHECK(wrong.received("400 Bad Request"));
  service.test.news->push("{\"new\":1}");
  CHECK(follower.received("{\"new\":1}"));
  const auto times_out = [&clock](peer& client) {
    return eventually([&] {
      clock.advance(1s);
      return client.receive(60ms);
    });
  };
  CHECK((times_out(waiting) && waiting.received("504 Gateway Timeout")));
  CHECK((times_out(slow) && slow.received("408 Request Timeout")));
  CHECK(service.test.blocked == 2);
}

TEST_CASE("TLS handshakes need no worker, and established connections are served beside them") {
  const tools::scratch files;
  wire::create_authority(files.path, "shop").value();
  wire::issue_certificate(files.path, "web").value();
  two_listeners service{
      2, {.tls_certificate = files.path / "web.crt", .tls_key = files.path / "web.key"}};
  tls_peer established{service.http_address};
  REQUIRE(established.shakes_hands());
  peer lines{service.tcp_address};

  std::atomic<bool> is_over{false};
  std::atomic<int> handshakes{0};
  std::array<std::future<void>, 4> burst;
  for (std::future<void>& client : burst)
    client = std::async(std::launch::async, [&] {
      while (!is_over && handshakes < 500 && tls_peer{service.http_address}.shakes_hands())
        ++handshakes;
    });
  CHECK(eventually([&] { return handshakes > 0; }));
  for (int i = 0; i < 20; ++i) {
    CHECK(established.ask(get("/a")).ends_with("page /a;"));
    CHECK(echoes(lines, std::to_string(i)));
  }
  is_over = true;
  service.block_workers(2);
  CHECK(tls_peer{service.http_address}.shakes_hands());
}

TEST_CASE("a listener's afterwards calls never overlap, and one that blocks holds no worker") {
  two_listeners service{1};
  peer first{service.http_address}, second{service.http_address}, third{service.http_address};
  REQUIRE(serves(first, "/afterwards/block"));
  REQUIRE(eventually([&] { return service.test.blocked == 1; }));
  CHECK(serves(second, "/afterwards"));
  CHECK(serves(third, "/plain"));
  CHECK(service.test.followed_up == 0);
  service.test.release.open();
  CHECK(serves(first, "/next"));
  CHECK(serves(second, "/next"));
  CHECK(service.test.followed_up == 2);
  CHECK_FALSE(service.test.has_overlapped);
}

TEST_CASE(
    "a stopping listener answers the requests that arrive before it closes their connections") {
  two_listeners service{2};
  peer browser{service.http_address};
  REQUIRE(serves(browser, "/before"));
  const auto network =
      coppice::detail::socket_registry::thread_of(coppice::detail::core_of(service.home));
  const std::jthread delay{[&] { network->call([&] { service.test.block(); }); }};
  CHECK(eventually([&] { return service.test.blocked == 1; }));
  coppice::detail::cell& listener = *coppice::detail_ref::get(service.site);
  listener.stop(coppice::exit_reason::shutdown(), listener.deadline_in(60'000));
  CHECK(eventually([&] { return listener.state() == coppice::detail::cell_state::stopping; }));
  CHECK(serves(browser, "/meanwhile"));
  service.test.release.open();
}

TEST_CASE("the bytes behind urgent data are read without further input") {
  two_listeners service{1};
  peer client{service.tcp_address};
  client.send_immediately();
  REQUIRE(client.send("block\n"));  // nothing is read until all of the following has arrived
  REQUIRE(eventually([&] { return service.test.blocked == 1; }));
  REQUIRE((client.send("be") && client.send("!", MSG_OOB) && client.send("hind\n")));
  service.test.release.open();
  CHECK(client.received("behind\n"));
}

TEST_CASE("each actor system has its own poller, which ends with it") {
  static_cast<void>(two_listeners{1});  // libraries may keep what they open at their first use
  const std::ptrdiff_t descriptors = entries_of("/proc/self/fd");
  {
    two_listeners lasting{1};
    {
      two_listeners blocked{1};
      blocked.block_workers(1);
      peer client{lasting.tcp_address};
      CHECK(echoes(client, "beside"));
    }
    peer client{lasting.http_address};
    CHECK(serves(client, "/after"));
  }
  CHECK(entries_of("/proc/self/fd") == descriptors);
}

TEST_CASE("four workers answer pipelined clients in order, while connections replace each other") {
  two_listeners service{4, {.connections = 4}};
  std::array<std::future<int>, 6> clients;
  for (std::future<int>& client : clients)
    client = std::async(std::launch::async, [&service] {
      int wrong = 0;
      for (int i = 0; i < 30; ++i) {
        peer lines{service.tcp_address}, browser{service.http_address};
        browser.send(get("/1") + get("/2") + get("/3"));
        wrong += echoes(lines, "a\nb\nc") && lines.text() == "a\nb\nc\n" ? 0 : 1;
        // It may be refused, or be replaced before its first request.
        const bool is_served = browser.received("page /3;");
        const std::string& text = browser.text();
        wrong += is_served && text.find("page /1;") > text.find("page /2;") ? 1 : 0;
        wrong += is_served == (text.find("200 OK") != std::string::npos) ? 0 : 1;
      }
      return wrong;
    });
  for (std::future<int>& client : clients) CHECK(client.get() == 0);
  peer last{service.http_address};
  CHECK(serves(last, "/last"));
}
