// SPDX-License-Identifier: BSD-3-Clause
// How many copies there are of what a child is made of.
#include "stage.hpp"

#include <doctest/doctest.h>

using namespace coppice;
using namespace stage;

namespace {

using load = std::shared_ptr<int>;

class holder : public actor<question> {
 public:
  explicit holder(load x) : load_(std::move(x)) {}
  answer on(const question& q) { return {q.number, incarnation()}; }

 private:
  load load_;
};

struct carry {
  load what;
  using reply = ref<question>;
};
class carrier : public actor<question> {
 public:
  explicit carrier(carry c) : carried_(std::move(c)) {}
  answer on(const question& q) { return {q.number, incarnation()}; }

 private:
  carry carried_;
};

}  // namespace

TEST_CASE("a child that is never made again keeps its arguments once, others twice") {
  for (const auto type : {permanent, temporary}) {
    CAPTURE(name(type));
    const long copies = type == temporary ? 1 : 2;
    const load added = std::make_shared<int>(), called = std::make_shared<int>(),
               carried = std::make_shared<int>(), again = std::make_shared<int>();
    world w;
    supervisor_ref shop;
    dynamic_ref<carry> carriers;
    w.open([&](children& s) {
      shop = s.self();
      s.add<holder>({.id = "added", .restart = type}, load{added});
      carriers = s.dynamic<carrier, carry>({.own = {.id = "carriers"}, .child = {.restart = type}});
      s.subtree("desk",
                [&](children& d) { d.add<holder>({.id = "again", .restart = type}, load{again}); });
    });
    REQUIRE(w.run.ask(shop, start_child<holder>({.id = "called", .restart = type}, load{called})));
    REQUIRE(w.run.ask(carriers, carry{carried}));
    CHECK(added.use_count() == 1 + copies);
    CHECK(called.use_count() == 1 + copies);
    CHECK(carried.use_count() == 1 + copies);
    CHECK(again.use_count() == 1 + 2);  // a restart of the desk makes it again
  }
}

namespace {

struct price_list {
  explicit price_list(int of_nails) : nails(of_nails) {}
  explicit price_list(const price_list&) = default;
  int nails;
};
struct get_price {
  std::string shop;
  static constexpr auto key = &get_price::shop;
  using reply = answer;
};
class seller : public actor<get_price> {
 public:
  explicit seller(const price_list& prices) : nails_(prices.nails) {}
  answer on(const get_price&) const { return {nails_, incarnation()}; }

 private:
  const int nails_;
};

}  // namespace

TEST_CASE("an argument of a keyed group may have an explicit copy constructor") {
  const price_list prices{7};
  world w;
  ref<get_price> sellers;
  w.open([&](children& s) { sellers = s.keyed<seller>("sellers", prices); });
  CHECK(w.run.ask(sellers, get_price{"north"}).value().number == 7);
}
