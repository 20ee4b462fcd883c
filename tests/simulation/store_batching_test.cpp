// SPDX-License-Identifier: BSD-3-Clause
// `memory_store` with the batching of a real node.
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <string>

using namespace std::chrono_literals;
using namespace coppice;

namespace {

struct tally_state {
  int count = 0;
};
struct add_one {
  static constexpr std::string_view name = "tally.add_one";
  std::string id;
  bool throws = false;
  static constexpr auto key = &add_one::id;
  using reply = tally_state;
};

class tally : public durable<tally_state, add_one> {
 public:
  tally_state on(const add_one& event) {
    if (event.throws) throw std::runtime_error{"malformed"};
    ++change().count;
    return state();
  }
};

}  // namespace

TEST_CASE("with small batches and lost replies, a restarted actor applies no message twice") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    testing::executor run;
    testing::memory_store store{
        {.seed = seed,
         .max_latency = 5ms,
         .lose_one_reply_in = 5,
         .batching = testing::store_batching{.max_requests = 2, .max_reads_per_reply = 1}}};
    store.connect(run);
    keyed_ref<tally> tallies;
    const supervised_tree tree{run.system(), "shop",
                               [&](children& top) { tallies = top.keyed<tally>("tallies"); }};
    run.run_until_idle();
    for (int id = 0; id < 10; ++id) run.ask(tallies, add_one{std::to_string(id)}).value();

    for (int id = 0; id < 10; ++id) run.send(tallies, add_one{std::to_string(id)});
    run.send(tallies, add_one{"9", true});
    run.advance(10s);

    for (int id = 0; id < 10; ++id)
      CHECK(run.ask(tallies, add_one{std::to_string(id)}, 10s).value().count == 3);
  }
}
