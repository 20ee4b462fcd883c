// SPDX-License-Identifier: BSD-3-Clause
// A process that is killed again and again, and the disk's own word for what it had said.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <signal.h>

#include <array>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <random>
#include <sstream>
#include <string>
#include <thread>

#include "process.hpp"

using namespace std::chrono_literals;

namespace {

constexpr int pages = 8;

struct total {
  int visits = 0;
};
struct visit {
  int page = 0;
  int takes_ms = 0;
  static constexpr auto key = &visit::page;
  using reply = total;
};
class page : public coppice::durable<total, visit> {
 public:
  coppice::task<total> on(const visit& v) {
    const int before = state().visits;
    if (v.takes_ms > 0) {
      change().visits = -1;  // half a turn, which nobody may ever see
      auto working = pause(std::chrono::milliseconds{v.takes_ms});
      co_await working;
    }
    change().visits = before + 1;
    co_return state();
  }
};

struct again {};
class visitor : public coppice::actor<again> {
 public:
  visitor(coppice::ref<visit> to, int number) : to_(std::move(to)), page_(number) {}
  void started() { next(); }
  void on(const again&) {}

 private:
  void next() {
    ask(to_, visit{page_, ++asked_ % 3 == 0 ? 1 : 0}, 30s)
        .then([this](const coppice::result<total>& now) {
          std::printf("%d %d\n", page_, now ? now->visits : -2);
          std::fflush(stdout);
          next();
        });
  }

  coppice::ref<visit> to_;
  const int page_;
  int asked_ = 0;
};

int serve(const std::string& file) {
  coppice::node_options options;
  options.name = "site";
  options.data = file;
  options.log.file = file + ".log";  // the test parses every line of the output
  coppice::node site{options, [](coppice::children& all) {
                       const auto to = all.keyed<page>("pages");
                       for (int i = 0; i < pages; ++i)
                         all.add<visitor>("visitor-" + std::to_string(i), to, i);
                     }};
  if (!site.start()) return 1;
  std::this_thread::sleep_for(60s);  // it is killed before that
  return 0;
}

}  // namespace

TEST_CASE("a killed process has said nothing that its next life does not know") {
  std::string name = std::filesystem::temp_directory_path() / "killed-XXXXXX";
  const std::filesystem::path folder = ::mkdtemp(name.data());
  std::minstd_rand random{11};
  std::array<int, pages> last{}, told_in{};
  constexpr int kills = 15;
  int told = 0;
  for (int life = 1; life <= kills; ++life) {
    tools::process child{[&] { return serve(folder / "site.db"); }};
    REQUIRE(child.printed("\n"));
    std::this_thread::sleep_for(std::chrono::milliseconds{random() % 150});
    child.signal(SIGKILL);
    CHECK(child.exit_code() == -2);
    std::istringstream lines{child.output().substr(0, child.output().rfind('\n') + 1)};
    for (std::string line; std::getline(lines, line);) {
      int where = 0, number = 0;
      CAPTURE(line);
      REQUIRE(std::sscanf(line.c_str(), "%d %d", &where, &number) == 2);
      REQUIRE(where >= 0);
      REQUIRE(where < pages);
      int& before = last[static_cast<std::size_t>(where)];
      int& then = told_in[static_cast<std::size_t>(where)];
      CHECK(number > before);
      CHECK(number <= before + 1 + life - then);  // with each kill one may be written and not told
      before = number;
      then = life;
      ++told;
    }
  }
  CHECK(told > kills);
  std::filesystem::remove_all(folder);
}
