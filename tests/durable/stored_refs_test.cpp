// SPDX-License-Identifier: BSD-3-Clause
// Refs in stored types: an error for a state or a row, and a warning for a message or a reply.
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "durable_stage.hpp"

using namespace coppice;

namespace {

struct device_session {
  int number = 0;
  std::optional<ref<>> peer{};
};
struct device_state {
  std::pair<int, int> position{};
  std::map<std::string, std::vector<device_session>> sessions{};
  std::vector<device_state> parts{};
};
struct attach {
  static constexpr std::string_view name = "stored_refs.attach";
  std::string id{};
  ref<> connection{};
  static constexpr auto key = &attach::id;
  using reply = done;
};
/// No inbox can hold it, so only its reply is stored.
struct find_session {
  static constexpr std::string_view name = "stored_refs.find_session";
  std::string id{};
  ref<> asker{};
  static constexpr auto key = &find_session::id;
  using reply = device_session;
};

constexpr table<int, std::vector<ref<>>> watchers{.name = "watchers"};

struct plain_state {
  int number = 0;
};
template <class State>
struct device_with : durable<State, attach, find_session> {
  done on(const attach&) { return {}; }
  device_session on(const find_session&) { return {}; }
};

using device = device_with<plain_state>;
struct watched_device : device {
  static constexpr auto collections = std::tuple{watchers};
};

/// Why the tree does not start.
std::string refusal_of(const std::function<void(children&)>& build) {
  groups_tools::stage s;
  const supervised_tree tree{s.run.system(), "app", build};
  s.run.run_until_idle();
  return tree.ended() ? tree.ended()->text() : "it has started";
}

struct subscribers {
  std::vector<ref<attach>> all{};
};
struct publish {
  static constexpr std::string_view name = "stored_refs.publish";
  using reply = done;
};
struct publisher : durable<subscribers, publish> {
  done on(const publish&) {
    change().all.emplace_back();
    return {};
  }
};

}  // namespace

TEST_CASE("each ref in a message or a reply gets a warning at the start, with its type and field") {
  groups_tools::stage s;
  s.store.write_always();
  s.plant([](children& top) { top.queue<attach>("arrivals", top.keyed<device>("devices")); });
  const auto warnings_with = [&s](const std::vector<std::string>& parts) {
    const std::vector<std::string> lines = s.run.logged();
    return std::count_if(lines.begin(), lines.end(), [&parts](const std::string& line) {
      const auto has = [&line](const std::string& x) { return line.find(x) != std::string::npos; };
      return has("through a channel") && std::all_of(parts.begin(), parts.end(), has);
    });
  };
  CHECK(warnings_with({"attach", "field=connection", "reminder"}) == 1);
  CHECK(warnings_with({"attach", "field=connection", "arrivals"}) == 1);
  CHECK(warnings_with({"device_session", "field=peer", "reply"}) == 1);
  CHECK(warnings_with({}) == 3);
}

TEST_CASE("a ref in a state or a row fails the start, with its type and field") {
  using doctest::Contains;
  CHECK(refusal_of([](children& top) {
          top.keyed<device_with<device_state>>("devices");
        }).c_str() == Contains("device_state, field sessions.peer; store a key instead"));
  CHECK(refusal_of([](children& top) { top.keyed<watched_device>("devices"); }).c_str() ==
        Contains("a row of \"devices/watchers\" contains a ref"));
  CHECK(refusal_of([](children& top) { top.singleton<publisher>("news"); }).c_str() ==
        Contains("the state of \"news\" contains a ref"));
}
