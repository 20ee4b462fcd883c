// SPDX-License-Identifier: BSD-3-Clause
// Backpressure within and between nodes, as docs/concepts/patterns.md and remote.md describe it.
#include "three_trees.hpp"

#include <coppice/actors/postpone.hpp>

#include <stdexcept>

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
    auto writing = pause(10ms);
    co_await writing;
  }

 private:
  int& recorded_;
};

class unpaced_uploader : public actor<upload> {
 public:
  explicit unpaced_uploader(ref<sample> to) : recorder_(std::move(to)) {}
  done on(const upload& job) {
    for (int i = 1; i <= job.count; ++i) send(recorder_, sample{i});
    return {};
  }

 private:
  ref<sample> recorder_;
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
      if (i % 1'000 != 0 && i != job.count) continue;
      auto waiting = room(recorder_, 30s);
      const auto caught_up = co_await waiting;
      if (!caught_up) co_return caught_up.error();
    }
    co_return done{};
  }

 private:
  ref<sample> recorder_;
};

ref<sample> remote_recorder(testing::simulated_node& node) {
  return node.cluster().at<sample>("beta:/app/recorder").value();
}

enum class recorder_on { same_node, other_node };

/// How many samples do not reach a slow actor whose mailbox holds 1,000.
template <class Uploader>
int samples_lost(recorder_on where, int per_job, int jobs = 1) {
  const bool is_local = where == recorder_on::same_node;
  int recorded = 0;
  ref<sample> local;
  three_trees<ref<upload>> c{{}, false, [&](children& top, ref<upload>&, std::size_t index) {
                               const auto added = top.add<slow_recorder>(
                                   {.id = "recorder", .capacity = 1'000}, &recorded);
                               if (index == 0) local = added;
                             }};
  c.start();
  c.run.run_on(0, [&](testing::simulated_node& n) {
    c.at[0] = n.system().spawn<Uploader>({.id = "uploader"}, is_local ? local : remote_recorder(n));
    local = {};
  });
  for (int i = 0; i < jobs; ++i) REQUIRE(c.ask(0, c.at[0], upload{per_job}));
  c.run.advance(10s);
  const int lost = per_job * jobs - recorded;
  CHECK(c.dead(is_local ? 0 : 1, dead_letter_reason::overflow) == lost);
  return lost;
}

}  // namespace

TEST_CASE("an offer to another node succeeds although the receiver's mailbox is full") {
  CHECK(samples_lost<offering_uploader>(recorder_on::other_node, 5'000) > 0);
}

TEST_CASE("a sender that never waits overflows the mailbox of a slow receiver") {
  CHECK(samples_lost<unpaced_uploader>(recorder_on::same_node, 5'000) > 0);
  CHECK(samples_lost<unpaced_uploader>(recorder_on::other_node, 5'000) > 0);
}

TEST_CASE("a sender that awaits room after each batch loses nothing on its own node") {
  CHECK(samples_lost<paced_uploader>(recorder_on::same_node, 20'000) == 0);
}

TEST_CASE("a sender that awaits room after each batch loses nothing on another node") {
  CHECK(samples_lost<paced_uploader>(recorder_on::other_node, 20'000) == 0);
}

TEST_CASE("a paced sender loses nothing of many jobs that are smaller than a batch") {
  CHECK(samples_lost<paced_uploader>(recorder_on::same_node, 900, 10) == 0);
}

namespace {

struct open_gate {
  using reply = done;
};
struct crash {};

/// Postpones its samples in each incarnation, until the gate opens.
class gated_recorder : public actor<sample, open_gate, crash> {
 public:
  explicit gated_recorder(int* recorded) : recorded_(*recorded) { postpone<sample>(*this, true); }
  void on(const sample&) { ++recorded_; }
  done on(const open_gate&) {
    postpone<sample>(*this, false);
    return {};
  }
  static void on(const crash&) { throw std::runtime_error("a bug"); }

 private:
  int& recorded_;
};

}  // namespace

TEST_CASE("a paced sender loses nothing to a receiver that postpones, also across its restart") {
  for (const std::size_t sender : {0U, 1U})
    for (const bool restarts : {false, true}) {
      CAPTURE(sender);
      CAPTURE(restarts);
      int recorded = 0;
      three_trees<gated_recorder::address> c{
          {}, false, [&](children& top, gated_recorder::address& own, std::size_t) {
            own = top.add<gated_recorder>({.id = "recorder", .capacity = 1'000}, &recorded);
          }};
      c.start();
      ref<upload> uploader;
      c.run.run_on(sender, [&](testing::simulated_node& n) {
        uploader = n.system().spawn<paced_uploader>(
            {.id = "uploader"}, sender == 1 ? ref<sample>{c.at[1]} : remote_recorder(n));
      });
      auto job = c.begin(sender, uploader, upload{5'000});
      c.run.advance(1s);
      CHECK_FALSE(job.ready());
      if (restarts) c.send(1, c.at[1], crash{});
      c.run.advance(1s);
      REQUIRE(c.ask(1, c.at[1], open_gate{}));
      c.run.advance(2s);
      CHECK(job.take());
      CHECK(recorded == 5'000);
    }
}

namespace {

struct note {};
struct release_notes {};

/// Like `gated_recorder`, but its second incarnation releases notes while it postpones the samples
/// that the first has returned.
class noting_recorder : public actor<sample, note, release_notes, open_gate, crash> {
 public:
  noting_recorder(int* recorded, int* starts) : recorded_(*recorded) {
    postpone<sample>(*this, true);
    postpone<note>(*this, true);
    postpone<release_notes>(*this, ++*starts == 1);
  }
  void on(const sample&) { ++recorded_; }
  static void on(const note&) {}
  void on(const release_notes&) { postpone<note>(*this, false); }
  done on(const open_gate&) {
    postpone<sample>(*this, false);
    return {};
  }
  static void on(const crash&) { throw std::runtime_error("a bug"); }

 private:
  int& recorded_;
};

}  // namespace

TEST_CASE("a restarted receiver keeps a paced batch while it releases another type") {
  int recorded = 0, starts = 0, other_starts = 0;
  three_trees<noting_recorder::address> c{
      {}, false, [&](children& top, noting_recorder::address& own, std::size_t index) {
        own = top.add<noting_recorder>({.id = "recorder", .capacity = 1'100}, &recorded,
                                       index == 0 ? &starts : &other_starts);
      }};
  c.start();
  ref<upload> uploader;
  c.run.run_on(0, [&](testing::simulated_node& n) {
    uploader = n.system().spawn<paced_uploader>({.id = "uploader"}, ref<sample>{c.at[0]});
  });
  c.send(0, c.at[0], note{});
  c.send(0, c.at[0], release_notes{});
  c.run.advance(1s);
  auto job = c.begin(0, uploader, upload{2'000});
  c.run.advance(1s);
  c.send(0, c.at[0], crash{});
  c.run.advance(1s);
  REQUIRE(starts == 2);
  REQUIRE(c.ask(0, c.at[0], open_gate{}));
  c.run.advance(1s);
  CHECK(job.take());
  CHECK(recorded == 2'000);
}

TEST_CASE("a paced batch that arrives during the slow restart of a postponing receiver is kept") {
  for (const std::size_t sender : {0U, 1U}) {
    CAPTURE(sender);
    int recorded = 0;
    three_trees<gated_recorder::address> c{
        {}, false, [&](children& top, gated_recorder::address& own, std::size_t) {
          own = top.add<gated_recorder>(
              {.id = "recorder", .capacity = 1'000, .backoff = {.initial_delay = 2s}}, &recorded);
        }};
    c.start();
    ref<upload> uploader;
    c.run.run_on(sender, [&](testing::simulated_node& n) {
      uploader = n.system().spawn<paced_uploader>(
          {.id = "uploader"}, sender == 1 ? ref<sample>{c.at[1]} : remote_recorder(n));
    });
    REQUIRE(c.ask(sender, uploader, upload{1'000}));
    c.send(1, c.at[1], crash{});
    c.run.advance(100ms);
    auto job = c.begin(sender, uploader, upload{1'000});
    c.run.advance(3s);
    REQUIRE(c.ask(1, c.at[1], open_gate{}));
    c.run.advance(1s);
    CHECK(job.take());
    CHECK(recorded == 2'000);
  }
}
