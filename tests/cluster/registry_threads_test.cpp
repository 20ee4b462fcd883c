// SPDX-License-Identifier: BSD-3-Clause
// Registries on real workers and sockets, above all for ThreadSanitizer.
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <optional>
#include <random>
#include <thread>

#include "local_cluster.hpp"
#include "presence.hpp"

using namespace presence;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t room_count = 4, agent_count = 8;

struct office {
  explicit office(local::node& on)
      : out{on.outside()}, tree{*on.system, "app", [this](children& top) {
                                  top.intensity(10'000, 1s);
                                  people = top.add<registry<online>>("people");
                                  for (std::size_t i = 0; i < agent_count; ++i)
                                    agents.push_back(top.add<agent>(std::to_string(i)));
                                }} {
    REQUIRE(tree.wait_until_up(60s));
    on.shell().directory().plant(tree.root());
  }

  void churn(std::uint64_t seed) {
    std::mt19937_64 random{seed};
    for (int step = 0; step < 1'500; ++step) {
      const ref<act>& who = agents.at(random() % agent_count);
      const std::string room = std::to_string(random() % room_count);
      const std::uint64_t what = random() % 100;
      if (what < 3) out.exit(what == 0 ? ref<>{people} : ref<>{who}, exit_reason::kill());
      out.send(who, act{[this, room, what](agent& a) {
                 if (what < 50) return register_entry(a, people, {room, std::to_string(what)});
                 if (what < 70) return unregister_entry(a, people, room);
                 if (what < 90) return follow_entries(a, people, room);
                 unfollow_entries(a, people, room);
                 a.seen.rooms.erase(room);
               }});
      std::ignore = find_entries(people, room);
      if (step % 20 == 0) std::ignore = out.ask(who, act{[](agent&) {}}, 60s);
    }
  }
  bool in_each_agent(const std::function<void(agent&)>& action) {
    return std::ranges::all_of(
        agents, [&](const ref<act>& each) { return out.ask(each, act{action}, 60s).has_value(); });
  }

  outside out;
  people_ref people;
  std::vector<ref<act>> agents;
  supervised_tree tree;
};

}  // namespace

TEST_CASE("registries converge while threads register, follow, read and kill, and a node ends") {
  local::cluster nodes{3};
  std::array<std::optional<office>, 3> offices;
  for (std::size_t n = 0; n < 3; ++n) offices.at(n).emplace(nodes[n]);
  REQUIRE(nodes.all_up());
  {
    const std::jthread alpha{[&] { offices[0].value().churn(1); }};
    const std::jthread beta{[&] { offices[1].value().churn(2); }};
    const std::jthread views{[&](const std::stop_token& stop) {
      for (; !stop.stop_requested(); std::this_thread::sleep_for(1ms))
        detail::entry_lists::of(detail::core_of(*nodes[0].system)).views();
    }};
    offices[2].value().churn(3);
    REQUIRE(offices[2].value().tree.stop(60s));
    offices[2].reset();
    nodes.nodes[2].reset();
  }
  const auto agrees = [&](office& own) {
    bool is_equal = true;
    const auto compare = [&](agent& a) {
      register_entry(a, own.people, {"all", "u"});
      follow_entries(a, own.people, "all");
      is_equal &= a.seen.contradictions == 0 && a.seen.rooms["all"].size() == 2 * agent_count;
      for (const auto& [room, known] : a.seen.rooms)
        is_equal &=
            room == "all" || a.seen.users_in(room) == users_in(offices[0].value().people, room);
    };
    return own.in_each_agent(compare) && is_equal;
  };
  CHECK(tools::eventually([&] {
    const bool first = agrees(offices[0].value()), second = agrees(offices[1].value());
    return first && second;
  }));
  for (std::size_t n = 0; n < 2; ++n) REQUIRE(offices.at(n).value().tree.stop(60s));
}
