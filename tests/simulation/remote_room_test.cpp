// SPDX-License-Identifier: BSD-3-Clause
// Backpressure between nodes, as docs/concepts/remote.md describes it.
#include "three_trees.hpp"

using namespace simulated_trees;

namespace {

struct sample {
  static constexpr std::string_view name = "test.sample";
  int number = 0;
};
struct upload {
  int count = 0;
  using reply = done;
};

class slow_recorder : public actor<sample> {
 public:
  explicit slow_recorder(int* recorded) : recorded_(*recorded) {}
  task<> on(const sample&) {
    if (++recorded_ % 100 != 0) co_return;
    auto writing = pause(50ms);
    co_await writing;
  }

 private:
  int& recorded_;
};

class offering_uploader : public actor<upload> {
 public:
  explicit offering_uploader(ref<sample> to) : recorder_(std::move(to)) {}
  done on(const upload& job) {
    for (int i = 1; i <= job.count; ++i) offer(recorder_, sample{i}).value();
    return {};
  }

 private:
  ref<sample> recorder_;
};

class paced_uploader : public actor<upload> {
 public:
  explicit paced_uploader(ref<sample> to) : recorder_(std::move(to)) {}
  task<result<done>> on(const upload& job) {
    for (int i = 1; i <= job.count; ++i) {
      send(recorder_, sample{i});
      if (i % 1'000 != 0) continue;
      auto waiting = room(recorder_, 30s);
      const auto caught_up = co_await waiting;
      if (!caught_up) co_return caught_up.error();
    }
    co_return done{};
  }

 private:
  ref<sample> recorder_;
};

/// How many of 5,000 samples reach an actor on another node, whose mailbox holds 1,000.
template <class Uploader>
int samples_recorded() {
  int recorded = 0;
  three_trees<ref<upload>> c{{}, false, [&](children& top, ref<upload>&, std::size_t) {
                               top.add<slow_recorder>({.id = "recorder", .capacity = 1'000},
                                                      &recorded);
                             }};
  c.start();
  c.run.run_on(0, [&](testing::simulated_node& n) {
    c.at[0] = n.system().spawn<Uploader>({.id = "uploader"},
                                         n.cluster().at<sample>("beta:/app/recorder").value());
  });
  REQUIRE(c.ask(0, c.at[0], upload{5'000}));
  c.run.advance(10s);
  CHECK(c.dead(1, dead_letter_reason::overflow) == 5'000 - recorded);
  return recorded;
}

}  // namespace

TEST_CASE("an offer to another node succeeds although the receiver's mailbox is full") {
  CHECK(samples_recorded<offering_uploader>() < 5'000);
}

TEST_CASE("a sender that awaits room after each batch loses nothing on another node") {
  CHECK(samples_recorded<paced_uploader>() == 5'000);
}
