// SPDX-License-Identifier: BSD-3-Clause
// An enum's names in stored messages, and between a build with names and one without.
#include "orders.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/inspection/message_listing_private.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>

#include <array>
#include <vector>

using namespace orders;

namespace builds {

enum class plain_status : std::int8_t {};

template <class Status>
struct tally {
  Status now{};
  int changes = 0;
};
template <class Status>
struct move_to {
  static constexpr std::string_view name = "builds.move_to";
  std::string id{}, request{};
  Status now{};
  static constexpr auto key = &move_to::id;
  static constexpr auto idempotency_key = &move_to::request;
  using reply = tally<Status>;
};
template <class Status>
struct tracker : durable<tally<Status>, move_to<Status>> {
  tally<Status> on(const move_to<Status>& x) {
    return this->change() = {x.now, this->state().changes + 1};
  }
};
template <class Status>
ref<move_to<Status>> add_trackers(children& top) {
  const auto all = top.keyed<tracker<Status>>("trackers");
  top.index<tracker<Status>, &tally<Status>::now>("by-status", all);
  return all;
}

struct job {
  static constexpr std::string_view name = "builds.job";
  std::string id = "1";
  status now = status::paid;
  int count = 10;
  static constexpr auto key = &job::id;
  using reply = done;
};
struct swapped_job {
  static constexpr std::string_view name = "builds.job";
  std::string id{};
  int count = 0;
  status now{};
  static constexpr auto key = &swapped_job::id;
  using reply = done;
};
template <class Job>
struct refuser : durable<order_state, Job, erase_order> {
  result<done> on(const Job&) { return fail("it is broken"); }
  done on(const erase_order&) {
    deliver(*this, find_group<Job>(*this, "refusers"), Job{});
    return {};
  }
};

struct queue_shop : shop {
  using verb = detail::queue_call::verb;

  /// The fields of the only waiting message, as `coppice queue show` gets them.
  std::string waiting(const std::string& queue) {
    const detail::inspection_access access{
        .home = detail::core_of(run.system()),
        .read = [this](const coppice::store::look& x) { return store.records().read(x); },
        .ask = [this](queue_question x) { return run.ask(office, std::move(x)); },
        .is_out_of_time = [] { return false; }};
    const std::uint64_t number = list_messages(access, {queue}).value().messages.at(0).number;
    return list_messages(access, {.queue = queue, .number = number}).value().messages.at(0).payload;
  }
  std::string dead(const std::string& queue) {
    const auto first = [&](verb what, std::uint64_t number) {
      return run.ask(office, queue_question{queue, what, number}).value().letters.at(0);
    };
    return first(verb::letter, first(verb::letters, 0).number).event;
  }

  ref<queue_question> office = run.system().spawn<queue_office>({.id = "office"});
};

}  // namespace builds

using namespace builds;

TEST_CASE_FIXTURE(queue_shop,
                  "waiting messages and dead letters show names, if this build can read them") {
  constexpr retry_options once{5min, 5min, 2};
  ref<job> jobs;
  keyed_ref<refuser<job>> refusers;
  const auto writer = [&](children& top, http::routes&) {
    refusers = top.keyed<refuser<job>>({.id = "refusers", .inbox = {.retry = once}});
    jobs = top.queue<job>({.id = "jobs", .retry = once}, refusers);
  };
  std::function<void(children&, http::routes&)> reader = writer;
  REQUIRE(serve(writer) == "");
  REQUIRE(run.ask(jobs, job{}));
  REQUIRE(run.ask(refusers, erase_order{"2"}));
  run.advance(1s);
  std::string expected = R"(["1","paid",10])";
  SUBCASE("the same build") {}
  SUBCASE("a build that has swapped two fields") {
    expected = R"(["1",10,10])";
    reader = [&](children& top, http::routes&) {
      top.queue<swapped_job>(
          {.id = "jobs", .retry = once},
          top.keyed<refuser<swapped_job>>({.id = "refusers", .inbox = {.retry = once}}));
    };
  }
  REQUIRE(serve(reader) == "");
  CHECK(waiting("jobs") == expected);
  CHECK(has(waiting("refusers.inbox"), expected));
  REQUIRE(serve(writer) == "");  // only a build that can read them uses up their attempts
  run.advance(15min);
  REQUIRE(serve(reader) == "");
  CHECK(dead("jobs") == expected);
  CHECK(has(dead("refusers.inbox"), expected));
}

TEST_CASE("builds with and without names share a cluster, its index and its idempotency keys") {
  testing::memory_store records;
  ref<move_to<plain_status>> without_names;
  ref<move_to<status>> with_names;
  std::array<std::optional<supervised_tree>, 2> trees;
  std::array<detail::build_description, 2> described;
  testing::simulation_options options{.seed = 1, .nodes = {"old", "new"}};
  options.on_start = [&](testing::simulated_node& n) {
    records.connect(n);
    auto& tree = trees.at(n.index()).emplace(n.system(), "shop",
                                             [&, is_old = n.index() == 0](children& top) {
                                               if (is_old)
                                                 without_names = add_trackers<plain_status>(top);
                                               else with_names = add_trackers<status>(top);
                                             });
    n.run().run_until_idle();
    n.plant(tree.root());
    described.at(n.index()) = detail::describe_build(detail::core_of(n.system()));
  };
  options.on_end = [&](testing::simulated_node& n) {
    if (n.index() == 0) without_names = {};
    else with_names = {};
    trees.at(n.index()).reset();
  };
  testing::simulation cluster{options};
  cluster.start();
  cluster.advance(5s);
  CHECK(fingerprint_of(described[0]) == fingerprint_of(described[1]));
  CHECK(described[0].indexes.at("trackers/by-status") ==
        described[1].indexes.at("trackers/by-status"));

  // The first round crosses the wire. In the second, the new build has taken over all records.
  const std::vector<std::string> keys{"a", "b", "c", "d", "e", "f"};
  cluster.run_on(0, [&](testing::simulated_node& n) {
    for (const std::string& key : keys)
      for (const char* const request : {"first", "second"})
        n.run().send(without_names, move_to<plain_status>{key, request, plain_status{10}});
  });
  for (const bool has_old_ended : {false, true}) {
    if (has_old_ended) cluster.end(0, testing::crash::killed);
    cluster.advance(20s);
    for (const std::string& key : keys) {
      std::optional<testing::executor::question<move_to<status>>> asked;
      cluster.run_on(1, [&](testing::simulated_node& n) {
        asked = n.run().begin_ask(with_names, move_to<status>{key, "second", status::paid}, 5s);
      });
      cluster.advance(1s);
      const tally<status> reply = asked.value().take().value();
      CHECK(reply.now == status::paid);
      CHECK(reply.changes == 2);
    }
  }
}
