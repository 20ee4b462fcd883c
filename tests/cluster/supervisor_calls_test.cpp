// SPDX-License-Identifier: BSD-3-Clause
// Supervisors are asked from other nodes.
#include "local_cluster.hpp"

#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <string>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct price {
  int cents = 0;
};
struct price_of {
  static constexpr std::string_view name = "test.price_of";
  int pieces = 0;
  using reply = price;
};
/// Starts a seller.
struct hire {
  static constexpr std::string_view name = "test.hire";
  int cents = 0;
  using reply = ref<price_of>;
};
class seller : public actor<price_of> {
 public:
  explicit seller(hire h) : cents_(h.cents) {}
  price on(const price_of& p) { return {p.pieces * cents_}; }

 private:
  const int cents_;
};

/// Asks a supervisor, which may be elsewhere, in its own name.
template <class E>
struct pass_on {
  E call;
  using reply = typename E::reply;
};
class manager
    : public actor<pass_on<hire>, pass_on<which_children>, pass_on<which_child>,
                   pass_on<count_children>, pass_on<get_childspec>, pass_on<terminate_child>,
                   pass_on<restart_child>, pass_on<delete_child>> {
 public:
  using supervisor = ref<hire, which_children, which_child, count_children, get_childspec,
                         terminate_child, restart_child, delete_child>;
  explicit manager(supervisor of) : of_(std::move(of)) {}

  template <class E>
  task<result<typename E::reply>> on(const pass_on<E>& p) {
    auto asked = ask(of_, p.call, 5s);
    auto answer = co_await asked;
    co_return answer;
  }

 private:
  const supervisor of_;
};

/// A shop on beta; alpha has the role `admin`, gamma another one.
struct company {
  company() {
    REQUIRE(nodes.all_up());
    REQUIRE(shop.wait_until_up(5s));
    nodes[1].shell().directory().plant(shop.root());
  }
  ~company() { shop.stop(5s); }

  static void give_roles(cluster_options& o) {
    for (auto& e : o.nodes) e.roles = {e.name == "alpha" ? "admin" : "till"};
  }
  /// An actor of that node for a supervisor on beta.
  manager::address manager_at(std::size_t node, const std::string& path) {
    const auto of = nodes[node]
                        .cluster
                        ->at<hire, which_children, which_child, count_children, get_childspec,
                             terminate_child, restart_child, delete_child>("beta:" + path)
                        .value();
    return nodes[node].system->spawn<manager>({.id = path.substr(path.rfind('/') + 1)}, of);
  }
  template <class E>
  result<typename E::reply> ask(std::size_t node, const manager::address& by, E call) {
    return nodes[node].outside().ask(by, pass_on<E>{std::move(call)}, 10s);
  }
  result<price> ask(std::size_t node, const ref<price_of>& whom, int pieces) {
    return nodes[node].outside().ask(whom, price_of{pieces}, 5s);
  }

  local::cluster nodes{3, &give_roles};
  supervised_tree shop{*nodes[1].system, "shop", [](children& s) {
                         s.add<seller>({.id = "desk", .shutdown = 3s}, hire{5});
                         s.dynamic<seller, hire>("staff");
                       }};
};

}  // namespace

TEST_CASE("an admin's actors ask a supervisor elsewhere for all that one at home can be asked") {
  company c;
  const auto shop = c.manager_at(0, "/shop");
  const auto list = c.ask(0, shop, which_children{}).value();
  REQUIRE(list.children.size() == 2);
  CHECK(list.children[0].id == "desk");
  CHECK(list.children[0].state == child_state::running);
  CHECK(list.children[1].kind == child_kind::supervisor);
  CHECK(c.ask(0, shop, count_children{}).value().workers == 1);
  CHECK(c.ask(0, shop, get_childspec{"desk"}).value() ==
        child_options{.id = "desk", .shutdown = 3s});

  const ref<> desk = list.children[0].address;
  CHECK(c.ask(0, shop, terminate_child{.child = desk}));
  CHECK(c.ask(0, shop, which_child{"desk"}).value().state == child_state::stopped);
  const auto again = c.ask(0, shop, restart_child{"desk"}).value();
  CHECK(again.incarnation == 2);
  CHECK(c.ask(0, again.as<seller>(), 3).value().cents == 15);
  CHECK(c.ask(0, shop, restart_child{"desk"}).error().code() == errc::running);
  CHECK(c.ask(0, shop, terminate_child{"desk"}));
  CHECK(c.ask(0, shop, delete_child{"desk"}));
  CHECK(c.ask(0, shop, which_child{"desk"}).error().code() == errc::not_found);
}

TEST_CASE("a dynamic supervisor elsewhere starts a child for an event, and ends it when asked to") {
  company c;
  const auto staff = c.manager_at(0, "/shop/staff");
  const ref<price_of> hired = c.ask(0, staff, hire{7}).value();
  CHECK(hired.path() == "beta:/shop/staff/1");
  CHECK(c.ask(0, hired, 2).value().cents == 14);
  CHECK(c.ask(0, staff, count_children{}).value().active == 1);
  CHECK(c.ask(0, staff, terminate_child{.child = hired}));
  CHECK(c.ask(0, staff, count_children{}).value().active == 0);
  CHECK(c.ask(0, hired, 2).error().code() == errc::gone);
}

TEST_CASE("a supervisor elsewhere that is named in a list is asked in its turn") {
  company c;
  const auto list = c.ask(0, c.manager_at(0, "/shop"), which_children{}).value();
  const auto staff = supervisor_at(list.children.at(1).address);
  REQUIRE(staff);
  CHECK(c.nodes[0].outside().ask(*staff, count_children{}, 5s).value().specs == 1);
}

TEST_CASE("who is no admin is denied each call to a supervisor elsewhere, and nothing changes") {
  company c;
  const auto shop = c.manager_at(2, "/shop");
  const auto code = [&](auto call) { return c.ask(2, shop, std::move(call)).error().code(); };
  CHECK(code(which_children{}) == errc::denied);
  CHECK(code(which_child{"desk"}) == errc::denied);
  CHECK(code(count_children{}) == errc::denied);
  CHECK(code(get_childspec{"desk"}) == errc::denied);
  CHECK(code(terminate_child{"desk"}) == errc::denied);
  CHECK(code(restart_child{"desk"}) == errc::denied);
  CHECK(code(delete_child{"desk"}) == errc::denied);
  CHECK(c.ask(2, shop, count_children{}).error().message().find("needs the role `admin`") !=
        std::string::npos);
  CHECK(c.nodes[1].outside().ask(c.shop.root(), which_child{"desk"}, 5s).value().incarnation == 1);
  // What starts a dynamic child is an event of the service.
  CHECK(c.ask(2, c.manager_at(2, "/shop/staff"), hire{7}));
}
