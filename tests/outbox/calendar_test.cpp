// SPDX-License-Identifier: BSD-3-Clause
#include "bank.hpp"
#include "folders.hpp"

#include <coppice/runtime/durable/calendar_private.hpp>
#include <coppice/runtime/durable/missing_zones_private.hpp>

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

using namespace bank;
using coppice::detail::cron_schedule;

namespace {

/// Replaces the machine's zones with one, Old/Name, which a test can remove.
class own_zones {
 public:
  // NOLINTBEGIN(concurrency-mt-unsafe): these tests have one thread
  own_zones() {
    if (const char* const given = std::getenv("TZDIR")) original_ = given;
    std::filesystem::create_directories(folder_ / "Old");
    install();
    ::setenv("TZDIR", folder_.c_str(), 1);
  }
  ~own_zones() {
    ::setenv("TZDIR", original_.c_str(), 1);
    std::filesystem::remove_all(folder_);
  }
  // NOLINTEND(concurrency-mt-unsafe)
  void install() const { std::filesystem::copy_file(original_ / "UTC", folder_ / "Old/Name"); }
  void remove() const { std::filesystem::remove(folder_ / "Old/Name"); }

 private:
  std::filesystem::path original_ = "/usr/share/zoneinfo";
  const std::filesystem::path folder_ =
      std::filesystem::temp_directory_path() / ("coppice-zones-" + std::to_string(::getpid()));
};

}  // namespace

TEST_CASE("cron times agree with cronsim, also when clocks change") {
  std::ifstream file{source_path("tests/outbox/cron_times.txt")};
  int cases = 0;
  for (std::string cron, rest; std::getline(file, cron, ';') && std::getline(file, rest); ++cases) {
    std::istringstream words{rest};
    std::string zone;
    std::int64_t time = 0;
    words >> zone >> time;
    const cron_schedule schedule = cron_schedule::parse(cron, zone).value();
    for (std::int64_t next = 0; words >> next; time = next)
      CHECK_MESSAGE(schedule.next_after(time * 1'000) == next * 1'000, cron, ";", rest);
  }
  CHECK(cron_schedule::parse("0 0 * * sat-sun", "UTC").value().next_after(48h / 1ms) == 72h / 1ms);
  CHECK(cases > 250);
}

TEST_CASE("a wrong expression or zone refuses the turn") {
  site s;
  s.start();
  const auto sets = [&](const char* cron, const char* zone) {
    return s.in_turn("a", [=](account& self) { remind_on(self, "r", {cron, zone}, ring{}); });
  };
  for (const char* const cron :
       {"", "@daily", "* * * * * *", "60 * * * *", "5-1 * * * *", "*/0 * * * *", "1, * * * *",
        "-1 * * * *", "0 0 30 2 *", "0 0 * * monday", "0 0 0 * *"})
    CHECK_MESSAGE(mentions(sets(cron, "UTC"), "the cron expression"), cron);
  for (const char* const zone : {"", "Europe", "Europe/Bonn", "localtime", "Europe/../UTC", "/UTC"})
    CHECK_MESSAGE(mentions(sets("0 0 * * *", zone), "the time zone"), zone);
  CHECK(s.rows("w/") == 0);
}

TEST_CASE("a calendar reminder fires once a day through clock changes and restarts") {
  using namespace std::chrono;
  for (const auto day : {sys_days{2027y / 3 / 27}, sys_days{2027y / 10 / 30}}) {
    site s;
    s.run.wall_time(day);
    std::vector<std::int64_t> minutes_utc;
    s.how.at_start = [](account& self) {
      remind_on(self, "r", {"30 2 * * *", "Europe/Berlin"}, ring{});
    };
    s.how.before = [&](account&, const std::string&) {
      minutes_utc.push_back((s.run.wall_time() - day) % 24h / 1min);
      return done{};
    };
    s.start();
    for (int i = 0; i < 6; ++i) {
      s.seen_by("cron");
      s.run.advance(11h);
      s.crash_and_start();
    }
    const bool is_spring = year_month_day{day}.month() == March;
    CHECK(minutes_utc == (is_spring ? std::vector<std::int64_t>{90, 60, 30}
                                    : std::vector<std::int64_t>{30, 30, 90}));
    s.crash();
    s.run.advance(100h);
    s.start();
    s.run.advance(1min);
    CHECK(minutes_utc.size() == 4);
  }
}

TEST_CASE("a reminder whose zone is missing is reported, and waits until the zone is back") {
  using namespace std::chrono;
  const own_zones zones;
  const sys_days friday{2027y / 1 / 8};
  site s;
  s.run.wall_time(friday);
  std::vector<std::int64_t> fired_after_hours;
  bool removes_in_handler = false;
  s.how.before = [&](account&, const std::string&) {
    if (std::exchange(removes_in_handler, false)) zones.remove();
    else fired_after_hours.push_back((s.run.wall_time() - friday) / 1h);
    return done{};
  };
  const auto listed = [&s] {
    auto& home = coppice::detail::core_of(s.run.system());
    return coppice::detail::missing_zones::of(home).list(home.clock.read());
  };
  s.start();
  REQUIRE(s.in_turn("a", [](account& self) {
    remind_on(self, "r", {"0 9 * * mon-fri", "Old/Name"}, ring{});
  }));
  SUBCASE("before it is due") { zones.remove(); }
  SUBCASE("while its handler runs") { removes_in_handler = true; }

  s.run.advance(72h);
  CHECK(s.seen_by("a").empty());
  CHECK(listed() == texts{"Old/Name"});
  // The actor logs it once, and the report of the failing message quotes it.
  CHECK(s.logged("a message keeps failing") == 1);
  CHECK(s.logged("time zone 'Old/Name' is missing; install tzdata, and tzdata-legacy") == 2);
  CHECK(s.queue("accounts.inbox").dead == 0);

  zones.install();
  CHECK(listed().empty());
  s.run.advance(35h);
  REQUIRE(fired_after_hours.size() == 3);
  CHECK(fired_after_hours[0] <= 73);  // once for the time that it has missed
  CHECK(fired_after_hours[1] == 72 + 9);
  CHECK(fired_after_hours[2] == 96 + 9);
}

TEST_CASE("a stored calendar reminder is too far ahead only beyond its next two times") {
  constexpr std::int64_t minute = 60'000, day = 1'440 * minute;
  const coppice::detail::stored_message stored{
      "k", "g/k/cron/* 9 * * * UTC", "", "", "", "", "r", 1, minute};
  CHECK(coppice::detail::calendar_suffix("* 9 * * *", "UTC") == stored.from.substr(3));
  CHECK_FALSE(is_too_far_ahead(stored, 540 * minute, 0));
  CHECK(is_too_far_ahead(stored, day + 540 * minute, 0));
}
