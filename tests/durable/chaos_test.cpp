// SPDX-License-Identifier: BSD-3-Clause
// A durable actor under a store that fails, handlers that throw and turns that wait: each
// acknowledged change is kept once, in its sender's order, and no other one twice.
#include "durable_stage.hpp"

#include <cstdlib>
#include <map>
#include <random>
#include <set>
#include <stdexcept>

using namespace groups_tools;

namespace {

struct book {
  std::vector<int> entries;
};
struct written {
  int count;
};
struct note {
  std::string in;
  int number = 0;
  int wait_ms = 0;
  bool crash = false;
  static constexpr auto key = &note::in;
  using reply = written;
};
struct read_all {
  std::string in;
  static constexpr auto key = &read_all::in;
  using reply = book;
};
struct remark {  // one-way
  std::string in;
  int number = 0;
  int wait_ms = 0;
  static constexpr auto key = &remark::in;
};
struct heard {
  int number;
};
class ear : public coppice::actor<heard> {
 public:
  explicit ear(std::multiset<int>* all) : all_(all) {}
  void on(const heard& h) { all_->insert(h.number); }

 private:
  std::multiset<int>* all_;
};

class keeper : public coppice::durable<book, note, read_all, remark> {
 public:
  explicit keeper(coppice::ref<heard> to) : to_(std::move(to)) {}
  coppice::task<written> on(const note& n) {
    change().entries.push_back(n.number);
    if (n.wait_ms > 0) {
      auto waiting = pause(std::chrono::milliseconds{n.wait_ms});
      co_await waiting;
    }
    if (n.crash) throw std::runtime_error{"a crash"};
    send(to_, heard{n.number});
    co_return written{static_cast<int>(state().entries.size())};
  }
  book on(const read_all&) { return state(); }
  coppice::task<> on(const remark& r) {
    change().entries.push_back(r.number);
    if (r.wait_ms > 0) {
      auto waiting = pause(std::chrono::milliseconds{r.wait_ms});
      co_await waiting;
    }
    send(to_, heard{r.number});
  }

 private:
  coppice::ref<heard> to_;
};

void play(std::uint32_t seed) {
  CAPTURE(seed);
  std::minstd_rand random{seed};
  const auto any = [&](std::uint32_t n) { return static_cast<std::uint32_t>(random() % n); };
  const std::string keys[] = {"a", "b"};
  stage s;
  std::multiset<int> told;
  coppice::ref<note, read_all, remark> books;
  const auto to = s.run.system().spawn<ear>({.id = "ear"}, &told);
  s.plant([&](coppice::children& all) {
    books = all.keyed<keeper>(
        {.id = "books",
         .child = {.backoff = {.initial_delay = 1ms, .max_delay = 5ms, .max_attempts = 1'000}},
         .passivate_after = 100ms},
        to);
  });
  struct open {
    int number;
    bool crashes;
    coppice::testing::executor::question<note> asked;
  };
  std::vector<open> asked;
  std::set<int> remarks;
  int number = 0;
  for (int step = 0; step < 300; ++step) {
    const std::string& in = keys[any(2)];
    switch (any(10)) {
      case 0:
      case 1:
      case 2: {
        const bool crashes = any(12) == 0;
        const int wait_ms = any(4) ? 0 : static_cast<int>(any(20));
        ++number;
        asked.push_back(
            {number, crashes, s.run.begin_ask(books, note{in, number, wait_ms, crashes}, 600s)});
        break;
      }
      case 3:
        remarks.insert(++number);
        s.run.send(books, remark{in, number, any(3) ? 0 : static_cast<int>(any(20))});
        break;
      case 4:
      case 5:
        if (s.store.waiting()) s.store.write_next();
        break;
      case 6:
        if (s.store.waiting() && any(4) == 0)
          s.store.fail_next(any(2) ? coppice::errc::failed : coppice::errc::limit);
        break;
      case 7:
        if (any(20) == 0) s.run.advance(150ms);  // whoever is idle is put away
        if (any(100) == 0) s.run.advance(6s);  // a start that waits for the store fails
        break;
      case 8: s.run.advance(std::chrono::milliseconds{any(8)}); break;
      default:
        for (std::uint32_t n = any(20); n > 0; --n) s.run.step();
    }
  }
  s.store.write_always();
  REQUIRE(s.until(
      [&] {
        for (const auto& a : asked)
          if (!a.asked.answered()) return false;
        return true;
      },
      60s));
  s.run.advance(1s);
  std::map<int, int> times;
  for (const std::string& in : keys) {
    const auto all = s.run.ask(books, read_all{in}, 60s);
    REQUIRE(all);
    int last = 0;
    for (const int n : all->entries) {
      ++times[n];
      CHECK(n > last);  // one sender
      last = n;
    }
  }
  for (auto& a : asked) {
    const auto answer = a.asked.take();
    CAPTURE(a.number);
    CHECK(static_cast<bool>(answer) != a.crashes);
    CHECK(times[a.number] == (answer ? 1 : 0));
    CHECK(told.count(a.number) == (answer ? 1 : 0));
  }
  for (const int n : remarks) {
    CAPTURE(n);
    CHECK(times[n] == 1);
    CHECK(told.count(n) == 1);
  }
}

}  // namespace

TEST_CASE("whatever fails, what was acknowledged is kept once and in order") {
  const std::uint32_t runs = std::getenv("COPPICE_SOAK") ? 20'000 : 300;
  if (const char* one = std::getenv("COPPICE_SEED"))
    return play(static_cast<std::uint32_t>(std::atoi(one)));
  for (std::uint32_t seed = 1; seed <= runs; ++seed) play(seed);
}
