// SPDX-License-Identifier: BSD-3-Clause
// Activities with a durable worker, across changes of the build.
#include "shop.hpp"

#include <coppice/runtime/durable/commit.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/queue.hpp>

#include <optional>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct count {
  int value = 0;
};
/// A build with this state cannot read a `count`.
struct text {
  std::string value{};
};
struct look_up {
  static constexpr std::string_view name = "test.look_up";
  std::string item{};
  static constexpr auto key = &look_up::item;
  using reply = std::optional<count>;
};
struct add {
  static constexpr std::string_view name = "test.add";
  std::string item{};
  static constexpr auto key = &add::item;
  using reply = done;
};

struct shelf : durable<count, look_up, add> {
  std::optional<count> on(const look_up&) {
    return state().value == 0 ? std::nullopt : std::optional{state()};
  }
  task<done> on(const add&) {
    auto working = pause(2s);
    co_await working;
    ++change().value;
    co_return done{};
  }
};
struct changed_shelf : durable<text, look_up, add> {
  static std::optional<count> on(const look_up&) { return std::nullopt; }
  static done on(const add&) { return {}; }
};

struct inquire {
  int who = 1;
  std::string item{};  ///< empty: it only reads
  static constexpr auto key = &inquire::who;
  using reply = text;
};
struct buyer : durable<text, inquire, activity_result<look_up>> {
  text on(const inquire& x) {
    if (!x.item.empty()) start_activity(*this, find_activity<look_up>(*this, "looks"), {x.item});
    return state();
  }
  task<done> on(const activity_result<look_up>& r) {
    if (!r.outcome) change().value += "failed;";
    else change().value += *r.outcome ? std::to_string((*r.outcome)->value) + ';' : "none;";
    if (r.request.item == "commit") {
      auto committing = commit(*this);
      co_await committing;
    }
    co_return done{};
  }
};

struct warehouse : shop::site {
  template <class Shelf = shelf>
  void start() {
    deploy([this](children& top) {
      shelves = top.keyed<Shelf>("shelves");
      top.activity<look_up>({.id = "looks", .retry = {1s, 1s, 2}}, shelves);
      const queue_options impatient{
          .id = "adds", .retry = {10min, 10min, 3}, .attempt_timeout = 1s};
      if (has_queue) adds = top.queue<add>(impatient, shelves);
      else top.activity<add>(impatient, shelves);
      buyers = top.keyed<buyer>({.id = "buyers", .inbox = {.retry = {1s, 1s, 2}}});
    });
  }
  std::string results_with(const std::string& item) {
    REQUIRE(run.ask(buyers, inquire{.item = item}));
    run.advance(10s);
    return run.ask(buyers, inquire{}).value().value;
  }

  bool has_queue = true;
  ref<look_up, add> shelves;
  ref<add> adds;
  ref<inquire> buyers;
};

}  // namespace

TEST_CASE_FIXTURE(warehouse, "an optional reply arrives as a reply, with or without a value") {
  start();
  CHECK(results_with("nails") == "none;");
  REQUIRE(run.ask(shelves, add{"nails"}, 5s));
  CHECK(results_with("nails") == "none;1;");
}

TEST_CASE_FIXTURE(warehouse, "a result's handler cannot commit a part of its turn") {
  start();
  CHECK(results_with("commit").empty());
  CHECK(letters_say("buyers.inbox", "cannot `commit`"));
}

TEST_CASE_FIXTURE(warehouse, "an activity waits for a build that can read its worker's record") {
  start();
  REQUIRE(run.ask(shelves, add{"nails"}, 5s));
  start<changed_shelf>();
  CHECK(results_with("nails").empty());
  start();
  CHECK(results_with("") == "1;");
}

TEST_CASE_FIXTURE(warehouse, "a node that may be held back stores work, and delivers it later") {
  auto& queues = detail::queue_registry::of(detail::core_of(run.system()));
  queues.awaits_build_check = true;
  start();
  CHECK(results_with("nails").empty());
  CHECK(queue("looks").waiting == 1);
  queues.awaits_build_check = false;
  CHECK(results_with("") == "none;");
}

TEST_CASE_FIXTURE(warehouse, "when an activity replaces a queue, its messages are applied once") {
  start();
  REQUIRE(run.ask(adds, add{"nails"}));
  run.advance(1'500ms);
  REQUIRE(queue("adds").aside == 1);  // it is applied after its timeout, when the queue has stopped
  has_queue = false;
  start();
  run.advance(11min);
  CHECK(queue("adds").waiting == 0);
  CHECK(results_with("nails") == "1;");
}
