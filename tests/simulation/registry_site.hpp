// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "presence.hpp"
#include "three_trees.hpp"

#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>

#include <algorithm>
#include <set>
#include <string>

namespace simulated_trees {

using namespace presence;

struct site_refs {
  people_ref people;
  supervisor_ref top, hub;
  ref<act> first, second;
};
struct site_records {
  std::set<std::size_t> without_registry;
  three_trees<site_refs>::builder more = [](children&, site_refs&, std::size_t) {};
  std::vector<std::string> log;
};

/// Each node has the registry `/app/hub/people`, and two agents.
struct registry_site : site_records, three_trees<site_refs> {
  explicit registry_site(testing::simulation_options options = {}, bool has_store = false)
      : three_trees{logging_to(log, std::move(options)), has_store,
                    [this](children& top, site_refs& own, std::size_t node) {
                      own.top = top.intensity(1'000, 1s).self();
                      if (!without_registry.contains(node))
                        top.subtree("hub", [&own](children& hub) {
                          own.hub = hub.intensity(1'000, 1s).self();
                          own.people = hub.add<coppice::registry<online>>("people");
                        });
                      own.first = top.add<agent>("first");
                      own.second = top.add<agent>("second");
                      more(top, own, node);
                    }} {}

  result<done> in(std::size_t node, const ref<act>& who, std::function<void(agent&)> action) {
    return ask(node, who, act{std::move(action)});
  }
  void enter(std::size_t node, const std::string& user, const std::string& room = "hall") {
    in(node, at.at(node).first, [&](agent& a) {
      register_entry(a, at.at(node).people, {room, user});
    }).value();
  }
  /// The first agent registers `count` entries, with the keys 0, 1 and so on.
  result<done> fill(std::size_t node, int count, const std::string& user = "u") {
    return in(node, at.at(node).first, [&](agent& a) {
      for (int i = 0; i < count; ++i)
        register_entry(a, at.at(node).people, {std::to_string(i), user});
    });
  }
  /// The second agent follows. The result is valid until that agent ends.
  mirror& follow(std::size_t node, const std::string& room = "hall") {
    mirror* seen = nullptr;
    in(node, at.at(node).second, [&](agent& a) {
      follow_entries(a, at.at(node).people, room);
      seen = &a.seen;
    }).value();
    run.advance(5ms);
    return *seen;
  }
  ref<act> spawn(std::size_t node) {
    ref<act> made;
    run.run_on(
        node, [&](testing::simulated_node& n) { made = n.system().spawn<agent>({.id = "agent"}); });
    return made;
  }
  void crash(std::size_t node, const ref<>& who) {
    run.run_on(node, [&](testing::simulated_node& n) {
      outside{n.system()}.exit(who, exit_reason::kill());
    });
  }
  void isolate(std::size_t node) {
    for (std::size_t other = 0; other < run.size(); ++other)
      if (other != node) run.cut(node, other), run.cut(other, node);
  }

  names hall(std::size_t node) { return users_in(at.at(node).people, "hall"); }
  detail::entry_lists& lists(std::size_t node) {
    return detail::entry_lists::of(detail::core_of(run[node].system()));
  }
  detail::registry_view view(std::size_t node) { return lists(node).views().at(0); }
  std::size_t size(std::size_t node) { return view(node).entries; }
  std::ptrdiff_t logged(std::string_view part) const {
    return std::ranges::count_if(
        log, [part](const std::string& line) { return line.find(part) != line.npos; });
  }

 private:
  static testing::simulation_options logging_to(std::vector<std::string>& lines,
                                                testing::simulation_options options) {
    options.on_log = [&lines](testing::simulated_node&, const std::string& line) {
      lines.push_back(line);
    };
    return options;
  }
};

template <class T>
std::string refusal_in(const result<T>& outcome) {
  return outcome ? "none" : outcome.error().message();
}

}  // namespace simulated_trees
