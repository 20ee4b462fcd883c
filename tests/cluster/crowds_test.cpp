// SPDX-License-Identifier: BSD-3-Clause
//
// Many at a time: of connections, of sessions, of messages from one bad node. The town goes on, and
// its log stays short and leaves nobody out.
#include "town.hpp"

#include <doctest/doctest.h>

#include <sys/wait.h>
#include <unistd.h>

using namespace coppice;
using namespace std::chrono_literals;
using namespace local;
using tools::connected_to;
using tools::raw_socket;
using tools::rlimit_guard;

TEST_CASE("a flood of anything by one bad node slows the others down and no more") {
  town t{{.tls = true, .lines_per_second = 5}};
  t.open_beta();
  const passers_by others{t};
  const auto one = t.enter();
  one->join();
  const handle to = one->resolve("/store");
  REQUIRE(to.number != 0);
  const auto flood = [&](const char* of, std::uint64_t times, const auto& each) {
    CAPTURE(std::string{of});
    bytes some;
    for (std::uint64_t i = 0; i < times; ++i) {
      some = std::move(some) + each(i);
      if (some.size() < 100'000 && i + 1 < times) continue;
      one->say(some);
      one->acknowledge();
      some.clear();
    }
    CHECK(one->answered());
  };
  const auto number = [&](const char* of, std::uint64_t times, const auto& each) {
    flood(of, times, [&](std::uint64_t i) { return pieces(each(i)); });
  };
  flood("heartbeats", 50'000, [](auto) { return frame(frame_kind::heartbeat); });
  flood("gossip", 20'000, [](auto) { return frame(frame_kind::gossip, raw({0xc1})); });
  number("garbage", 50'000, [](auto) { return bytes{std::byte{0xc1}}; });
  number("questions for what there is not", 50'000, [](std::uint64_t i) {
    return message(message_kind::resolve, {i + 1'000'000, 0, 0},
                   [&](auto& w) { w.text("/shop/" + std::to_string(i)); });
  });
  number("questions for what there is", 50'000, [](std::uint64_t i) {
    return message(message_kind::resolve, {i + 1'000'000, 0, 0}, [](auto& w) { w.text("/store"); });
  });
  number("credits", 50'000, [&](std::uint64_t i) {
    return message(message_kind::credit, {to.number, i, 1'000});
  });
  number("watches and the ends of them", 50'000, [&](std::uint64_t i) {
    return message(i % 2 ? message_kind::unwatch : message_kind::watch, {to.number}, [&](auto& w) {
      put_ref(w, 1, "/spy");
      if (i % 2 == 0) w.unsigned_integer(1);
      w.boolean(false);
    });
  });
  // One that is linked goes down with the session, which is what links are for.
  t.alpha->system->spawn<store>({.id = "linked"});
  const handle linked = one->resolve("/linked");
  number("links", 50'000, [&](std::uint64_t) {
    return message(message_kind::link, {linked.number}, [](auto& w) { put_ref(w, 1, "/spy"); });
  });
  number("forged sources with long names", 20'000, [&](std::uint64_t i) {
    return message(message_kind::watch, {9'999}, [&](auto& w) {
      put_ref(w, i + 10, '/' + std::string(3'000, 'x') + std::to_string(i));
      w.unsigned_integer(1);
      w.boolean(false);
    });
  });
  CHECK(t.alpha->cluster->traffic().proxies < 500);  // of their names, not of their number
  CHECK(one->still_there());
}

namespace {

/// How many offences the log accounts for: those with a line of their own, and those left out.
struct account {
  std::size_t lines = 0, told = 0;
};
account account_of(const town& t, const std::string& of, const std::string& left_out_of) {
  account a;
  const auto number_before = [](const std::string& line, std::string_view words) {
    const std::size_t end = line.find(words);
    if (end == std::string::npos) return std::size_t{0};
    const std::size_t begin = line.find_last_not_of("0123456789", end - 1) + 1;
    return static_cast<std::size_t>(std::stoull(line.substr(begin, end - begin)));
  };
  for (const std::string& line : t.said(of)) {
    ++a.lines;
    a.told += 1 + number_before(line, " similar suppressed");
  }
  for (const std::string& line : t.said(left_out_of)) {
    ++a.lines;
    a.told += number_before(line, " lines like the last ones");
  }
  return a;
}

}  // namespace

TEST_CASE("a thousand bad connections make a few lines in the log, and none of them is forgotten") {
  town t{{.lines_per_second = 5}};
  t.open_beta();
  const passers_by others{t};
  const auto begin = std::chrono::steady_clock::now();
  for (int i = 0; i < 1'000; ++i) {
    const raw_socket one = connected_to(t.address);
    one.send(text_of(repeated(0, 32)));
    CHECK(one.receive().empty());
  }
  const auto now = [&] { return account_of(t, "from 127.0.0.1:", "about connections that were"); };
  CHECK(eventually([&] { return now().told == 1'000; }));
  const auto seconds =
      std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - begin);
  // Five a second, the seconds at both ends, and a count for each.
  CHECK(now().lines <= static_cast<std::size_t>(6 * (seconds.count() + 2)));
}

TEST_CASE(
    "a thousand offences of a bad node make a few lines, and do not hide those of strangers") {
  town t{{.lines_per_second = 5}};
  t.open_beta();
  const passers_by others{t};
  const auto one = t.enter();
  one->join();
  for (int i = 0; i < 1'000; ++i) one->say(pieces(raw({0xc1})));
  const raw_socket stranger = connected_to(t.address);
  stranger.send(text_of(repeated(0, 32)));
  CHECK(t.named("from 127.0.0.1:", "a kind that does not exist"));
  const auto now = [&] { return account_of(t, "from node gamma at", "what node gamma has sent"); };
  CHECK(eventually([&] { return now().told == 1'000; }));
  CHECK(now().lines < 100);
}

TEST_CASE("a node that begins one session after another has few lines in the log as well") {
  town t{{.lines_per_second = 5}};
  t.open_beta();
  const passers_by others{t};
  const std::size_t before = open_descriptors();
  const auto begin = std::chrono::steady_clock::now();
  for (int i = 0; i < 200; ++i) {
    const auto one = t.enter();
    one->join();
    CHECK(one->answered());
  }
  const auto seconds =
      std::chrono::duration_cast<std::chrono::seconds>(std::chrono::steady_clock::now() - begin);
  CHECK(t.said("gamma").size() <= static_cast<std::size_t>(11 * (seconds.count() + 2)));
  CHECK(eventually([&] { return open_descriptors() <= before; }));
}

TEST_CASE(
    "500 idle and 500 slow visitors are dropped by the deadline, and a node joins meanwhile") {
  const rlimit_guard room{4'000};
  for (const bool tls : {false, true}) {
    CAPTURE(tls);
    town t{{.tls = tls, .lines_per_second = 5, .timeout = 2s}};
    const std::size_t before = open_descriptors();
    std::vector<raw_socket> idle, slow;
    for (int i = 0; i < 500; ++i) {
      idle.push_back(connected_to(t.address));
      slow.push_back(connected_to(t.address));
    }
    // The beginning of a hello, and of a TLS handshake that is never over.
    const bytes said = tls ? raw({22, 3, 1, 2, 0, 1, 0, 1, 0xfc, 3, 3}) + repeated(7, 400)
                           : header(1, 4'000) + repeated(0x90, 4'000);
    std::atomic<bool> over{false};
    std::thread dripping{[&] {
      for (std::size_t i = 0; i < said.size() && !over; ++i) {
        for (const raw_socket& one : slow) one.send(text_of(said).substr(i, 1));
        std::this_thread::sleep_for(50ms);
      }
    }};
    t.open_beta();
    CHECK(t.disturbance() == "");
    for (const auto* crowd : {&idle, &slow})
      for (const raw_socket& one : *crowd) CHECK(one.receive().size() < 100);
    over = true;
    dripping.join();
    CHECK(t.disturbance() == "");
    CHECK(eventually([&] { return t.alpha->cluster->traffic().refused >= 1'000; }));
    CHECK(account_of(t, "from 127.0.0.1:", "about connections that were").lines < 200);
    idle.clear();
    slow.clear();
    t.beta.reset();
    CHECK(eventually([&] { return open_descriptors() <= before; }));
  }
}

TEST_CASE(
    "a node without descriptors neither spins nor dies, and lets others in when it has some") {
  // A process of its own, since that is what descriptors belong to.
  const folder home;
  const auto entries = [&](const std::string& alpha) {
    std::vector<cluster_options::entry> all;
    for (const char* name : {"alpha", "beta"})
      all.push_back({name, "", {}, "unix:" + (home.path / name).string(), ""});
    all[0].address = alpha;
    return all;
  };
  const auto timeout = [](cluster_options& o) { o.limits.handshake_deadline = 1s; };
  int told[2], end[2];
  REQUIRE(::pipe(told) == 0);
  REQUIRE(::pipe(end) == 0);
  const pid_t child = ::fork();
  REQUIRE(child >= 0);
  if (child == 0) {
    ::close(end[1]);
    const rlimit few{64, 64};
    ::setrlimit(RLIMIT_NOFILE, &few);
    local::node alpha{entries("127.0.0.1:0"), "alpha", timeout};
    if (!alpha.shell().start()) ::_exit(1);
    const std::string address = alpha.shell().listens_at();
    if (::write(told[1], address.data(), address.size()) < 0) ::_exit(2);
    char ignored;
    while (::read(end[0], &ignored, 1) > 0) {
    }
    ::_exit(alpha.logged("Too many open files") ? 0 : 3);
  }
  ::close(end[0]);
  char text[100];
  const ssize_t length = ::read(told[0], text, sizeof text);
  REQUIRE(length > 0);
  const std::string address{text, static_cast<std::size_t>(length)};
  const auto ticks = [child] {
    std::ifstream stat{"/proc/" + std::to_string(child) + "/stat"};
    std::string word;
    for (int i = 0; i < 13; ++i) stat >> word;
    long user = 0, system = 0;
    stat >> user >> system;
    return user + system;
  };

  std::vector<raw_socket> crowd(120);
  for (const raw_socket& one : crowd) REQUIRE(one.connect(address));
  const long before = ticks();
  const auto begin = std::chrono::steady_clock::now();
  for (const raw_socket& one : crowd) CHECK(one.receive().empty());  // dropped in turn
  const auto time = std::chrono::steady_clock::now() - begin;
  const auto used = std::chrono::milliseconds{(ticks() - before) * 1'000 / ::sysconf(_SC_CLK_TCK)};
  CHECK(used < std::max<std::chrono::nanoseconds>(time / 4, 500ms));
  {
    local::node beta{entries(address), "beta", timeout};
    beta.shell().start().value();
    CHECK(eventually([&] { return beta.opinion_of("alpha") == opinion::up; }));
  }
  ::close(end[1]);
  int status = 0;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(WIFEXITED(status));
  CHECK(WEXITSTATUS(status) == 0);
  ::close(told[0]);
  ::close(told[1]);
}
