// SPDX-License-Identifier: BSD-3-Clause
// A deferred event is recognised when its bytes differ from those that the handler has sent.
#include "bank.hpp"

#include <coppice/actors/retry.hpp>

#include <climits>
#include <tuple>
#include <unordered_set>

using namespace bank;
using namespace coppice;

namespace {

struct stage_v1 {
  int number = 0;
};
struct stage_appended {
  int number = 0, more = 0;
};

template <class Stage>
struct purchase {
  static constexpr std::string_view name = "test.purchase";
  std::string shop = "a", request = "r";
  Stage at{};
  std::unordered_set<int> items{};
  static constexpr auto key = &purchase::shop;
  static constexpr auto idempotency_key = &purchase::request;
  using reply = done;
};
using purchase_v1 = purchase<stage_v1>;

struct purchase_appended {
  static constexpr std::string_view name = "test.purchase";
  std::string shop = "a", request = "r";
  stage_v1 at{};
  std::unordered_set<int> items{};
  int discount = 0;
  static constexpr auto key = &purchase_appended::shop;
  static constexpr auto idempotency_key = &purchase_appended::request;
  using reply = done;
};

struct shop_script {
  int deferrals = 1;  ///< the first runs defer the event
  int stage_step = 0;  ///< what a deferral adds to its stage
  bool fails = false;  ///< a run that defers commits, and then returns an error
  int applied = 0;
  int parts = 0;  ///< a deferral first sends so many events with other stages
  int parts_per_build = INT_MAX;  ///< further ones fail
  int copies = 1;  ///< of the deferred event, which differ in `discount` if it has one
};

template <class Purchase>
class shop : public durable<history, Purchase> {
 public:
  shop(shop_script* script, const ref<Purchase>* queue) : script_(*script), queue_(*queue) {}
  task<result<done>> on(const Purchase& p) {
    if (script_.deferrals == 0) {
      if (script_.parts_per_build-- <= 0) co_return retry_later("this build has done its share");
      ++script_.applied;
      co_return done{};
    }
    --script_.deferrals;
    for (int part = 1; part <= script_.parts; ++part)
      deliver(*this, queue_, Purchase{.at = {part}});
    Purchase next = p;
    next.at.number += script_.stage_step;
    for (int copy = 0; copy < script_.copies; ++copy) {
      if constexpr (requires { next.discount; }) next.discount += script_.copies > 1 ? 1 : 0;
      deliver(*this, queue_, next);
    }
    if (!script_.fails) co_return done{};
    auto committed = commit(*this);
    co_await committed;
    co_return retry_later("the shop is closed");
  }

 private:
  shop_script& script_;
  const ref<Purchase>& queue_;
};

struct shop_site : site {
  explicit shop_site(shop_script with) : script(with) {}

  /// Replaces the running build. Its queue is paused if `is_open` is false.
  template <class Purchase>
  ref<Purchase> deploy(bool is_open) {
    if (tree) crash();
    ref<Purchase> shops;
    ref<Purchase>& queue = std::get<ref<Purchase>>(queues);
    more = [&](children& top) {
      shops = top.keyed<shop<Purchase>>("shops", &script, &queue);
      queue = top.queue<Purchase>("postponed", shops);
    };
    start();
    run.advance(1s);
    site::queue("postponed", is_open ? verb::resume : verb::pause);
    return shops;
  }

  shop_script script;
  std::tuple<ref<purchase_v1>, ref<purchase<stage_appended>>, ref<purchase_appended>> queues;
};

}  // namespace

TEST_CASE("a deferred event runs after a build has appended a field to the struct that differs") {
  shop_site s{{.stage_step = 1}};
  REQUIRE(s.run.ask(s.deploy<purchase_v1>(false), purchase_v1{}));
  s.deploy<purchase<stage_appended>>(true);
  s.run.advance(10s);
  CHECK(s.script.applied == 1);
}

