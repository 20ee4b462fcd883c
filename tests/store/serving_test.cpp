// SPDX-License-Identifier: BSD-3-Clause
// The process that has a store, as nodes see it: over its socket.
#include <coppice/runtime/store/rewind_detector_private.hpp>
#include <coppice/runtime/store/sqlite/server_private.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <thread>

using namespace std::chrono_literals;
using namespace coppice::store;

namespace {

/// A store on a thread of its own.
struct served {
  served() {
    std::string name = std::filesystem::temp_directory_path() / "serving-XXXXXX";
    // Longer than a socket's path may be.
    folder = std::filesystem::path{::mkdtemp(name.data())} / std::string(120, 'x');
    std::filesystem::create_directory(folder);
    begin();
  }
  ~served() {
    end();
    std::filesystem::remove_all(folder.parent_path());
  }
  served(const served&) = delete;
  served& operator=(const served&) = delete;

  void begin() {
    auto opened = sqlite_file::open(file(), 1s);
    REQUIRE(opened);
    const auto listening = listen_at(socket_of(file()));
    REQUIRE(listening);
    REQUIRE(::pipe(stop) == 0);
    thread = std::thread{[this, f = std::move(*opened), socket = *listening]() mutable {
      server serving{std::move(f), socket};
      const auto ended = serving.run(stop[0]);
      ended_well = static_cast<bool>(ended);
      if (!ended) why = ended.error().message();
    }};
  }
  void end() {
    REQUIRE(::write(stop[1], "", 1) == 1);
    thread.join();
    for (const int fd : stop) ::close(fd);
    CHECK_MESSAGE(ended_well, why);
  }
  std::string file() const { return folder / "a.db"; }

  std::filesystem::path folder;
  int stop[2]{};
  std::thread thread;
  bool ended_well = false;
  std::string why;
};

/// A node that asks and waits.
struct asking {
  explicit asking(const served& of, std::uint64_t speaks = protocol)
      : line{dial(socket_of(of.file()))} {
    REQUIRE(line.is_open());
    line.put(hello{speaks, "alpha"});
    REQUIRE(next(greeted));
  }
  template <class T>
  bool next(T& into) {
    const auto until = std::chrono::steady_clock::now() + 10s;
    line.send();
    while (!line.get(into)) {
      if (!line.is_open() || std::chrono::steady_clock::now() > until) return false;
      pollfd one{line.socket(),
                 static_cast<short>(POLLIN | (line.has_more_to_write() ? POLLOUT : 0)), 0};
      ::poll(&one, 1, 100);
      line.send();
      line.receive();
    }
    return true;
  }
  outcome ask(const batch& b) {
    line.put(b);
    outcome o;
    REQUIRE(next(o));
    return o;
  }

  framed_connection line;
  welcome greeted;
};

}  // namespace

TEST_CASE("changes and looks are answered in order, and kept over the process's end") {
  served s;
  std::uint64_t version = 0, number = 0;
  {
    asking a{s};
    number = a.greeted.number;
    CHECK(number > 0);
    const outcome first =
        a.ask({.changes = {{"k", 0, "1"}, {"k", 7, "2"}}, .looks = {{"k"}, {"l"}}});
    REQUIRE(first.changes.size() == 2);
    version = first.changes[0].version;
    CHECK(version > number);
    CHECK(first.changes[1].version == 0);
    REQUIRE(first.looks.size() == 2);
    CHECK(first.looks[0].value == "1");
    CHECK(first.looks[1].version == 0);
    CHECK(a.ask({.changes = {{"k", version, "", true}}, .looks = {}}).changes[0].version > 0);
    CHECK(a.ask({.changes = {{"k", 1, "", true}}, .looks = {}}).changes[0].version == 0);
  }
  s.end();
  s.begin();
  asking again{s};
  CHECK(again.greeted.number > version);
  CHECK(again.ask({.changes = {}, .looks = {{"k"}}}).looks[0].version == version);
}

TEST_CASE("a read of the epoch key returns the file's identity, also after a restart") {
  served s;
  const auto current = [&s] {
    return asking{s}.ask({.changes = {}, .looks = {{std::string{epoch_key}}}}).looks.at(0).value;
  };
  const std::string identity = asking{s}.greeted.store_id;
  CHECK_FALSE(identity.empty());
  CHECK(current() == identity);
  asking{s}.ask({.changes = {{"a", 0, "1"}}, .looks = {}});
  s.end();
  s.begin();
  CHECK(current() == identity);
}

TEST_CASE("a node of release 0.8 is told why it is refused, and its writes are ignored") {
  const served s;
  asking old{s, 2};
  const outcome refusal = old.ask({.changes = {{"a", 0, "1"}}, .looks = {}});
  CHECK(coppice::errc{refusal.code} == coppice::errc::unreachable);
  CHECK(refusal.why == other_protocol_text(socket_of(s.file())));
  CHECK(asking{s}.ask({.changes = {}, .looks = {{"a"}}}).looks.at(0).version == 0);
}

