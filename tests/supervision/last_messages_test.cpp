// SPDX-License-Identifier: BSD-3-Clause
// Messages that an actor sends while its tree stops.
#include <coppice/actors/actor.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <utility>

using namespace std::chrono_literals;

namespace {

struct entry {};

class slow_journal : public coppice::actor<entry> {
 public:
  explicit slow_journal(int* count) : count_(*count) {}
  coppice::task<> on(const entry&) {
    auto writing = pause(1ms);
    co_await writing;
    ++count_;
  }

 private:
  int& count_;
};

class author : public coppice::actor<> {
 public:
  explicit author(coppice::ref<entry> journal) : journal_(std::move(journal)) {}

  void stopping(const coppice::exit_reason&) {
    for (int i = 0; i < 100; ++i) send(journal_, entry{});
  }

 private:
  coppice::ref<entry> journal_;
};

}  // namespace

TEST_CASE("an earlier sibling handles the messages of a stopping actor") {
  int count = 0;
  coppice::testing::executor run;
  coppice::supervised_tree tree{run.system(), "top", [&](coppice::children& top) {
                                  top.add<author>("author",
                                                  top.add<slow_journal>("journal", &count));
                                }};
  run.run_until_idle();
  tree.request_stop();
  run.advance(10s);
  CHECK(count == 100);
}
