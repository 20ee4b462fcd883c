// SPDX-License-Identifier: BSD-3-Clause
// Registries while nodes start, pause, stop and differ.
#include "registry_site.hpp"

#include <cstdint>

using namespace simulated_trees;

namespace {

/// The same entry in three builds.
struct level_1 {
  static constexpr std::string_view name = "plant.level";
  std::string tank;
  std::uint8_t percent = 0;
  static constexpr auto key = &level_1::tank;
};
struct level_2 {
  static constexpr std::string_view name = "plant.level";
  std::string tank;
  int percent = 0;
  std::string unit = "default";
  ref<> gauge{};
  static constexpr auto key = &level_2::tank;
};
struct level_3 {
  static constexpr std::string_view name = "plant.level";
  std::string tank, percent;
  static constexpr auto key = &level_3::tank;
};

struct mixed_builds : registry_site {
  mixed_builds() {
    without_registry = {0, 1, 2};
    more = [this](children& top, site_refs&, std::size_t node) {
      if (node == 0) first = top.add<coppice::registry<level_1>>("levels");
      if (node == 1) second = top.add<coppice::registry<level_2>>("levels");
      if (node == 2) third = top.add<coppice::registry<level_3>>("levels");
    };
    start();
  }
  registry_ref<level_1> first;
  registry_ref<level_2> second;
  registry_ref<level_3> third;
};

class fragile_follower : public actor<registry_changed<online>> {
 public:
  fragile_follower(const people_ref& people, testing::simulation* run, int* crashes,
                   std::size_t* listed)
      : run_(*run), crashes_(*crashes), listed_(*listed) {
    follow_entries(*this, people, "hall");
  }
  task<> on(const registry_changed<online>& change) {
    listed_ = change.added.size();
    if (change.added.empty() || change.added.front().value.user != "poison") co_return;
    ++crashes_;
    run_.segfault(0);
    auto dying = pause(1s);
    co_await dying;
  }

 private:
  testing::simulation& run_;
  int& crashes_;
  std::size_t& listed_;
};

struct ping {
  static constexpr std::string_view name = "plant.ping";
  using reply = done;
};
class responder : public actor<ping> {
 public:
  done on(const ping&) const { return {}; }
};

}  // namespace

TEST_CASE("the entries of a lost node are removed, and its next process leaves none of them") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  s.enter(1, "bo", "attic");
  mirror& seen = s.follow(0);
  REQUIRE(seen.users_in("hall").size() == 2);
  auto detection = 1'000ms;
  SUBCASE("killed") { s.run.end(1, testing::crash::killed); }
  SUBCASE("stopped") { s.run.shut_down(1); }
  SUBCASE("powered off") {
    s.run.end(1, testing::crash::powered_off);
    detection = 7s;
  }
  SUBCASE("replaced before anybody notices") {
    s.run.end(1, testing::crash::powered_off);
    s.run.start(1);
  }
  s.run.advance(detection);
  CHECK(seen.users_in("hall") == names{"alpha:al"});
  s.start();
  s.enter(1, "di");
  s.run.advance(20ms);
  CHECK(seen.users_in("hall") == names{"alpha:al", "beta:di"});
  CHECK(seen.contradictions == 0);
  for (std::size_t n = 0; n < 3; ++n) CHECK(s.size(n) == 2);
}

TEST_CASE("the entries of a suspect or drained node stay, without a notice") {
  registry_site s;
  s.start();
  s.enter(1, "bo");
  s.run.advance(20ms);
  const mirror& seen = s.follow(0);
  s.run.stall(1, 3s);
  REQUIRE(s.run.advance_until([&s] { return s.run[0].opinion_of(1) == opinion::suspect; }, 3s));
  s.run.advance(5s);
  s.drain(1);
  s.run.advance(15s);
  CHECK(seen.notices == 1);
  s.enter(1, "di");
  s.run.advance(20ms);
  CHECK(seen.users_in("hall") == names{"beta:di"});
}

TEST_CASE("each side of a partition lists its own entries, and all return afterwards") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(2, "cy");
  s.isolate(2);
  s.run.advance(20s);
  s.enter(2, "di");
  CHECK(s.hall(1) == names{"alpha:al"});
  CHECK(s.hall(2) == names{"gamma:di"});
  s.run.mend();
  REQUIRE(s.run.advance_until([&s] { return s.run.all_up(); }, 20s));
  s.run.advance(500ms);
  for (std::size_t n = 0; n < 3; ++n) CHECK(s.hall(n) == names{"alpha:al", "gamma:di"});
}

TEST_CASE("a node that has noticed nothing of its long pause is listed again, and keeps its copy") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  s.run.advance(20ms);
  const mirror& seen = s.follow(1);
  s.run.stall(1, 8s);
  s.run.advance(7'900ms);
  REQUIRE(s.hall(0) == names{"alpha:al"});
  s.enter(2, "cy");
  REQUIRE(s.run.advance_until([&s] { return s.run.all_up(); }, 5s));
  s.run.advance(500ms);
  CHECK(s.hall(0) == names{"alpha:al", "beta:bo", "gamma:cy"});
  CHECK(seen.users_in("hall") == s.hall(0));
  CHECK(seen.notices == 2);
}

