// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/version.hpp>

#include <doctest/doctest.h>

#include <fstream>
#include <sstream>
#include <string>

#include "folders.hpp"
#include "tools.hpp"

TEST_CASE("docs/commands.md is what the command prints") {
  const auto printed = tools::coppice({"help", "--markdown"});
  REQUIRE(printed.code == 0);
  CHECK(tools::contains(printed.out, "| `--watch TEXT` | how long to watch each restarted node"));
  std::ostringstream page;
  page << std::ifstream{source_path("docs/commands.md")}.rdbuf();
  CHECK_MESSAGE((page.str() == printed.out),
                "run: build/test/runtime/coppice help --markdown > docs/commands.md");
}

TEST_CASE("the page of the commands describes a common option once, and names it at each command") {
  const std::string page = tools::coppice({"help", "--markdown"}).out;
  const auto section = [&page](const std::string& command) {
    const auto begin = page.find("## coppice " + command + '\n');
    REQUIRE(begin != std::string::npos);
    return page.substr(begin, page.find("\n##", begin) - begin);
  };
  for (const char* row : {"| `--config FILE` | the cluster file; default: cluster.toml |",
                          "| `--certificate FILE` |", "| `--key FILE` |"}) {
    REQUIRE(tools::contains(page, row));
    CHECK(page.find(row) == page.rfind(row));
  }
  CHECK(tools::contains(section("status"), "[`--config`, `--certificate` and `--key`]"));
  CHECK(tools::contains(section("run"), "[`--config`]"));
  CHECK(!tools::contains(section("config explain"), "--config"));
  // `load` has another default.
  CHECK(tools::contains(section("load"), "default: cluster.toml, if it exists |"));
}

TEST_CASE("version.hpp has the project's version") {
  std::ostringstream version;
  version << "coppice " << COPPICE_VERSION_MAJOR << '.' << COPPICE_VERSION_MINOR << '.'
          << COPPICE_VERSION_PATCH << '\n';
  CHECK(tools::coppice({"--version"}).out == version.str());
}
