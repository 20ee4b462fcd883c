// SPDX-License-Identifier: BSD-3-Clause
// The decisions of a replicated store. examples/replicas.py runs them against etcd.
#include <coppice/runtime/base/staged_file_private.hpp>
#include <coppice/runtime/command/replicas/etcd_log_private.hpp>
#include <coppice/runtime/command/replicas/etcd_release_private.hpp>
#include <coppice/runtime/command/replicas/join_rules_private.hpp>
#include <coppice/runtime/store/member_comparison_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>

#include <doctest/doctest.h>

#include <barrier>
#include <filesystem>
#include <future>
#include <random>
#include <sstream>

#include <unistd.h>

#include "folders.hpp"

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

/// Three members, which one node surveys every second.
struct compared_members {
  using role = coppice::store::member_status::role;
  using hash = coppice::store::member_hash;

  compared_members() {
    for (const std::uint64_t id : {11U, 12U, 13U})
      all.push_back({.is = role::follower,
                     .id = id,
                     .revision = 50,
                     .applied_index = 100,
                     .committed_index = 100});
  }
  void pass(int seconds) {
    for (; seconds > 0; --seconds, now += std::chrono::seconds{1}) {
      comparison.observe(all, now);
      if (!comparison.revision_to_hash(now)) continue;
      ++hashings;
      comparison.observe_hashes(hashes, now);
    }
  }
  bool reports(const char* text) const {
    return comparison.difference().find(text) != std::string::npos;
  }

