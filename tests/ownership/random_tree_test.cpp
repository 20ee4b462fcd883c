// SPDX-License-Identifier: BSD-3-Clause
// tcp/owned_children_test.cpp has the kinds of parents that need the runtime layer.
#include "random_family_run.hpp"

using namespace random_family;

namespace {

enum parent_kind : std::uint8_t { plain, keyed, replica, kinds };

void add_parents(children& top, population& all) {
  all.set(plain, top.add<member<>>("plain", &all.counted[plain]));
    // With three keys, the group also evicts parents.
  all.set(keyed, top.keyed<member<>>(
                     group_options{.id = "keyed", .child = with_short_backoff(), .capacity = 2},
                     &all.counted[keyed]));
  all.set(replica, top.replicas<member<>>(
                       group_options{.id = "pool", .replicas = 2, .child = with_short_backoff()},
                       &all.counted[replica]));
}

}  // namespace

TEST_CASE("ownership holds under random faults in virtual time") {
  stir_in_virtual_time(kinds, add_parents);
}

TEST_CASE("ownership holds under random faults on eight workers" *
          doctest::test_suite("real_time")) {
  stir_on_eight_workers(kinds, add_parents);
}
