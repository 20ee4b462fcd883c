// SPDX-License-Identifier: BSD-3-Clause
// A node's store client, against a scripted store process.
#include <coppice/actors/outside.hpp>
#include <coppice/actors/system.hpp>
#include <coppice/runtime/store/sqlite/client_private.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <fstream>
#include <future>
#include <map>
#include <string>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>

#include "folders.hpp"
#include "scratch.hpp"

using namespace std::chrono_literals;
using namespace coppice;
using namespace coppice::store;

namespace {

constexpr auto patience = 60s;

/// The greeting of a store process that accepts one batch at a time.
struct earlier_welcome {
  std::uint64_t protocol = 2, number = 0;
  std::string store_id{};
};

/// A client, and the store's end of its connection.
struct scripted_store {
  ~scripted_store() {
    io.stop();
    io_thread.join();
    watch->end();
    ::close(listening);
  }

  template <class Welcome>
  void accept(const Welcome& greeting) {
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
  coppice::system home;
  address client =
      home.spawn<store_client>({.id = "client"}, socket, std::make_shared<health>(), watch);
};

/// The frames in tests/store/golden/welcome.txt, by name.
std::map<std::string, std::string> golden_frames() {
  std::ifstream file{source_path("tests/store/golden/welcome.txt")};
  std::map<std::string, std::string> frames;
  for (std::string name, hex; file >> name >> hex;)
    for (std::size_t i = 0; i < hex.size(); i += 2)
      frames[name] += static_cast<char>(std::stoi(hex.substr(i, 2), nullptr, 16));
  return frames;
}

template <class T>
T decoded(const std::string& frame) {
  std::array<int, 2> ends{};
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()) == 0);
  const framed_connection sender{ends[0]};
  framed_connection receiver{ends[1]};
  REQUIRE(::write(sender.socket(), frame.data(), frame.size()) == std::ssize(frame));
  receiver.receive();
  T message;
  REQUIRE(receiver.get(message));
  return message;
}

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

TEST_CASE("after a restart, an earlier store process gets the batches in order, one at a time") {
  scripted_store s;
  s.accept(welcome{protocol, 1, "id", 8});
  auto first = s.write("a");
  s.next_batch();
  auto second = s.write("b");
  s.next_batch();

  s.accept(earlier_welcome{.number = 2, .store_id = "id"});

  const batch one = s.next_batch();
  CHECK(one.changes.at(0).key == "a");
  batch premature;
  CHECK_FALSE(s.receive(premature, 50ms));
  s.answer(one, 11);
  const batch two = s.next_batch();
  CHECK(two.changes.at(0).key == "b");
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

TEST_CASE("the store's greeting is understood in both directions") {
  const auto frames = golden_frames();
  CHECK(decoded<welcome>(frames.at("release_6398330")).batches_in_flight == 1);
  const auto current = decoded<welcome>(frames.at("with_batches_in_flight"));
  CHECK(current.number == 5);
  CHECK(current.store_id == "id");
  CHECK(current.batches_in_flight == 8);
  CHECK(decoded<earlier_welcome>(frames.at("with_batches_in_flight")).store_id == "id");
}
