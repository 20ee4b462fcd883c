// SPDX-License-Identifier: BSD-3-Clause
// Entries and followers, with each kind of actor. docs/concepts/registry.md quotes this file.
#include "registry_site.hpp"

#include <coppice/actors/reentrant.hpp>
#include <coppice/actors/reply_set.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <map>
#include <tuple>

using namespace simulated_trees;

namespace {

struct leave_room {};
class session : public actor<leave_room> {
 public:
  session(const registry_ref<online>& people, const std::string& room, const std::string& user) {
    register_entry(*this, people, {room, user});
  }
  void on(const leave_room&) { stop(); }
};

struct count_people {
  struct reply {
    std::size_t people = 0;
  };
};
class door_sign : public actor<registry_changed<online>, count_people> {
 public:
  explicit door_sign(const registry_ref<online>& people) { follow_entries(*this, people, "hall"); }

  void on(const registry_changed<online>& change) {
    for (const auto& entry : change.removed) present_.erase({entry.node, entry.id});
    for (const auto& entry : change.added) present_[{entry.node, entry.id}] = entry.value.user;
  }
  count_people::reply on(const count_people&) const { return {present_.size()}; }

 private:
  std::map<std::pair<std::string, std::uint64_t>, std::string> present_;
};

struct cache_size {
  int items = 0;
};
struct get_size {
  static constexpr std::string_view name = "cache.get_size";
  using reply = cache_size;
};
struct cache_entry {
  static constexpr std::string_view name = "cache.entry";
  std::string group;
  ref<get_size> at;
  static constexpr auto key = &cache_entry::group;
};
class cache : public actor<get_size> {
 public:
  explicit cache(const registry_ref<cache_entry>& all) {
    register_entry(*this, all, {"caches", self()});
  }
  cache_size on(const get_size&) const { return {7}; }
};
class watchman : public reentrant_actor<registry_changed<online>> {
 public:
  watchman(const people_ref& people, mirror* seen) : seen_(*seen) {
    follow_entries(*this, people, "hall");
  }
  void on(const registry_changed<online>& change) { seen_.apply(change); }

 private:
  mirror& seen_;
};
struct add_up {
  using reply = cache_size;
};
class surveyor : public reentrant_actor<add_up> {
 public:
  explicit surveyor(registry_ref<cache_entry> all) : all_(std::move(all)) {}

  task<cache_size> on(const add_up&) {
    reply_set<cache_size> replies{*this};
    for (const auto& entry : find_entries(all_, "caches"))
      replies.ask(entry.value.at, get_size{}, 2s);
    auto waiting = replies.all();
    const auto sizes = co_await waiting;
    cache_size total;
    for (const auto& each : sizes) total.items += each ? each->items : 0;
    co_return total;
  }

 private:
  const registry_ref<cache_entry> all_;
};

struct seat {
  static constexpr std::string_view name = "chat.seat";
  std::string hall;
  int row = 0;
  static constexpr auto key = std::tuple{&seat::hall, &seat::row};
};

struct visit {
  static constexpr std::string_view name = "chat.visit";
  std::string user;
  bool fails = false;
  static constexpr auto key = &visit::user;
  struct reply {
    int notices = 0;
  };
};
struct visits {
  int notices = 0;
};
class account : public durable<visits, visit, registry_changed<online>> {
 public:
  explicit account(people_ref people) : people_(std::move(people)) {}
  void started() {
    register_entry(*this, people_, {"hall", key()});
    follow_entries(*this, people_, "attic");
  }
  visit::reply on(const visit& v) {
    if (v.fails) throw std::runtime_error{"on purpose"};
    return {state().notices};
  }
  void on(const registry_changed<online>&) { ++change().notices; }

 private:
  const people_ref people_;
};

class host : public actor<visit> {
 public:
  explicit host(const people_ref& people) {
    spawn_subtree(*this, "tree", [&people](children& tree) {
      tree.add<session>("session", people, "hall", "host");
    }).value();
  }
  visit::reply on(const visit&) const { return {}; }
};

}  // namespace

