// SPDX-License-Identifier: BSD-3-Clause
// The warning about refs in stored types.
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <doctest/doctest.h>

#include <algorithm>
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

struct device : durable<device_state, attach, find_session> {
  static constexpr auto collections = std::tuple{watchers};
  done on(const attach&) { return {}; }
  device_session on(const find_session&) { return {}; }
};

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

TEST_CASE("each ref in a stored type gets a warning at the start, with its type and field") {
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
  CHECK(warnings_with({"device_state", "field=sessions.peer", "the state"}) == 1);
  CHECK(warnings_with({"devices/watchers", "field=value", "a row"}) == 1);
  CHECK(warnings_with({"attach", "field=connection", "reminder"}) == 1);
  CHECK(warnings_with({"attach", "field=connection", "arrivals"}) == 1);
  CHECK(warnings_with({"device_session", "field=peer", "a reply"}) == 1);
  CHECK(warnings_with({}) == 5);
}

TEST_CASE("a singleton whose state has a typed ref gets one warning, however often it commits") {
  groups_tools::stage s;
  s.store.write_always();
  ref<publish> news;
  s.plant([&news](children& top) { news = top.singleton<publisher>("news"); });
  for (int i = 0; i < 3; ++i) REQUIRE(s.run.ask(news, publish{}));
  CHECK(std::ranges::count_if(s.run.logged(), [](const std::string& line) {
          return line.find("a stored type contains a ref") != std::string::npos &&
                 line.find("subscribers") != std::string::npos;
        }) == 1);
}