TEST_CASE("an event that a newer build has deferred again runs after a rollback") {
  shop_site s{{.deferrals = 1'000'000}};
  REQUIRE(s.run.ask(s.deploy<purchase_v1>(false), purchase_v1{}));
  s.deploy<purchase_appended>(true);
  s.run.advance(2s);
  s.queue("postponed", site::verb::pause);
  s.run.advance(2s);
  REQUIRE(s.script.deferrals < 999'999);
  s.script.deferrals = 0;
  s.deploy<purchase_v1>(true);
  s.run.advance(10s);
  CHECK(s.script.applied == 1);
}

TEST_CASE("a deferred event answers its request's retry, whatever the order of a set") {
  shop_site s{{.fails = true}};
  const ref<purchase_v1> shops = s.deploy<purchase_v1>(true);
  const purchase_v1 request{.items = {1, 2, 3}};
  REQUIRE_FALSE(s.run.ask(shops, request));
  s.run.advance(10s);
  CHECK(s.run.ask(shops, request));
  CHECK(s.script.applied == 1);
}

TEST_CASE("parts and the unchanged request all run across builds") {
  for (const int parts : {10, 1'000}) {
    INFO(parts);
    shop_site s{{.parts = parts, .parts_per_build = 4}};
    REQUIRE(s.run.ask(s.deploy<purchase_v1>(false), purchase_v1{}));
    s.deploy<purchase_appended>(true);
    s.run.advance(10s);
    REQUIRE(s.script.applied == 4);
    s.deploy<purchase_v1>(true);
    s.script.parts_per_build = INT_MAX;
    s.run.advance(2min);
    CHECK(s.script.applied == parts + 1);
  }
}

TEST_CASE("a new build tells a queued repeat from the deferred event") {
  shop_site s{{.stage_step = 1}};
  const ref<purchase_v1> shops = s.deploy<purchase_v1>(false);
  REQUIRE(s.run.ask(std::get<ref<purchase_v1>>(s.queues), purchase_v1{}));
  REQUIRE(s.run.ask(shops, purchase_v1{}));
  s.deploy<purchase<stage_appended>>(true);
  s.run.advance(10s);
  CHECK(s.script.applied == 1);
}

TEST_CASE("the unchanged request runs after a new build has answered its retry") {
  shop_site s{{.fails = true, .parts = 10, .parts_per_build = 4}};
  REQUIRE_FALSE(s.run.ask(s.deploy<purchase_v1>(false), purchase_v1{}));
  const ref<purchase_appended> shops = s.deploy<purchase_appended>(true);
  s.run.advance(10s);
  s.queue("postponed", site::verb::pause);
  s.script.parts_per_build = INT_MAX;
  REQUIRE(s.run.ask(shops, purchase_appended{}));
  s.queue("postponed", site::verb::resume);
  s.run.advance(2min);
  CHECK(s.script.applied == 12);  // the parts, the retry and the unchanged request
}

TEST_CASE("the redelivery of a failed request does not displace the equal event that it deferred") {
  shop_site s{{.fails = true, .parts = 3}};
  s.deploy<purchase_v1>(true);
  REQUIRE(s.run.ask(std::get<ref<purchase_v1>>(s.queues), purchase_v1{}));
  s.run.advance(1min);
  CHECK(s.script.applied == 5);  // the redelivery, the parts and the unchanged request
}

TEST_CASE("deferred events that an older build cannot tell apart all run") {
  shop_site s{{.deferrals = 1, .copies = 3}};
  REQUIRE(s.run.ask(s.deploy<purchase_appended>(false), purchase_appended{}));
  s.script = {.deferrals = 1, .parts_per_build = 2};  // the older build defers the first again
  s.deploy<purchase_v1>(true);
  s.run.advance(10s);
  REQUIRE(s.script.applied == 2);
  s.deploy<purchase_appended>(true);
  s.script.parts_per_build = INT_MAX;
  s.run.advance(2min);
  CHECK(s.script.applied == 3);
}
