// SPDX-License-Identifier: BSD-3-Clause
// Three nodes and the process that has their store, all killed again and again under load: what
// callers were told, compared with what is there in the end.
#include <coppice/runtime/durable/durable.hpp>

#include <doctest/doctest.h>

#include <poll.h>
#include <signal.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <memory>
#include <random>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

#include "site.hpp"

namespace {

constexpr int pages = 8, callers = 8;

/// Each caller counts its asks, and waits for each answer.
struct book {
  std::map<std::string, int> last;
  int lost = 0, doubled = 0;
};
struct noted {};
struct visit {
  static constexpr std::string_view name = "test.visit";
  int page = 0;
  std::string who;
  int number = 0;
  int takes_ms = 0;
  static constexpr auto key = &visit::page;
  using reply = noted;
};
struct read_all {
  static constexpr std::string_view name = "test.read_all";
  int page = 0;
  static constexpr auto key = &read_all::page;
  using reply = book;
};
class page : public coppice::durable<book, visit, read_all> {
 public:
  coppice::task<noted> on(const visit& v) {
    book& b = change();
    int& last = b.last[v.who];
    b.doubled += v.number <= last;
    b.lost += v.number > last + 1;
    last = v.number;
    if (v.takes_ms > 0) {
      auto working = pause(std::chrono::milliseconds{v.takes_ms});
      co_await working;
    }
    co_return noted{};
  }
  book on(const read_all&) { return state(); }
};

struct again {};
class visitor : public coppice::actor<again> {
 public:
  visitor(coppice::ref<visit> to, std::string who, int number)
      : to_(std::move(to)), who_(std::move(who)), page_(number % pages) {}
  void started() { next(); }
  void on(const again&) {}

 private:
  void next() {
    ++asked_;
    ask(to_, visit{page_, who_, asked_, asked_ % 3 == 0 ? 1 : 0}, 60s)
        .then([this](const coppice::result<noted>& done) {
          if (done) std::printf("%d %s %d\n", page_, who_.c_str(), asked_);
          else std::printf("failed: %s\n", done.error().message().c_str());
          std::fflush(stdout);
          if (done) next();
        });
  }

  coppice::ref<visit> to_;
  const std::string who_;
  const int page_;
  int asked_ = 0;
};

/// A node with callers of its own, until it is killed. What they are told is in a file of its
/// life.
std::unique_ptr<tools::process> start(const site& s, const std::string& node, int life) {
  const std::string told = s.folder / (node + '-' + std::to_string(life) + ".told");
  auto made = std::make_unique<tools::process>([&] {
    if (!std::freopen(told.c_str(), "w", stdout)) return 1;
    coppice::node here{s.options(node), [&](coppice::children& all) {
                         const auto to = all.keyed<page>("pages");
                         for (int i = 0; i < callers; ++i)
                           all.add<visitor>(
                               "visitor-" + std::to_string(i), to,
                               node + '-' + std::to_string(life) + '-' + std::to_string(i), i);
                       }};
    if (!here.start()) return 1;
    std::this_thread::sleep_for(600s);
    return 0;
  });
  for (int i = 0;
       i < 2'000 && (!std::filesystem::exists(told) || std::filesystem::file_size(told) == 0); ++i)
    std::this_thread::sleep_for(10ms);
  REQUIRE(std::filesystem::file_size(told) > 0);
  return made;
}
}  // namespace

TEST_CASE("whichever process is killed, what callers were told is there, and nothing twice") {
  const bool soak = std::getenv("COPPICE_SOAK");
  const int kills = soak ? 130 : 16;
  const site s;
  std::minstd_rand random{3};
  auto store = s.start_store();
  std::vector<std::unique_ptr<tools::process>> running;
  for (const std::string& each : site::nodes) running.push_back(start(s, each, 0));
  const auto end = [](const std::unique_ptr<tools::process>& one) {
    one->signal(SIGKILL);
    REQUIRE(one->exit_code() == -2);
  };
  for (int life = 1; life <= kills; ++life) {
    std::this_thread::sleep_for(std::chrono::milliseconds{100 + random() % 200});
    if (life % 4 == 0) {
      end(store);
      store = s.start_store();
      continue;
    }
    const std::size_t which = random() % 3;
    end(running[which]);
    running[which] = start(s, site::nodes[which], life);
  }
  for (auto& each : running) end(each);

  std::map<int, std::map<std::string, int>> confirmed;
  int answers = 0;
  for (const auto& file : std::filesystem::directory_iterator{s.folder}) {
    if (file.path().extension() != ".told") continue;
    std::ifstream lines{file.path()};
    for (std::string line; std::getline(lines, line) && !lines.eof(); ++answers) {
      std::istringstream parts{line};
      int where = -1, number = 0;
      std::string who;
      parts >> where >> who >> number;
      CAPTURE(line);
      REQUIRE(where >= 0);
      CHECK(number == ++confirmed[where][who]);
    }
  }
  MESSAGE(answers, " answers over ", kills, " kills");
  CHECK(answers > 10 * kills);
  coppice::ref<visit, read_all> to;
  coppice::node reader{s.options("alpha"),
                       [&](coppice::children& all) { to = all.keyed<page>("pages"); }};
  REQUIRE(reader.start());
  for (int p = 0; p < pages; ++p) {
    const auto all = reader.outside().ask(to, read_all{p}, 20s);
    REQUIRE(all);
    CHECK(all->lost == 0);
    CHECK(all->doubled == 0);
    for (const auto& each : confirmed[p]) {
      CAPTURE(each.first);
      const auto there = all->last.find(each.first);
      REQUIRE(there != all->last.end());
      // One more may be written, and its asker was killed before it was told.
      CHECK(there->second >= each.second);
      CHECK(there->second <= each.second + 1);
    }
  }
  end(store);
}
