// SPDX-License-Identifier: BSD-3-Clause
// The example of docs/concepts/caf.md. It is skipped under ThreadSanitizer, like interop_test.cpp.
#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/testing/executor.hpp>

#include <doctest/doctest.h>

#include <chrono>

#include "caf_support.hpp"

namespace caf_page {

struct price {
  int cents;
};
struct quote {
  using reply = price;
  int quantity;
};

}  // namespace caf_page

CAF_ALLOW_UNSAFE_MESSAGE_TYPE(caf_page::price)
CAF_ALLOW_UNSAFE_MESSAGE_TYPE(caf_page::quote)

#if CAF_MAJOR_VERSION >= 1
CAF_BEGIN_TYPE_ID_BLOCK(caf_page_test, tools::caf_page_type_ids)
CAF_ADD_TYPE_ID(caf_page_test, (caf_page::price))
CAF_ADD_TYPE_ID(caf_page_test, (caf_page::quote))
CAF_END_TYPE_ID_BLOCK(caf_page_test)

const tools::caf_type_registration<caf::id_block::caf_page_test> caf_page_types;
#endif

namespace caf_page {

// A plain CAF actor.
caf::behavior pricing(caf::event_based_actor* /*self*/, int unit_cents) {
  return {[unit_cents](const quote& q) { return price{q.quantity * unit_cents}; }};
}

caf::actor spawn_pricing(caf::actor_system& home) { return home.spawn(pricing, 25); }

TEST_CASE("a CAF actor answers Coppice's requests, and asks a Coppice address") {
  coppice::testing::executor run;
  coppice::system& system = run.system();

  const auto prices = system.spawn<coppice::caf_child<quote>>({.id = "prices"}, spawn_pricing);
  CHECK(run.ask(prices, quote{4}).value().cents == 100);

  int cents = 0;
  coppice::caf_events<quote>(system);
  coppice::caf_system(system).spawn(
      [&cents](caf::event_based_actor* self, const caf::actor& shop) {
        self->request(shop, std::chrono::seconds{1}, quote{2}).then([&cents](const price& p) {
          cents = p.cents;
        });
      },
      coppice::caf_handle(prices));
  run.run_until_idle();
  CHECK(cents == 50);
}

}  // namespace caf_page
