// SPDX-License-Identifier: BSD-3-Clause
#include "coppice_owned_rows.hpp"

#include "coppice_house.hpp"

#include <coppice/supervision/spawn_child.hpp>

#include <cstdint>
#include <vector>

namespace coppice::bench {

namespace {

struct chore {
  bool is_last = false;
  using reply = done;
};
struct hire_helper {
  bool has_child = false;
  using reply = ref<chore>;
};
struct hire_helpers {
  std::uint64_t count = 0;
  bool are_owned = true, end_at_once = false, have_children = false;
  using reply = done;
};

class helper : public actor<chore> {
 public:
  explicit helper(hire_helper how) {
    if (how.has_child) spawn_child<helper>(*this, {}, hire_helper{}).value();
  }
  done on(const chore& c) {
    if (c.is_last) stop();
    return {};
  }
};

/// Starts one child after the other, and awaits a reply from each.
class employer : public actor<hire_helpers> {
 public:
  explicit employer(ref<hire_helper> agency) : agency_(std::move(agency)) {}

  task<done> on(const hire_helpers& order) {
    for (std::uint64_t i = 0; i < order.count; ++i) {
      ref<chore> child;
      if (order.are_owned) {
        child = spawn_child<helper>(*this, {}, hire_helper{order.have_children}).value();
      } else {
        auto hiring = ask(agency_, hire_helper{}, 5s);
        const auto hired = co_await hiring;
        child = hired.value();
      }
      auto asked = ask(child, chore{order.end_at_once}, 5s);
      const auto reply = co_await asked;
      reply.value();
    }
    co_return done{};
  }

 private:
  ref<hire_helper> agency_;
};

struct employer_house {
  ref<hire_helpers> parent;
  house all{[this](children& bench) {
    parent = bench.add<employer>("employer",
                                 bench.dynamic<helper, hire_helper>(
                                     {.own = {.id = "agency"}, .child = {.restart = temporary}}));
  }};
};

void start_and_end_beside(const char* row, std::uint64_t siblings) {
  constexpr std::uint64_t rounds = 5, children_per_round = 20'000;
  employer_house at;
  for (const bool owned : {true, false}) at.all.ask(at.parent, hire_helpers{siblings, owned});
  std::vector<double> owned_us, dynamic_us;
  for (std::uint64_t round = 0; round < rounds; ++round)
    for (const bool owned : {true, false}) {
      stopwatch watch;
      at.all.ask(at.parent, hire_helpers{children_per_round, owned, true});
      (owned ? owned_us : dynamic_us).push_back(1e6 * watch.seconds() / children_per_round);
    }
  check(at.all.snapshot().children.at(1).children.size() == siblings, "children have not ended");
  at.all.check_nothing_lost();
  report(row, percentile(owned_us, 50), "us");
  report_reference(row, percentile(dynamic_us, 50), "us");
}

}  // namespace

void owned_beside_10() { start_and_end_beside("owned_beside_10", 10); }
void owned_beside_100k() { start_and_end_beside("owned_beside_100k", dynamic_children); }

void owned_bytes() {
  employer_house at;
  const auto bytes_each = [&at](const hire_helpers& order) {
    const double before = resident_bytes();
    at.all.ask(at.parent, order);
    return (resident_bytes() - before) / static_cast<double>(order.count);
  };
  bytes_each({.count = 1'000});  // what is needed once is not a child's cost
  const double child = bytes_each({.count = idle_children});
  report("owned_bytes", child, "bytes");
  report_reference("owned_bytes", bytes_each({.count = idle_children, .are_owned = false}),
                   "bytes");
  report("owned_bytes_parent",
         bytes_each({.count = idle_children, .have_children = true}) - 2 * child, "bytes");
}

}  // namespace coppice::bench
