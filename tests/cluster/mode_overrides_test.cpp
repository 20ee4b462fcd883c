// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/cluster/mode_sync_private.hpp>
#include <coppice/runtime/cluster/mode_update_schedule_private.hpp>
#include <coppice/runtime/cluster/permissions.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

using namespace coppice;
using detail::mode_override;
using detail::mode_overrides;
using detail::mode_setting;
using detail::mode_update_schedule;
using detail::shared_problem;
using override_list = std::vector<mode_override>;

namespace {

constexpr auto on = mode_setting::on, off = mode_setting::off, automatic = mode_setting::automatic;

}  // namespace

TEST_CASE("the override with the later stamp wins, and auto is an override too") {
  mode_overrides known;
  CHECK(known.merge({{"basic", on, 10}}) == override_list{{"basic", on, 10}});
  CHECK(known.merge({{"basic", automatic, 11}}).size() == 1);
  const std::uint64_t version = known.version();
  CHECK(known.merge({{"basic", on, 10}, {"basic", automatic, 11}}).empty());
  CHECK(known.version() == version);
  CHECK(known.all() == override_list{{"basic", automatic, 11}});
}

TEST_CASE("a new override supersedes those from a node whose clock is ahead") {
  mode_overrides known;
  CHECK(known.prepare("basic", on, 500)->stamp == 500);
  known.merge({{"basic", on, 9'000}, {"other", mode_setting{7}, 9'500}});
  CHECK(known.prepare("basic", off, 500)->stamp == 9'501);
  known.merge({{"basic", on, mode_overrides::max_stamp}});
  CHECK(known.prepare("basic", off, 500).error().code() == errc::limit);
}

TEST_CASE("invalid names and stamps, and settings of a later release, are ignored") {
  mode_overrides known;
  known.merge({{"a b", on, 1},
               {"", on, 1},
               {std::string(65, 'a'), on, 1},
               {"basic", mode_setting{3}, 1},
               {"basic", on, 0},
               {"basic", on, UINT64_MAX}});
  CHECK(known.version() == 0);
  CHECK(known.all().empty());
  CHECK(known.prepare("a b", on, 1).error().code() == errc::invalid);
}

TEST_CASE("nodes converge in any order of merging, with equal stamps and too many names") {
  std::mt19937 random{30};
  override_list all;
  for (int i = 0; i < 600; ++i)
    all.push_back({"m" + std::to_string(random() % 400), static_cast<mode_setting>(random() % 3),
                   1 + random() % 4});
  mode_overrides first;
  first.merge(all);
  REQUIRE(first.all().size() == mode_overrides::max_names);
  for (int round = 0; round < 3; ++round) {
    std::shuffle(all.begin(), all.end(), random);
    mode_overrides other;
    other.merge(all);
    CHECK(other.all() == first.all());
  }
}

TEST_CASE("an operator's command never displaces an override that is in force") {
  mode_overrides known;
  known.merge({{"oldest", on, 1}, {"ended", automatic, 2}});
  for (std::size_t i = 2; i < mode_overrides::max_names; ++i)
    known.merge({{"m" + std::to_string(i), off, 10}});
  const error full = known.prepare("new", on, 20).error();
  CHECK(full.message().find("repeat or end the override of mode oldest") != std::string::npos);

  known.merge({known.prepare("oldest", on, 20).value()});
  CHECK(known.merge({known.prepare("new", on, 30).value()}) ==
        override_list{{"ended", automatic, 2}, {"new", on, 30}});
  CHECK_FALSE(known.find("ended"));
}

TEST_CASE("overrides are sent to a peer until it has acknowledged them") {
  using enum mode_update_schedule::outcome;
  mode_update_schedule schedule;
  CHECK_FALSE(schedule.next(0, 1, {}));
  schedule.connect();
  CHECK_FALSE(schedule.next(0, 0, {}));

  const auto lost = schedule.next(0, 1, {}).value();
  CHECK_FALSE(schedule.next(1, 2, {}));
  schedule.finish(lost.id, failed, 10);
  CHECK_FALSE(schedule.next(11, 2, {}));
  const auto before_restart = schedule.next(510, 2, {}).value();

  schedule.connect();
  const auto after_restart = schedule.next(520, 2, {}).value();
  CHECK(after_restart.with_overrides);
  schedule.finish(before_restart.id, acknowledged, 530);
  schedule.finish(after_restart.id, failed, 530);
  schedule.finish(schedule.next(31'000, 2, {}).value().id, acknowledged, 31'000);
  CHECK_FALSE(schedule.next(99'000, 2, {}));
}

TEST_CASE("problems are sent when they change, and every second while there are any") {
  const std::vector<shared_problem> some{{"/shop/tips", "is overloaded"}};
  mode_update_schedule schedule;
  schedule.connect();
  const auto sends = [&schedule](detail::tick now, const std::vector<shared_problem>& problems) {
    const auto update = schedule.next(now, 0, problems);
    if (update) schedule.finish(update->id, mode_update_schedule::outcome::acknowledged, now);
    return update.has_value();
  };
  CHECK(sends(0, some));
  CHECK_FALSE(sends(750, some));
  CHECK(sends(1'000, some));
  CHECK(sends(1'250, {}));
  CHECK_FALSE(sends(9'000, {}));
}

TEST_CASE("a peer's problems are bounded, are not passed on, and expire") {
  detail::health_board board;
  detail::peer_problems beta{board, "beta"};
  std::vector<shared_problem> reported{{'/' + std::string(600, 'x'), "is overloaded"},
                                       {"/long", std::string(9'000, 'x')}};
  for (int i = 0; i < 100; ++i) reported.push_back({"/g" + std::to_string(i), "is overloaded"});
  beta.replace(reported, 0);
  CHECK(board.problem_at("/g62", 0).value().what == "is overloaded on node beta");
  CHECK_FALSE(board.problem_at("/g63", 0));
  CHECK_FALSE(board.problem_at(reported[0].path, 0));
  CHECK(board.problem_at("/long", 0).value().what.size() < 200);
  CHECK(board.shared_problems(0).empty());

  beta.replace({{"/g1", "is overloaded"}}, 1'000);
  CHECK_FALSE(board.problem_at("/g0", 1'000));
  beta.expire(5'999);
  CHECK(board.problem_at("/g1", 5'999));
  beta.expire(6'000);
  CHECK_FALSE(board.problem_at("/g1", 6'000));
}

TEST_CASE("a mode update has the bytes of its first release, and every node may send it") {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  detail::encode(to, detail::mode_update{"beta", {{"basic", off, 7}}, {{"/a", "is"}}});
  CHECK(std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()} ==
        "\x93\xa4"
        "beta\x91\x93\xa5"
        "basic\x02\x07\x91\x92\xa2/a\xa2is");
  CHECK(std::string{detail::mode_update::name} == "coppice.modes");
  const permissions rules{{{{"till"}, {"/shop/**"}, {"shop.*"}}}};
  CHECK(rules.allow({}, "/coppice.modes", detail::mode_update::name));
  CHECK_FALSE(rules.allow({}, "/coppice.modes", "coppice.exit"));
}
