// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/mode_file_format_private.hpp>
#include <coppice/runtime/node/mode_file_private.hpp>
#include <coppice/runtime/wire/files_private.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdlib>
#include <filesystem>
#include <string>
#include <vector>

#include "folders.hpp"
#include "scratch.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using detail::mode_setting;
using detail::parse_mode_file;
using override_list = std::vector<detail::mode_override>;

TEST_CASE("the mode file of format 1 is read, and written with the same bytes") {
  const std::string golden =
      wire::read_whole(source_path("tests/runtime/golden/overrides-1.modes")).value();
  const override_list expected{{"007", mode_setting::automatic, 1'798'237'221'000'002},
                               {"basic", mode_setting::on, 1'798'237'221'000'000},
                               {"no-mail", mode_setting::off, 1'798'237'221'000'001}};
  CHECK(parse_mode_file(golden).overrides == expected);
  CHECK(parse_mode_file(golden).problem == "");
  CHECK(detail::format_mode_file(expected) == golden);
}

TEST_CASE("a mode file may have an editor's line endings and spacing, and appended words") {
  const auto read = parse_mode_file("\xEF\xBB\xBF\r\ncoppice modes 1 \r\n\r\n basic\ton  5 later");
  CHECK(read.problem == "");
  CHECK(read.overrides == override_list{{"basic", mode_setting::on, 5}});
}

TEST_CASE("a damaged line of a mode file is reported, and the other lines apply") {
  const auto read = parse_mode_file(
      "coppice modes 1\r\na maybe 1\nb on 5\nc on\nd on 1e3\ne on -1\nf on 99999999999999999999\n");
  CHECK(read.overrides == override_list{{"b", mode_setting::on, 5}});
  CHECK(read.problem ==
        "line 2 is ignored: \"a maybe 1\" is not NAME on|off|auto STAMP (5 lines are ignored in "
        "all)");
}

TEST_CASE("a mode file of another format is ignored with the reason") {
  CHECK(parse_mode_file("").problem == "the file is empty");
  CHECK(parse_mode_file("basic on 5\n").problem.find("must begin with") != std::string::npos);
  const auto later = parse_mode_file("coppice modes 2\nbasic on 5\n");
  CHECK(later.overrides.empty());
  CHECK(later.problem == "the file is ignored: it has format \"2\", and this release reads 1");
}

TEST_CASE("the mode file is beside the store file, or in systemd's state directory") {
  ::setenv("STATE_DIRECTORY", "/var/lib/coppice:/var/lib/other", 1);
  CHECK(detail::mode_file_path("/etc/x.db", "shop", "a") == "/var/lib/coppice/shop.a.modes");
  ::unsetenv("STATE_DIRECTORY");
  CHECK(detail::mode_file_path("/srv/x.db", "shop", "a") == "/srv/shop.a.modes");
}

TEST_CASE("a failed write of the mode file is reported, and the last of many writes is kept" *
          doctest::test_suite("real_time")) {
  const tools::scratch folder;
  const std::filesystem::path path = folder.path / "later" / "shop.a.modes";
  std::vector<std::string> warnings;
  detail::mode_file file{path, [&warnings](const std::string& text) { warnings.push_back(text); }};
  CHECK(file.load().empty());
  file.save({{"basic", mode_setting::on, 1}});
  CHECK(file.flush(60s).error().message().find("the change is not saved") != std::string::npos);
  REQUIRE(warnings.size() == 1);
  CHECK(warnings[0].find(path.string()) != std::string::npos);

  std::filesystem::create_directory(path.parent_path());
  file.retry();
  CHECK(file.flush(60s));
  CHECK(file.load() == override_list{{"basic", mode_setting::on, 1}});
  for (std::uint64_t stamp = 2; stamp <= 50; ++stamp)
    file.save({{"basic", mode_setting::off, stamp}});
  CHECK(file.flush(60s));
  CHECK(file.load() == override_list{{"basic", mode_setting::off, 50}});
  CHECK(warnings.size() == 1);
}
