// SPDX-License-Identifier: BSD-3-Clause
// Builds of one service with different fields take turns on one store.
#include "queue_stage.hpp"

using namespace groups_tools;
using namespace coppice;

namespace {

struct older {
  int sum = 0;
};
struct newer {
  int sum = 0, tips = 0;
};
struct reordered {
  int tips = 0, sum = 0;
};

/// A build whose state and message both consist of `Fields`.
template <class Fields>
struct build : service {
  struct pay {
    static constexpr std::string_view name = "rollback.pay";
    int till = 0;
    Fields amount{};
    static constexpr auto key = &pay::till;
    using reply = done;
  };
  struct read {
    int till = 0;
    static constexpr auto key = &read::till;
    using reply = Fields;
  };
  class till : public durable<Fields, pay, read> {
   public:
    done on(const pay& p) {
      if (p.amount.sum < 0) this->erase();
      this->change().sum += p.amount.sum;
      if constexpr (requires { p.amount.tips; }) this->change().tips += p.amount.tips;
      return {};
    }
    Fields on(const read&) { return this->state(); }
  };

  explicit build(store::table& all) : shared(all) {
    store.all = all;
    plant([this](children& top) {
      tills = top.keyed<till>({.id = "tills", .capacity = 100});
      queue = top.queue<pay>("jobs", tills);
    });
  }
  ~build() { shared = store.all; }
  void pay_in(int at, Fields amount) { REQUIRE(run.ask(tills, pay{at, amount})); }
  void enqueue(int at, Fields amount) { REQUIRE(run.ask(queue, pay{at, amount})); }
  result<Fields> state_of(int at) { return run.ask(tills, read{at}, 10ms); }

  store::table& shared;
  ref<pay, read> tills;
  ref<pay> queue;
};

}  // namespace

TEST_CASE("an older build preserves the fields of a state that it does not know, until it erases") {
  store::table all;
  build<newer>{all}.pay_in(1, {500, 7});
  build<older>{all}.pay_in(1, {1});
  const newer kept = build<newer>{all}.state_of(1).value();
  CHECK(kept.sum == 501);
  CHECK(kept.tips == 7);
  build<older>{all}.pay_in(1, {-1});
  CHECK(build<newer>{all}.state_of(1)->tips == 0);
}

TEST_CASE("unreadable keys fail at once with the cause, and block no healthy key") {
  store::table all;
  {
    build<newer> first{all};
    for (int i = 0; i < 100; ++i) first.pay_in(i, {500, 0});
  }
  {
    build<reordered> wrong{all};
    for (int i = 0; i < 100; ++i) REQUIRE(wrong.state_of(i).error().code() == errc::invalid);
    wrong.run.advance(5s);
    CHECK(wrong.state_of(0).error().message().find("`tips` has moved") != std::string::npos);
    for (int i = 100; i < 300; ++i) REQUIRE(wrong.state_of(i));
    wrong.enqueue(0, {});
    wrong.run.advance(1min);
    CHECK(wrong.metric("waiting") == 1);
    CHECK(wrong.metric("failures_total") == 0);
  }
  CHECK(build<newer>{all}.state_of(0)->sum == 500);
}

TEST_CASE("a queued message is never misread by another build") {
  store::table all;
  {
    build<newer> first{all};
    first.command(service::verb::pause);
    first.enqueue(1, {500, 7});
  }
  SUBCASE("one without the appended field delivers the rest") {
    build<older> back{all};
    back.command(service::verb::resume);
    CHECK(back.state_of(1)->sum == 500);
  }
  SUBCASE("one with swapped fields leaves it to the right build") {
    {
      build<reordered> wrong{all};
      wrong.command(service::verb::resume);
      CHECK(wrong.metric("aside") == 1);
      CHECK(std::ranges::any_of(wrong.store.all.all(), [](const auto& row) {
        return row.second.value.contains("has moved");
      }));
    }
    build<newer> right{all};
    right.run.advance(2s);
    CHECK(right.state_of(1)->tips == 7);
  }
}
