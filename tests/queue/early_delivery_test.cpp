// SPDX-License-Identifier: BSD-3-Clause
// Deliveries that do not wait for their partition's next commit.
#include "queue_stage.hpp"

#include <coppice/runtime/queue/detail/early_delivery.hpp>

using namespace groups_tools;
using namespace coppice;
using detail::early_delivery;

namespace {

struct credit {
  static constexpr std::string_view name = "early.credit";
  int account = 0;
  static constexpr auto key = &credit::account;
  using reply = done;
};
struct credits {
  int count = 0;
};
struct read_credits {
  static constexpr std::string_view name = "early.read_credits";
  int account = 0;
  static constexpr auto key = &read_credits::account;
  using reply = credits;
};

class durable_account : public durable<credits, credit, read_credits> {
 public:
  task<done> on(const credit&) {
    auto working = pause(1ms);
    co_await working;
    ++change().count;
    co_return done{};
  }
  credits on(const read_credits&) { return state(); }
};

class plain_account : public actor<credit> {
 public:
  task<done> on(const credit&) {
    auto working = pause(1ms);
    co_await working;
    co_return done{};
  }
};

/// A queue with a backlog, whose partitions cannot commit although its consumer can.
struct stalled_queue : service {
  static constexpr std::uint32_t in_hand = 4;
  static constexpr int messages = 640;
  /// A partition delivers until its first acknowledgement waits for a commit.
  static constexpr std::uint32_t without_early_delivery = detail::queue_lanes + in_hand;

  stalled_queue(bool is_durable, int accounts) {
    plant([this, is_durable](children& top) {
      if (is_durable) durable_accounts = top.keyed<durable_account>("accounts");
      queue = top.queue({.id = "jobs", .max_in_flight = in_hand},
                        is_durable ? ref<credit>{durable_accounts}
                                   : ref<credit>{top.add<plain_account>("account")});
    });
    command(verb::pause);
    for (int i = 0; i < messages; ++i) run.send(queue, credit{i % accounts});
    command(verb::resume);
    store.holds = true;
    for (int ms = 0; ms < 2'000; ++ms) {
      run.advance(1ms);
      commit_all_but_partitions();
    }
  }

  void commit_all_but_partitions() {
    for (auto& commit : std::exchange(store.commits, {})) {
      if (commit.what.key.starts_with("s/jobs/")) stalled.push_back(std::move(commit));
      else commit.slot.answer(store.all.write(commit.what));
    }
    for (auto& look : std::exchange(store.looks, {}))
      look.second.answer(store.all.read(look.first));
  }

  ref<credit> queue;
  ref<credit, read_credits> durable_accounts;
  std::vector<held_store::commit_slot> stalled;
};

}  // namespace

TEST_CASE("a message is early only when it and the outcomes of its key are committed") {
  early_delivery early{8};
  CHECK_FALSE(early.allows(1, 7, 1, 0));
  const auto first = early.begin_commit(3, 1, 0);
  early.on_outcome(7);
  CHECK_FALSE(early.allows(2, 9, 1, 0));

  early.on_committed(first);
  CHECK(early.allows(3, 9, 1, 0));
  CHECK_FALSE(early.allows(4, 9, 1, 0));
  CHECK_FALSE(early.allows(2, 7, 1, 0));
  CHECK(early.committed_floor() == 1);

  early.on_committed(early.begin_commit(3, 2, 0));
  CHECK(early.allows(2, 7, 1, 0));
  CHECK(early.committed_floor() == 2);
}

TEST_CASE("no delivery is early a second after the last successful commit began") {
  early_delivery early{8};
  const auto commit = early.begin_commit(3, 1, 5'000);
  CHECK(early.is_committing());
  early.on_committed(commit);
  CHECK_FALSE(early.is_committing());
  CHECK(early.allows(2, 9, 1, 6'000));
  CHECK_FALSE(early.allows(2, 9, 1, 6'001));
}

TEST_CASE("no delivery is early while a retry record or a dead letter is uncommitted") {
  early_delivery early{8};
  const auto before = early.begin_commit(3, 1, 0);
  early.on_other_change();
  early.on_committed(before);
  CHECK_FALSE(early.allows(2, 9, 1, 0));
  early.on_committed(early.begin_commit(3, 1, 0));
  CHECK(early.allows(2, 9, 1, 0));
}

TEST_CASE("early deliveries stop when their window is full of uncommitted outcomes") {
  early_delivery early{3}, disabled{0};
  for (early_delivery* each : {&early, &disabled}) each->on_committed(each->begin_commit(9, 1, 0));
  early.on_outcome(1);
  early.on_outcome(2);
  CHECK(early.allows(3, 3, 1, 0));
  CHECK_FALSE(early.allows(3, 3, 2, 0));
  CHECK_FALSE(disabled.allows(3, 3, 1, 0));
}

TEST_CASE(
    "a durable keyed consumer runs ahead of the acknowledgements, and applies nothing twice") {
  constexpr int accounts = 320;
  stalled_queue s{true, accounts};
  CHECK(s.metric("handled_total") > 2 * stalled_queue::without_early_delivery);
  CHECK(s.metric("handled_total") <= detail::queue_lanes * stalled_queue::in_hand);

  // The partitions lose their acknowledgements, and restart.
  s.store.write_always();
  for (auto& commit : std::exchange(s.stalled, {})) commit.slot.answer(store::written{});
  s.run.advance(10min);

  CHECK(s.metric("waiting") == 0);
  CHECK(s.metric("handled_total") > stalled_queue::messages);
  for (int account = 0; account < accounts; ++account)
    REQUIRE(s.run.ask(s.durable_accounts, read_credits{account}).value().count ==
            stalled_queue::messages / accounts);
}

TEST_CASE("a key's next message waits until the previous acknowledgement is committed") {
  stalled_queue s{true, 1};
  CHECK(s.metric("handled_total") == 1);
}

TEST_CASE("a plain consumer does not run ahead of the acknowledgements") {
  stalled_queue s{false, 320};
  CHECK(s.metric("handled_total") <= stalled_queue::without_early_delivery);
}
