// SPDX-License-Identifier: BSD-3-Clause
// The supervision strategies in a real node: on its threads, under traffic, and with kills from
// outside. tests/supervision has their details in virtual time.
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <array>
#include <atomic>
#include <stdexcept>
#include <thread>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct served_by {
  std::uint32_t incarnation = 0;
};
struct serve {
  bool crashes = false;
  using reply = served_by;
};
struct hire {
  using reply = ref<serve>;
};

class stage : public actor<serve> {
 public:
  stage() = default;
  explicit stage(hire) {}
  served_by on(const serve& s) {
    if (s.crashes) throw std::runtime_error{"planted"};
    return {incarnation()};
  }
};

using three_stages = std::array<ref<serve>, 3>;

/// Waits for a restart that is in progress. 0: the stage has ended for good.
std::uint32_t incarnation_of(node& n, const ref<serve>& to, std::uint32_t at_least = 1) {
  for (const auto until = std::chrono::steady_clock::now() + 60s;; std::this_thread::yield()) {
    const auto reply = n.outside().ask(to, serve{}, 60s);
    if (!reply && reply.error().code() == errc::gone) return 0;
    const std::uint32_t now = reply ? reply->incarnation : 0;
    if (now >= at_least || std::chrono::steady_clock::now() > until) return now;
  }
}

}  // namespace

TEST_CASE(
    "each strategy restarts its children and no others, while every request gets an outcome") {
  constexpr std::uint32_t rounds = 20, again = rounds + 1;
  using row = std::pair<strategy, std::array<std::uint32_t, 3>>;
  for (const row& each : {row{one_for_one, {1, again, 1}}, row{rest_for_one, {1, again, again}},
                          row{one_for_all, {again, again, again}}}) {
    three_stages stages;
    node n{{.name = "line"}, [&](children& top) {
             top.strategy(each.first).intensity(rounds, 1h);
             stages = {top.add<stage>("a"), top.add<stage>({.id = "b"}),
                       top.add<stage>({.id = "c", .own_thread = true})};
           }};
    REQUIRE(n.start());
    std::atomic<int> unanswered{0};
    std::jthread traffic{[&](const std::stop_token& stop) {
      for (std::size_t next = 0; !stop.stop_requested(); ++next)
        if (const auto reply = n.outside().ask(stages[next % 3], serve{}, 60s);
            !reply && reply.error().code() == errc::timeout)
          ++unanswered;
    }};
    for (std::uint32_t round = 1; round <= rounds; ++round) {
      if (round % 2 == 0) detail_ref::get(stages[1])->kill(exit_reason::killed());
      else CHECK(n.outside().ask(stages[1], serve{true}, 60s).error().code() == errc::crashed);
      for (std::size_t i = 0; i < 3; ++i) {
        const std::uint32_t expected = each.second[i] == 1 ? 1 : round + 1;
        REQUIRE(incarnation_of(n, stages[i], expected) == expected);
      }
    }
    traffic = {};
    CHECK(unanswered == 0);
    CHECK_FALSE(n.ended());
    CHECK(n.stop(60s));
  }
}

TEST_CASE("a killed temporary child of a dynamic supervisor stays gone, and its sibling stays up") {
  ref<hire> pool;
  node n{{.name = "line"}, [&](children& top) {
           pool =
               top.dynamic<stage, hire>({.own = {.id = "pool"}, .child = {.restart = temporary}});
         }};
  REQUIRE(n.start());
  const ref<serve> victim = n.outside().ask(pool, hire{}, 60s).value();
  const ref<serve> sibling = n.outside().ask(pool, hire{}, 60s).value();
  detail_ref::get(victim)->kill(exit_reason::killed());
  CHECK(incarnation_of(n, victim, 2) == 0);
  CHECK(incarnation_of(n, sibling) == 1);
}