TEST_CASE("an entry is listed at once on its node, and soon on the others, by node and id") {
  registry_site s;
  s.start();
  s.enter(2, "cy");
  s.in(0, s.at[0].second, [&s](agent& a) {
     register_entry(a, s.at[0].people, {"hall", "bo"});
     CHECK(s.hall(0).front() == "alpha:bo");
   }).value();
  s.enter(0, "al");
  s.enter(1, "di", "attic");
  s.run.advance(20ms);
  for (std::size_t n = 0; n < 3; ++n) {
    CHECK(s.hall(n) == names{"alpha:bo", "alpha:al", "gamma:cy"});
    CHECK(users_in(s.at.at(n).people, "attic") == names{"beta:di"});
    CHECK(users_in(s.at.at(n).people, "cellar").empty());
    CHECK(detail::core_of(s.run[n].system())
              .metrics.value("coppice_registry_entries", {{"registry", "/app/hub/people"}}) == 4);
  }
}

TEST_CASE("an entry ends with its incarnation, however that ends") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  const ref<act> owner = s.spawn(0);
  const auto act_as_owner = [&](const std::function<void(agent&)>& f) { s.send(0, owner, act{f}); };
  act_as_owner([&s](agent& a) { register_entry(a, s.at[0].people, {"hall", "cy"}); });
  s.run.advance(20ms);
  REQUIRE(s.hall(2).size() == 3);
  SUBCASE("a stop") {
    act_as_owner([](agent& a) { a.stop(); });
  }
  SUBCASE("a crash") {
    act_as_owner([](agent&) { throw std::runtime_error{"on purpose"}; });
  }
  SUBCASE("a kill") { s.crash(0, owner); }
  SUBCASE("unregister_entry") {
    act_as_owner([&s](agent& a) {
      unregister_entry(a, s.at[0].people, "hall");
      unregister_entry(a, s.at[0].people, "hall");
    });
  }
  SUBCASE("a constructor that throws") {
    s.crash(0, owner);
    s.run.run_on(0, [&s](testing::simulated_node& n) {
      n.system().spawn<agent>({.id = "failing"}, std::function{[&s](agent& a) {
                                register_entry(a, s.at[0].people, {"hall", "di"});
                                throw std::runtime_error{"on purpose"};
                              }});
    });
  }
  s.run.advance(20ms);
  for (std::size_t n = 0; n < 3; ++n) CHECK(s.hall(n) == names{"alpha:al", "beta:bo"});
}

