// SPDX-License-Identifier: BSD-3-Clause
// A singleton that cannot start on one node is tried on the others.
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/single/single.hpp>

#include <stdexcept>

#include "ledger.hpp"

using namespace simulated_ledger;

namespace {

struct machines {
  void start_on(std::size_t node) {
    ++attempts;
    if (node != working) throw std::runtime_error{"the device is missing"};
  }
  std::size_t working;
  int attempts = 0;
};
struct location {
  std::size_t node = 0;
};
struct locate {
  static constexpr std::string_view name = "test.locate";
  using reply = location;
};
template <class Base>
class driver : public Base {
 public:
  driver(machines* all, std::size_t node) : all_(all), node_(node) {}
  void started() { all_->start_on(node_); }
  location on(const locate&) { return {node_}; }

 private:
  machines* all_;
  std::size_t node_;
};

struct workshop {
  workshop(bool with_state, std::size_t working)
      : all{working},
        l{1,
          {"alpha", "beta", "gamma"},
          [this, with_state](testing::simulated_node& n, children& top) {
            refs[n.index()] =
                with_state
                    ? top.single<driver<durable<location, locate>>>("driver", &all, n.index())
                    : top.single<driver<actor<locate>>>("driver", &all, n.index());
          }} {}

  void check_served() {
    for (std::size_t at = 0; at < 3; ++at) {
      auto asked = l.run[at].run().begin_ask(refs[at], locate{}, 15s);
      l.run.advance_until([&] { return asked.answered(); }, 16s);
      CHECK(asked.take().value().node == all.working);
    }
  }

  machines all;
  ref<locate> refs[3];
  ledger l;
};

}  // namespace

TEST_CASE("a singleton moves to the one node where it starts, with its requests, and stays") {
  for (const bool with_state : {false, true})
    for (std::size_t working = 0; working < 3; ++working) {
      CAPTURE(with_state);
      CAPTURE(working);
      workshop w{with_state, working};
      w.check_served();
      const int attempts = w.all.attempts;
      w.l.run.advance(15s);
      CHECK(w.all.attempts == attempts);
    }
}

TEST_CASE("a singleton that started nowhere starts on whichever node is repaired") {
  for (std::size_t repaired = 0; repaired < 3; ++repaired) {
    CAPTURE(repaired);
    workshop w{repaired == 1, 3};
    w.l.run.advance(12s);
    w.all.working = repaired;
    w.l.run.advance(20s);
    w.check_served();
  }
}