TEST_CASE("a restart of the registry's actor or supervisor keeps all entries and followers") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  s.run.advance(20ms);
  const mirror &here = s.follow(0), &there = s.follow(1);
  SUBCASE("the actor") { s.crash(0, s.at[0].people); }
  SUBCASE("the supervisor") { s.crash(0, s.at[0].hub); }
  s.run.advance(15s);
  CHECK(here.notices + there.notices == 2);
  s.enter(2, "cy");
  s.enter(0, "di");
  s.run.advance(20ms);
  CHECK(here.users_in("hall") == names{"alpha:di", "beta:bo", "gamma:cy"});
  CHECK(there.users_in("hall") == here.users_in("hall"));
}

TEST_CASE("while a registry's actor is stopped, no node keeps outdated entries") {
  registry_site s;
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  s.ask(0, s.at[0].hub, terminate_child{.id = "people"}).value();
  s.enter(0, "di");
  s.enter(1, "ed");
  s.run.advance(6s);
  CHECK(s.hall(0) == names{"alpha:di"});
  CHECK(s.hall(1) == names{"alpha:di", "beta:ed"});
  s.ask(0, s.at[0].hub, restart_child{.id = "people"}).value();
  s.run.advance(1'500ms);
  CHECK(s.hall(0) == s.hall(1));
}

TEST_CASE("a starting node is unready until it has its peers' entries, for at most 3 s") {
  std::optional<std::size_t> size_when_ready;
  registry_site* site = nullptr;
  registry_site s{{.on_readiness = [&](testing::simulated_node& n, bool is_ready) {
    if (n.index() == 2 && is_ready) size_when_ready = site->size(2);
  }}};
  site = &s;
  s.start();
  s.fill(0, 10'000).value();
  s.run.end(2, testing::crash::killed);
  size_when_ready.reset();
  auto longest = 1'000ms;
  SUBCASE("all peers answer") {}
  SUBCASE("a peer is not running") { s.run.end(1, testing::crash::killed); }
  SUBCASE("a peer has no registry") {
    s.without_registry = {1};
    s.run.end(1, testing::crash::killed);
    s.run.start(1);
  }
  SUBCASE("a peer hangs") {
    s.run.stall(1, 1min);
    longest = 3'100ms;
  }
  s.run.advance(100ms);
  s.run.start(2);
  CHECK(s.ask(2, s.at[2].first, act{[](agent&) {}}));
  CHECK(!size_when_ready);
  s.run.advance(longest);
  CHECK(size_when_ready == 10'000);
}

TEST_CASE("a node without the registry gets nothing, and disturbs nothing") {
  registry_site s;
  s.without_registry = {1};
  s.start();
  s.fill(0, 1'000).value();
  s.run.advance(5s);
  CHECK(s.size(2) == 1'000);
  CHECK(s.run[1].cluster().traffic().asks_received == 0);
  CHECK(s.logged("warning") == 0);
  s.without_registry = {};
  s.run.end(1, testing::crash::killed);
  s.start();
  CHECK(s.size(1) == 1'000);
}

TEST_CASE("a rule must allow the entry's name and the registry's path, and no admin role") {
  permission rule{{"front"}, {"/app/hub/people"}, {"chat.online"}};
  bool is_allowed = false;
  SUBCASE("both fit") { is_allowed = true; }
  SUBCASE("another name") { rule.events = {"chat.message"}; }
  SUBCASE("another path") { rule.paths = {"/app/first"}; }
  registry_site s{{.roles = {{"alpha", {"front"}}}, .allow = {rule}}};
  s.start();
  s.enter(0, "al");
  s.enter(1, "bo");
  s.run.advance(10s);
  CHECK(s.hall(2) == (is_allowed ? names{"alpha:al"} : names{}));
  CHECK(s.hall(0) == names{"alpha:al"});
  CHECK(s.logged("no [[allow]] rule") == (is_allowed ? 2 : 4));
}

TEST_CASE("builds may append a field to an entry, and a build that differs otherwise is reported") {
  mixed_builds s;
  s.in(0, s.at[0].first, [&s](agent& a) { register_entry(a, s.first, {"t", 1}); }).value();
  s.in(1, s.at[1].first, [&s](agent& a) {
     register_entry(a, s.second, {"t", 2, "l", s.at[1].first});
   }).value();
  s.run.advance(3s);
  CHECK(find_entries(s.first, "t").at(1).value.percent == 2);
  CHECK(find_entries(s.second, "t").at(0).value.unit == "default");
  CHECK(find_entries(s.third, "t").empty());
  CHECK(s.view(0).problems.size() == 1);
  CHECK(s.view(0).problems.at(0).starts_with(
      "node gamma lacks entries of the registry /app/levels: the two nodes disagree about"));
  CHECK(s.logged("a peer does not list all entries") == 2);
}

TEST_CASE("a value that a peer cannot decode holds up no other, and is reported") {
  mixed_builds s;
  const auto set = [&s](const std::string& tank, int percent) {
    s.in(1, s.at[1].first, [&](agent& a) { register_entry(a, s.second, {tank, percent}); }).value();
  };
  set("500", 1);
  s.run.advance(20ms);
  s.in(1, s.at[1].first, [&s](agent& a) {
     for (int i = 0; i < 1'000; ++i)
       register_entry(a, s.second, {std::to_string(i), i == 500 ? 300 : 2});
   }).value();
  s.run.advance(500ms);
  CHECK(s.size(0) == 999);
  CHECK(s.view(1).problems.at(0).find("cannot decode") != std::string::npos);
  set("500", 3);
  s.run.advance(20ms);
  CHECK(s.size(0) == 1'000);
  CHECK(!s.view(1).problems.at(0).starts_with("node alpha"));
}

TEST_CASE("a change costs one request to each peer, and an idle registry one a second") {
  registry_site s;
  s.start();
  s.fill(0, 100).value();
  s.run.advance(2s);
  const auto sent = [&s] { return s.run[0].cluster().traffic().asks_sent; };
  std::uint64_t before = sent();
  s.run.advance(10s);
  CHECK(sent() - before == 20);
  before = sent();
  s.enter(0, "al");
  s.run.advance(20ms);
  CHECK(sent() - before == 2);
}

TEST_CASE("a full list over a slow link causes no suspicion and no bypass") {
  registry_site s{{.network = {.bandwidth = 1'000}}};
  std::array<ref<ping>, 3> responders;
  s.more = [&](children& top, site_refs&, std::size_t node) {
    responders.at(node) = top.replicas<responder>(group_options{.id = "responders"});
  };
  s.start();
  s.run.end(1, testing::crash::killed);
  s.fill(0, 3'000, std::string(2'000, 'x')).value();
  s.run.advance(10s);
  s.log.clear();
  s.run.start(1);
  std::chrono::milliseconds silence{0};
  const auto has_all = [&] {
    for (std::size_t n = 0; n < 2 && s.run.all_up(); ++n)
      silence = std::max(silence, s.run[n].cluster().members().at(1 - n).silent_for);
    return s.size(1) == 3'000;
  };
  const auto began = s.run.now();
  CHECK(s.run.advance_until(has_all, 10s));
  CHECK(s.run.now() - began > 5s);
  CHECK(silence <= liveness_options{}.heartbeat + 50ms);
  CHECK(s.logged("suspect") == 0);
  for (std::size_t n = 0; n < 2; ++n) CHECK(s.run[n].cluster().members().at(1 - n).bypasses == 0);
  responders = {};
}

TEST_CASE("an update and its reply keep their bytes") {
  const auto hex_of = [](const auto& message) {
    std::vector<std::byte> bytes;
    detail::writer to{bytes};
    detail::encode(to, message);
    std::string text;
    for (const std::byte each : bytes)
      for (const int shift : {4, 0})
        text += "0123456789abcdef"[std::to_integer<int>(each) >> shift & 15];
    return text;
  };
  using update = detail::entry_update<online>;
  CHECK(update::name == "chat.online entries");
  CHECK(hex_of(update{{"a", 1, 2, 3, true, false, {4}}, {{5, 6, false, {"r", "u"}}}}) ==
        "9297a161010203c3c29104"
        "91940506c292a172a175");
  using enum detail::update_outcome;
  CHECK(hex_of(std::vector<detail::update_reply>{{applied, {8}}, {later}, {send_all}, {full}}) ==
        "9492009108920190920290920390");
}

TEST_CASE("an entry that crashes a follower's process is quarantined until its release") {
  registry_site s;
  int crashes = 0;
  std::size_t listed = 0;
  ref<> fragile;
  s.more = [&](children& top, site_refs& own, std::size_t node) {
    if (node == 0)
      fragile = top.add<fragile_follower>("fragile", own.people, &s.run, &crashes, &listed);
  };
  s.start();
  s.enter(1, "poison");
  for (int i = 0; i < 120; ++i) {
    s.run.advance(500ms);
    s.run.start();
  }
  CHECK(crashes == 2);
  s.enter(1, "bo");
  s.enter(2, "cy");
  s.run.advance(1s);
  CHECK(s.follow(0).users_in("hall").size() == 2);
  const detail::cell& follower = *detail_ref::get(fragile);
  CHECK(follower.waits() == 0);  // nothing keeps it from moving or being passivated
  s.run.run_on(0, [](testing::simulated_node& n) { n.release_quarantine(); });
  s.run.advance(2s);
  CHECK(listed == 2);
}
