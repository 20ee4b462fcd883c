// SPDX-License-Identifier: BSD-3-Clause
// Two processes of a one-node service on one memory store, with each kind of durable receiver.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace std::chrono_literals;
using namespace coppice;

namespace {

struct votes {
  int count = 0;
};
struct vote {
  static constexpr std::string_view name = "overlap.vote";
  int poll = 1;
  static constexpr auto key = &vote::poll;
  using reply = done;
};
struct get_votes {
  static constexpr std::string_view name = "overlap.get_votes";
  int poll = 1;
  static constexpr auto key = &get_votes::poll;
  using reply = votes;
};
class ballot_box : public durable<votes, vote, get_votes> {
 public:
  done on(const vote&) {
    ++change().count;
    return {};
  }
  votes on(const get_votes&) { return state(); }
};

enum class entrance { group, singleton, queue, topic };

struct voting_service {
  voting_service(testing::memory_store& store, entrance by, bool identifies_commits) {
    detail::context_of(detail::core_of(run.system())).rules.identify_commits = identifies_commits;
    store.connect(run);
    tree.emplace(run.system(), "polls", [this, by](children& top) {
      if (by == entrance::singleton) boxes = top.singleton<ballot_box>("box");
      else boxes = top.keyed<ballot_box>("boxes");
      input = boxes;
      if (by == entrance::queue) input = top.queue<vote>("votes", boxes);
      if (by != entrance::topic) return;
      input = top.topic<vote>("votes");
      top.subscribe("count", input, boxes);
    });
    run.advance(5s);
  }

  testing::executor run;
  std::optional<supervised_tree> tree;
  ref<vote, get_votes> boxes;
  ref<vote> input;
};

/// The processes acknowledge ten votes in turn. The older one takes the last, and is killed before
/// it can pass it on. Returns the count that the newer one reports.
int count_after_overlap(entrance by, bool identifies_commits = true) {
  testing::memory_store store{{.max_latency = 2ms}};
  voting_service older{store, by, identifies_commits}, newer{store, by, identifies_commits};
  for (int i = 0; i < 10; ++i) {
    voting_service& next = i % 2 == 0 ? newer : older;
    REQUIRE(next.run.ask(next.input, vote{}));
    if (i < 9) next.run.advance(100ms);
  }
  store.crash(older.run, *older.tree);
  newer.run.advance(30s);
  return newer.run.ask(newer.boxes, get_votes{}).value().count;
}

}  // namespace

TEST_CASE("the survivor of two overlapping processes has each acknowledged message once") {
  CHECK(count_after_overlap(entrance::group) == 10);
  CHECK(count_after_overlap(entrance::singleton) == 10);
  CHECK(count_after_overlap(entrance::queue) == 10);
  CHECK(count_after_overlap(entrance::topic) == 10);
}

TEST_CASE("without commit ids, overlapping processes lose acknowledged changes") {
  CHECK(count_after_overlap(entrance::group, false) < 10);
}