  std::vector<coppice::store::member_status> all;
  std::vector<std::optional<hash>> hashes{hash{7, "a"}, hash{7, "a"}, hash{7, "a"}};
  coppice::store::member_comparison comparison{1};
  std::chrono::steady_clock::time_point now{};
  int hashings = 0;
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

TEST_CASE_FIXTURE(empty_member, "a learner keeps others from joining only while it answers") {
  facts.list->all.erase(facts.list->all.begin());
  facts.list->all[0].is_learner = true;
  facts.learner_silence = std::chrono::seconds{9};
  CHECK(next() == step::wait);
  facts.learner_silence = std::chrono::seconds{10};
  CHECK(next() == step::remove);
  CHECK(next_join_step(facts).id == 12);
}

TEST_CASE_FIXTURE(empty_member, "learners do not count when a member without data is replaced") {
  facts.others_serving = 1;
  CHECK(next() == step::wait);
  SUBCASE("it is the learner") { facts.list->all[0].is_learner = true; }
  SUBCASE("another member is") { facts.list->all[1].is_learner = true; }
  CHECK(next() == step::remove);
  CHECK(next_join_step(facts).id == 11);
}

TEST_CASE_FIXTURE(empty_member, "the members of another store are left alone") {
  SUBCASE("another id") { facts.recorded_id = "8"; }
  SUBCASE("another cluster") { facts.cluster = "sho"; }
  CHECK(next() == step::refuse);
}

TEST_CASE("the record of the members overrides the nodes' hosts, and no part of it passes") {
  using namespace coppice::store;
  coppice::store_config config{.url = "etcd://a:1,b:1,c:1,d:1,e:1",
                               .directory = source_path("tests/store/golden")};
  CHECK(member_addresses(config) == std::vector<std::string>{"10.0.0.1:7379", "[fd00::2]:7381",
                                                             "gamma.example:7383", "d:1", "e:1"});
  config.members = {"a:1", "b:1", "c:1", "d:1", "e:1"};
  CHECK(member_addresses(config) == config.members);
  const std::string text = to_text(read_membership(config).value());
  CHECK(parse_membership(text));
  for (std::size_t size = 0; size + 1 < text.size(); ++size)
    CHECK_FALSE(parse_membership(text.substr(0, size)));
}

TEST_CASE("members that start together all get their directory" *
          doctest::test_suite("real_time")) {
  const auto root =
      std::filesystem::temp_directory_path() / ("coppice-members-" + std::to_string(::getpid()));
  for (int round = 0; round < 20; ++round) {
    std::barrier together{2};
    const auto make = [&] {
      together.arrive_and_wait();
      return coppice::make_directories(root / std::to_string(round) / "a/b/c/d").has_value();
    };
    auto other = std::async(std::launch::async, make);
    CHECK(make());
    CHECK(other.get());
  }
  std::filesystem::remove_all(root);
  CHECK_FALSE(coppice::make_directories(source_path("README.md")));
}

TEST_CASE("flags and warnings follow the release of etcd" * doctest::test_suite("real_time")) {
  struct expected {
    const char* version;
    bool has_new_flag, is_tested, keeps_entries;
  };
  for (const expected& each : {expected{"3.3.27", false, false, false},
                               {"3.4.45", false, true, false},
                               {"3.5.21", false, true, false},
                               {"3.5.22", false, true, true},
                               {"3.6.0", true, false, false},
                               {"3.7.0-rc.0", true, false, true},
                               {"3.10.1", true, false, true},
                               {"4.x", false, false, false}}) {
    CAPTURE(each.version);
    const etcd_release release{std::string{"etcd Version: "} + each.version + "\nGit SHA: 1\n"};
    CHECK(release.skip_peer_address_flag().starts_with("--peer") == each.has_new_flag);
    CHECK(release.warning().empty() == each.is_tested);
    CHECK(release.keeps_applied_entries() == each.keeps_entries);
  }
  CHECK(etcd_release::of_program("/no/such'program").name() == "etcd of an unknown version");
}

TEST_CASE("a snapshot in etcd's log counts when its record is complete and current") {
  using namespace std::string_literals;
  const std::string
      commit_300 =
          "\x0d\0\0\0\0\0\0\x83\x08\x03\x10\x01\x1a\x07"s + "\x08\x02\x10\x09\x18\xac\x02\0\0\0"s,
      snapshot_299 = "\x0b\0\0\0\0\0\0\x85\x08\x05\x10\x01\x1a\x05\x08\xab\x02\x10\x02\0\0\0\0\0"s;
  const auto read = [](const std::string& bytes) {
    std::istringstream file{bytes};
    etcd_log_position found;
    found.read(file);
    return found;
  };
  etcd_log_position whole = read(commit_300 + snapshot_299 + std::string(64, '\0'));
  CHECK(whole.committed == 300);
  CHECK(whole.snapshot == 299);
  CHECK(whole.has_current_snapshot());
  ++whole.committed;
  CHECK_FALSE(whole.has_current_snapshot());
  for (std::size_t size = 0; size < snapshot_299.size(); ++size)
    CHECK_FALSE(read(commit_300 + snapshot_299.substr(0, size)).has_current_snapshot());
}

TEST_CASE_FIXTURE(compared_members, "a revision that stays higher is reported after ten seconds") {
  ++all[0].revision;
  pass(11);
  CHECK(comparison.difference() == "");
  pass(1);
  CHECK(reports("member 1 has a higher revision than members 2, 3"));
  all[0].is = role::unreachable;
  pass(5);
  CHECK(comparison.difference() == "");
}

TEST_CASE_FIXTURE(compared_members, "members that lag or are asked during writes do not differ") {
  std::mt19937 random{1};
  const auto revision_at = [](std::uint64_t index) { return index - index / 50; };
  std::uint64_t committed = 100;
  for (int second = 0; second < 2'000; ++second) {
    committed += random() % 1'000;
    for (auto& member : all) {
      // Member 3 falls far behind, and catches up. All apply entries while they answer.
      const bool is_stuck = member.id == 13 && second % 100 < 60;
      const std::uint64_t behind = is_stuck ? 0 : committed - member.applied_index,
                          asked_at = member.applied_index + random() % (behind + 1);
      member.revision = revision_at(asked_at);
      member.committed_index = member.applied_index += behind;
    }
    pass(1);
    REQUIRE(comparison.difference() == "");
  }
}

TEST_CASE_FIXTURE(compared_members, "a different hash is reported when it has been found twice") {
  hashes[2] = hash{8, "a"};
  pass(10);
  CHECK(comparison.difference() == "");
  pass(1);
  CHECK(reports("member 3 has another hash than members 1, 2"));
  hashes[2].reset();
  pass(60);
  CHECK(reports("member 3"));
  SUBCASE("until the member is replaced") { ++all[2].id; }
  SUBCASE("until the hashes agree") { hashes[2] = hashes[0]; }
  pass(10);
  CHECK(comparison.difference() == "");
}

TEST_CASE_FIXTURE(compared_members, "hashes from both sides of a compaction are not compared") {
  hashes[2] = hash{8, "b"};
  pass(60);
  CHECK(hashings == 6);
  CHECK(comparison.difference() == "");
}

TEST_CASE_FIXTURE(compared_members, "a large store is hashed seldom, and not when a node starts") {
  all[1].bytes = 1'000 << 20;
  pass(10'000);
  CHECK(hashings == 0);
  pass(10'000);
  CHECK(hashings == 1);
}
