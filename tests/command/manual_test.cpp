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

TEST_CASE("version.hpp has the project's version") {
  std::ostringstream version;
  version << "coppice " << COPPICE_VERSION_MAJOR << '.' << COPPICE_VERSION_MINOR << '.'
          << COPPICE_VERSION_PATCH << '\n';
  CHECK(tools::coppice({"--version"}).out == version.str());
}
