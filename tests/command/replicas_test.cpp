// SPDX-License-Identifier: BSD-3-Clause
// The decisions of a replicated store. examples/replicas.py runs them against etcd.
#include <coppice/runtime/command/replicas/join_rules_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <doctest/doctest.h>

namespace {

using namespace coppice::command;
using step = join_step::kind;

struct empty_member {
  step next() const { return next_join_step(facts).what; }

  join_facts facts{
      .cluster = "shop",
      .peer_address = "a:2",
      .recorded_id = "7",
      .list = {{"7", {{11, "shop/1", "a:2"}, {12, "shop/2", "b:2"}, {13, "shop/3", "c:2"}}}},
      .is_from_leader = true,
      .others_serving = 2};
};

}  // namespace

TEST_CASE_FIXTURE(empty_member, "only member 1 founds a store, and only if no member knows one") {
  facts.list.reset();
  for (const std::size_t number : {1U, 2U})
    for (const bool is_recorded : {false, true})
      for (const bool are_new : {false, true}) {
        facts.number = number;
        facts.recorded_id = is_recorded ? "7" : "";
        facts.are_others_new = are_new;
        CHECK(next() == (number == 1 && !is_recorded && are_new ? step::bootstrap : step::wait));
      }
}

TEST_CASE_FIXTURE(empty_member,
                  "a member without data never starts under an id that has had a log") {
  CHECK(next_join_step(facts).id == 11);
  facts.list->all[0].name.clear();
  CHECK(next() == step::remove);
  facts.is_from_leader = false;
  CHECK(next() == step::wait);
  facts.has_asked_to_join = true;
  CHECK(next() == step::join);
  facts.list->all.erase(facts.list->all.begin());
  CHECK(next() == step::wait);
  facts.is_from_leader = true;
  CHECK(next() == step::add);
}

TEST_CASE_FIXTURE(empty_member,
                  "a member moves only on request, and if the others are a majority") {
  facts.peer_address = "d:2";
  CHECK(next() == step::refuse);
  facts.may_move = true;
  CHECK(next() == step::remove);
  facts.others_serving = 1;
  CHECK(next() == step::wait);
  facts.peer_address = "b:2";
  CHECK(next() == step::refuse);
}

TEST_CASE_FIXTURE(empty_member, "members join one at a time, but do not wait for a dead one") {
  facts.has_asked_to_join = true;
  facts.list->all[0].name = facts.list->all[1].name = "";
  CHECK(next() == step::join);
  facts.list->all[1].id = 10;
  CHECK(next() == step::wait);
  facts.waited = std::chrono::seconds{10};
  CHECK(next() == step::join);
}

TEST_CASE_FIXTURE(empty_member, "the members of another store are left alone") {
  SUBCASE("another id") { facts.recorded_id = "8"; }
  SUBCASE("another cluster") { facts.cluster = "sho"; }
  CHECK(next() == step::refuse);
}

TEST_CASE("the record of the members overrides the nodes' hosts, and no part of it passes") {
  using namespace coppice::store;
  coppice::store_config config{.url = "etcd://a:1,b:1,c:1,d:1,e:1",
                               .directory = COPPICE_SOURCE_DIR "/tests/store/golden"};
  CHECK(member_addresses(config) == std::vector<std::string>{"10.0.0.1:7379", "[fd00::2]:7381",
                                                             "gamma.example:7383", "d:1", "e:1"});
  config.members = {"a:1", "b:1", "c:1", "d:1", "e:1"};
  CHECK(member_addresses(config) == config.members);
  const std::string text = to_text(read_membership(config).value());
  CHECK(parse_membership(text));
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    CHECK_FALSE(parse_membership(text.substr(0, size)));
}
