// SPDX-License-Identifier: BSD-3-Clause
// A node's store client, against a scripted store process.
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/store/sqlite/client_private.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <future>
#include <string>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>

#include "eventually.hpp"
#include "scratch.hpp"

using namespace std::chrono_literals;
using namespace coppice;
using namespace coppice::store;

namespace {

constexpr auto patience = 60s;

/// A client, and the store's end of its connection.
struct scripted_store {
  ~scripted_store() {
    io.stop();
    io_thread.join();
    watch->end();
    ::close(listening);
  }

  void accept(const welcome& greeting) {
    line.close();
    pollfd incoming{listening, POLLIN, 0};
    REQUIRE(::poll(&incoming, 1, patience / 1ms) == 1);
    line = framed_connection{::accept4(listening, nullptr, nullptr, SOCK_CLOEXEC)};
    hello from;
    REQUIRE(receive(from, patience));
    line.put(greeting);
    line.send();
  }

  template <class T>
  bool receive(T& message, std::chrono::milliseconds within) {
    while (!line.get(message)) {
      pollfd readable{line.socket(), POLLIN, 0};
      if (!line.is_open() || ::poll(&readable, 1, static_cast<int>(within.count())) != 1)
        return false;
      line.receive();
    }
    return true;
  }

  /// The next batch with changes. Earlier ones are the client's probes, and are answered.
  batch next_batch() {
    for (;;) {
      batch next;
      REQUIRE(receive(next, patience));
      if (!next.changes.empty()) return next;
      answer(next, 0);
    }
  }

  void answer(const batch& to, std::uint64_t version) {
    line.put(outcome{.changes = std::vector<written>(to.changes.size(), {version}),
                     .looks = std::vector<record>(to.looks.size())});
    line.send();
  }

  std::future<std::uint64_t> write(const std::string& key) {
    return std::async(std::launch::async, [this, key] {
      const auto reply = outside{home}.ask(client, change{key, 0, "value"}, patience);
      return reply ? reply->version : 0;
    });
  }

  tools::scratch folder;
  std::string socket = folder.path / "socket";
  int listening = listen_at(socket).value();
  framed_connection line;
  boost::asio::io_context io;
  std::shared_ptr<wire::socket_watch> watch = std::make_shared<wire::socket_watch>(io);
  std::thread io_thread{[this] {
    const auto keep_running = boost::asio::make_work_guard(io);
    io.run();
  }};
  std::shared_ptr<health> state = std::make_shared<health>();
  coppice::system home;
  address client = home.spawn<store_client>({.id = "client"}, socket, state, watch);
};

}  // namespace

TEST_CASE("a client sends its next batch while the previous one is in flight") {
  scripted_store s;
  s.accept(welcome{protocol, 1, "id", 8});
  auto first = s.write("a");
  const batch one = s.next_batch();
  auto second = s.write("b");
  const batch two = s.next_batch();

  s.answer(one, 11);
  s.answer(two, 12);

  CHECK(first.get() == 11);
  CHECK(second.get() == 12);
}

TEST_CASE("a client reconnects although requests keep arriving") {
  scripted_store s;
  s.accept(welcome{protocol, 1, "id", 8});
  const std::jthread load{[&s](const std::stop_token& stop) {
    while (!stop.stop_requested()) static_cast<void>(outside{s.home}.ask(s.client, look{"k"}, 1ms));
  }};
  batch sent;
  REQUIRE(s.receive(sent, patience));

  for (int restart = 0; restart < 3; ++restart) {
    s.accept(welcome{protocol, 2, "id", 8});
    CHECK(s.receive(sent, patience));
  }
}

TEST_CASE("a client refuses a store process of release 0.8, and says what to restart") {
  scripted_store s;
  // An outage is reported only when it has lasted for a while.
  CHECK(tools::eventually([&s] {
    s.accept(welcome{2, 1, "id", 8});
    batch sent;
    CHECK_FALSE(s.receive(sent, patience));
    return s.state->current().reason == other_protocol_text(s.socket);
  }));

  s.accept(welcome{protocol, 1, "id", 8});
  auto written = s.write("a");
  s.answer(s.next_batch(), 11);
  CHECK(written.get() == 11);
}