TEST_CASE("batches that are in flight together are applied and answered in order") {
  const served s;
  asking a{s};
  REQUIRE(a.greeted.batches_in_flight > 1);
  const std::uint32_t batches = 3 * a.greeted.batches_in_flight;  // the surplus has to wait
  for (std::uint32_t i = 0; i < batches; ++i)
    a.line.put(batch{.changes = {{"k", 0, std::to_string(i)}, {std::to_string(i), 0, "v"}},
                     .looks = {{std::to_string(i)}, {"k"}}});
  for (std::uint32_t i = 0; i < batches; ++i) {
    outcome o;
    REQUIRE(a.next(o));
    CHECK((o.changes.at(0).version > 0) == (i == 0));
    CHECK(o.changes.at(1).version > 0);
    CHECK(o.looks.at(0).version == o.changes.at(1).version);
    CHECK(o.looks.at(1).value == "0");
  }
}

TEST_CASE("many nodes at a time, with more than a socket holds") {
  const served s;
  std::vector<std::unique_ptr<asking>> all;
  for (int i = 0; i < 20; ++i) all.push_back(std::make_unique<asking>(s));
  const std::string much(1'000'000, 'x');
  for (std::size_t i = 0; i < all.size(); ++i)
    all[i]->line.put(batch{.changes = {{std::to_string(i), 0, much}}, .looks = {{"0"}}});
  for (const auto& each : all) {
    outcome o;
    REQUIRE(each->next(o));
    CHECK(o.changes[0].version > 0);
  }
  CHECK(all[3]->ask({.changes = {}, .looks = {{"7"}}}).looks[0].value == much);
}

TEST_CASE("who says something else is cut off, and nobody else notices") {
  const served s;
  asking well{s};
  for (const std::string& rubbish :
       {std::string{"GET / HTTP/1.1\r\n\r\n"}, std::string{"\0\0\0\0", 4},
        std::string{"\2\0\0\0\xc1\xc1", 6}}) {
    const int socket = dial(socket_of(s.file()));
    REQUIRE(socket >= 0);
    REQUIRE(::write(socket, rubbish.data(), rubbish.size()) > 0);
    pollfd one{socket, POLLIN, 0};
    CHECK(::poll(&one, 1, 10'000) == 1);
    char c = 0;
    CHECK(::read(socket, &c, 1) <= 0);
    ::close(socket);
  }
  CHECK(well.ask({.changes = {{"k", 0, "1"}}, .looks = {}}).changes[0].version > 0);
}

TEST_CASE("one socket has one listener, and a dead one's is taken over") {
  const served s;
  const auto second = listen_at(socket_of(s.file()));
  REQUIRE_FALSE(second);
  CHECK(second.error().code() == coppice::errc::running);
  struct stat is {};
  REQUIRE(::stat(socket_of(s.file()).c_str(), &is) == 0);
  CHECK((is.st_mode & 0777) == 0600);
  const std::string other = s.folder / "b-socket";
  const auto first = listen_at(other);
  REQUIRE(first);
  ::close(*first);
  const auto next = listen_at(other);
  REQUIRE(next);
  ::close(*next);
}

TEST_CASE("the store process answers nothing while its file is missing, and then resumes") {
  const served s;
  asking before{s};
  REQUIRE(before.ask({.changes = {{"k", 0, "1"}}, .looks = {}}).changes[0].version > 0);
  std::filesystem::rename(s.file(), s.folder / "moved");
  before.line.put(batch{.changes = {{"l", 0, "2"}}, .looks = {}});
  outcome none;
  CHECK_FALSE(before.next(none));
  std::filesystem::rename(s.folder / "moved", s.file());
  const auto deadline = std::chrono::steady_clock::now() + 60s;
  do {
    before.line = framed_connection{dial(socket_of(s.file()))};
    before.line.put(hello{protocol, "alpha"});
  } while (!before.next(before.greeted) && std::chrono::steady_clock::now() < deadline);
  CHECK(before.ask({.changes = {}, .looks = {{"k"}}}).looks[0].value == "1");
}

TEST_CASE("a connection that reads one reply at a time does not keep the earlier ones") {
  int ends[2];
  REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) == 0);
  coppice::store::framed_connection sender{ends[0]}, receiver{ends[1]};
  std::string reply(1'000, 'x');
  for (int i = 0; i < 10; ++i) {
    sender.put(reply);
    sender.send();
    receiver.receive();
    REQUIRE(receiver.get(reply));
  }
  CHECK(receiver.input_buffer_size() < 2 * reply.size());
}
