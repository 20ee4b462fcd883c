// SPDX-License-Identifier: BSD-3-Clause
// The manual's advice for messages that an actor sends while its tree stops.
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
  author(coppice::ref<entry> journal, std::chrono::milliseconds patience)
      : journal_(std::move(journal)), patience_(patience) {}

  coppice::task<> stopping(const coppice::exit_reason&) {
    for (int i = 0; i < 100; ++i) send(journal_, entry{});
    auto handling = room(journal_, patience_);
    const auto handled = co_await handling;
  }

 private:
  coppice::ref<entry> journal_;
  std::chrono::milliseconds patience_;
};

int entries_handled(std::chrono::milliseconds patience) {
  int count = 0;
  coppice::testing::executor run;
  coppice::supervised_tree tree{run.system(), "top", [&](coppice::children& top) {
                                  top.add<author>(
                                      "author", top.add<slow_journal>("journal", &count), patience);
                                }};
  run.run_until_idle();
  tree.request_stop();
  run.advance(10s);
  return count;
}

}  // namespace

TEST_CASE(
    "an earlier sibling handles the messages of a stopping actor only while that awaits room") {
  CHECK(entries_handled(1ms) < 10);
  CHECK(entries_handled(3s) == 100);
}