TEST_CASE("no node sees a replaced entry missing or doubled, even behind a backlog") {
  registry_site s{{.limits = {.message_bytes = 2'048}}};
  s.start();
  s.enter(0, "al");
  s.run.advance(20ms);
  mirror& seen = s.follow(1);
  seen.on_notice = [&seen](const auto&) { CHECK(seen.users_in("hall").size() == 1); };
  s.in(0, s.at[0].first, [&s](agent& a) {
     for (int i = 0; i < 2'000; ++i) {
       register_entry(a, s.at[0].people, {std::to_string(i), "u"});
       if (i % 500 == 0) register_entry(a, s.at[0].people, {"hall", "al" + std::to_string(i)});
     }
   }).value();
  s.run.advance(500ms);
  CHECK(seen.users_in("hall") == names{"alpha:al1500"});
  CHECK(s.size(1) == 2'001);
}

TEST_CASE("a follower gets the current entries first, and then their changes") {
  registry_site s;
  ref<count_people> sign;
  ref<leave_room> ada;
  s.more = [&](children& top, site_refs& own, std::size_t node) {
    const registry_ref<online>& people = own.people;
    if (node == 0)
      ada = top.add<session>({.id = "ada", .restart = temporary}, people, "hall", "ada");
    if (node == 1) sign = top.add<door_sign>("sign", people);
  };
  s.start();
  mirror& empty = s.follow(2, "attic");
  CHECK(empty.notices == 1);
  CHECK(empty.users_in("attic").empty());
  s.follow(2, "attic");
  CHECK(empty.notices == 1);
  CHECK(s.ask(1, sign, count_people{}).value().people == 1);
  s.send(0, ada, leave_room{});
  s.run.advance(20ms);
  CHECK(s.ask(1, sign, count_people{}).value().people == 0);
  CHECK(empty.notices == 1);
}

TEST_CASE("a reentrant actor can follow") {
  mirror seen;
  registry_site s;
  s.more = [&seen](children& top, site_refs& own, std::size_t node) {
    if (node == 0) top.add<watchman>("watchman", own.people, &seen);
  };
  s.start();
  s.enter(1, "bo");
  s.run.advance(20ms);
  CHECK(seen.users_in("hall") == names{"beta:bo"});
}

TEST_CASE("changes are merged while a notice waits, and a full mailbox drops none") {
  registry_site s;
  ref<act> follower;
  s.more = [&](children& top, site_refs&, std::size_t node) {
    if (node == 0) follower = top.add<agent>({.id = "small", .capacity = 1});
  };
  s.start();
  s.enter(0, "al");
  const people_ref& people = s.at[0].people;
  mirror* seen = nullptr;
  s.in(0, follower, [&](agent& a) {
     seen = &a.seen;
     for (int i = 0; i < 100; ++i) follow_entries(a, people, std::to_string(i));
     follow_entries(a, people, "hall");
   }).value();
  s.run.advance(5ms);
  REQUIRE(seen->notices == 101);
  s.in(0, follower, [](agent& a) { a.postpone_notices(true); }).value();
  for (int i = 0; i < 50; ++i) s.enter(0, "al" + std::to_string(i));
  seen->on_notice = [&](const registry_changed<online>& change) {
    CHECK(change.of(people));
    CHECK(change.removed.size() == 1);
    CHECK(change.added.size() == 1);
  };
  s.in(0, follower, [](agent& a) { a.postpone_notices(false); }).value();
  s.run.advance(5ms);
  CHECK(seen->notices == 102);
  CHECK(seen->users_in("hall") == names{"alpha:al49"});
}

TEST_CASE("after unfollow_entries no notice comes, and following again begins with all entries") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  mirror& seen = s.follow(0);
  const people_ref& people = s.at[0].people;
  bool follows_again = false;
  SUBCASE("for good") {}
  SUBCASE("at once") { follows_again = true; }
  s.in(0, s.at[0].second, [&](agent& a) {
     register_entry(a, people, {"hall", "bo"});
     unfollow_entries(a, people, "hall");
     a.seen = {};
     if (follows_again) follow_entries(a, people, "hall");
   }).value();
  s.run.advance(20ms);
  CHECK(seen.notices == (follows_again ? 1 : 0));
  if (follows_again) CHECK(seen.users_in("hall") == names{"alpha:al", "alpha:bo"});
  CHECK(s.dead(0, dead_letter_reason::unknown_event) == 0);
}

TEST_CASE("the refs in entries reach the replicas of all nodes") {
  registry_site s;
  ref<add_up> totals;
  s.more = [&](children& top, site_refs&, std::size_t node) {
    const auto all = top.add<coppice::registry<cache_entry>>("members");
    top.replicas<cache>(group_options{.id = "caches", .replicas = 2}, all);
    if (node == 0) totals = top.add<surveyor>("surveyor", all);
  };
  s.start();
  CHECK(s.ask(0, totals, add_up{}).value().items == 6 * 7);
  s.run.end(1, testing::crash::killed);
  s.run.advance(1s);
  CHECK(s.ask(0, totals, add_up{}).value().items == 4 * 7);
  s.start();
  CHECK(s.ask(0, totals, add_up{}).value().items == 6 * 7);
}

TEST_CASE("a compound key takes a value for each field") {
  registry_site s;
  std::array<registry_ref<seat>, 3> seats;
  s.more = [&](children& top, site_refs&, std::size_t node) {
    seats.at(node) = top.add<coppice::registry<seat>>("seats");
  };
  s.start();
  s.in(0, s.at[0].first, [&](agent& a) {
     register_entry(a, seats[0], {"a:1", 2});
     register_entry(a, seats[0], {"a", 1});
     register_entry(a, seats[0], {"a", 2});
     unregister_entry(a, seats[0], "a", 1);
   }).value();
  s.run.advance(20ms);
  CHECK(find_entries(seats[1], "a:1", 2).size() == 1);
  CHECK(find_entries(seats[1], "a", 2).size() == 1);
  CHECK(find_entries(seats[1], "a", 1).empty());
  seats = {};
}

TEST_CASE("a durable actor is listed and follows, and is not passivated meanwhile") {
  registry_site s{{}, true};
  std::array<ref<visit>, 3> accounts;
  s.more = [&](children& top, site_refs& own, std::size_t node) {
    accounts.at(node) =
        top.keyed<account>(group_options{.id = "accounts", .passivate_after = 20s}, own.people);
  };
  s.start();
  s.ask(0, accounts[0], visit{"ada"}).value();
  s.run.advance(100ms);
  s.enter(1, "bo", "attic");
  s.run.advance(100ms);
  CHECK(s.ask(0, accounts[0], visit{"ada"}).value().notices == 2);
  CHECK(!s.ask(0, accounts[0], visit{"ada", true}));
  s.ask(0, accounts[0], visit{"ada"}).value();
  s.run.advance(100ms);
  CHECK(s.hall(2).size() == 1);
  s.run.advance(45s);
  CHECK(s.hall(2).size() == 1);
  accounts = {};
}

TEST_CASE("the entry of an actor in a singleton's subtree follows the singleton") {
  registry_site s{{}, true};
  s.more = [](children& top, site_refs& own, std::size_t) {
    top.singleton<host>("host", own.people);
  };
  s.start();
  s.run.advance(5s);
  const std::string first = s.hall(0).at(0);
  const std::size_t from = first == "alpha:host" ? 0 : first == "beta:host" ? 1 : 2;
  s.drain(from);
  s.run.advance(5s);
  REQUIRE(s.hall(from).size() == 1);
  CHECK(s.hall(from).front() != first);
}

TEST_CASE("a system without a node has its own entries") {
  testing::executor run;
  people_ref people;
  const auto build = [&people](children& top) {
    people = top.add<coppice::registry<online>>("people");
    top.add<session>("ada", people, "hall", "ada");
  };
  const supervised_tree tree{run.system(), "app", build};
  run.run_until_idle();
  CHECK(run.unready().empty());
  CHECK(users_in(people, "hall") == names{":ada"});
}

TEST_CASE("a wrong use of a registry is refused with its remedy") {
  registry_site s;
  s.start();
  const auto refusal = [&s](const std::function<void(agent&)>& f) {
    return doctest::String{refusal_in(s.in(0, s.at[0].first, f)).c_str()};
  };
  CHECK(refusal([](agent& a) { register_entry(a, people_ref{}, {}); }) ==
        doctest::Contains{"the ref of the registry is empty"});
  CHECK_THROWS_AS(find_entries(people_ref{}, "hall"), bad_result);
  CHECK(refusal([&s](agent& a) { follow_entries(a, s.at[1].people, "hall"); }) ==
        doctest::Contains{"belongs to another node"});
  CHECK(refusal([](agent& a) {
          std::ignore =
              spawn_subtree(a, "tree", [](children& c) { c.add<registry<online>>("people"); });
        }) == doctest::Contains{"registry"});
  CHECK(refusal([](agent& a) {
          register_entry(a, spawn_child<registry<online>>(a, {}).value(), {});
        }) == doctest::Contains{"must exist once on every node"});
  agent* other = nullptr;
  s.in(0, s.at[0].second, [&other](agent& a) { other = &a; }).value();
  CHECK(refusal([&](agent&) { register_entry(*other, s.at[0].people, {}); }) ==
        doctest::Contains{"only the actor itself"});
}
