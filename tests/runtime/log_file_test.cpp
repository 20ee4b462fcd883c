// SPDX-License-Identifier: BSD-3-Clause
#include "scratch.hpp"

#include <coppice/runtime/node/log/log_file_private.hpp>

#include <sys/resource.h>

#include <csignal>
#include <stdexcept>

using namespace std::chrono_literals;
using coppice::detail::log_file;

namespace {

const log_file::time_point start{};

}  // namespace

TEST_CASE("a log file that was moved away is left within a second, and one is made in its place") {
  const tools::scratch here;
  log_file log{here.path / "log"};
  CHECK(log.write("one\n", start));
  std::filesystem::rename(here.path / "log", here.path / "old");
  CHECK(log.write("two\n", start + 999ms));
  CHECK(log.write("three\n", start + 1s));
  CHECK(here.text("old") == "one\ntwo\n");
  CHECK(here.text("log") == "three\n");
}

TEST_CASE("who is told to look finds the new file at once") {
  const tools::scratch here;
  log_file log{here.path / "log"};
  CHECK(log.write("one\n", start));
  std::filesystem::rename(here.path / "log", here.path / "old");
  log.look(start);
  CHECK(log.write("two\n", start));
  CHECK(here.text("log") == "two\n");
}

TEST_CASE("a log file that was truncated goes on from its beginning") {
  const tools::scratch here;
  log_file log{here.path / "log"};
  CHECK(log.write("a long record\n", start));
  std::filesystem::resize_file(here.path / "log", 0);
  CHECK(log.write("two\n", start));
  CHECK(here.text("log") == "two\n");
}

TEST_CASE("a log file is rotated at its bound, and the oldest go") {
  const tools::scratch here;
  log_file log{here.path / "shop.log", {.rotated_at = 8, .old_files = 2}};
  for (const char* record : {"one 1\n", "two 2\n", "three\n", "four4\n"})
    CHECK(log.write(record, start));
  CHECK(here.text("shop.log") == "four4\n");
  CHECK(here.text("shop.1.log") == "three\n");
  CHECK(here.text("shop.2.log") == "two 2\n");
  CHECK_FALSE(std::filesystem::exists(here.path / "shop.3.log"));
}

TEST_CASE("as long as others rotate a log file, it is left to them up to the greater bound") {
  const tools::scratch here;
  log_file log{here.path / "log", {.rotated_at = 8, .rotated_at_beside_others = 16}};
  CHECK(log.write("one 1\n", start));
  std::filesystem::rename(here.path / "log", here.path / "old");
  log.look(start);
  for (const char* record : {"two 2\n", "three\n"}) CHECK(log.write(record, start));
  CHECK(here.text("log") == "two 2\nthree\n");
  CHECK(log.write("four4\n", start));
  CHECK(here.text("log") == "four4\n");
  CHECK(here.text("log.1") == "two 2\nthree\n");
}

TEST_CASE("a log file that others have rotated just now is not rotated once more") {
  const tools::scratch here;
  const coppice::detail::log_file_bounds bounds{.rotated_at = 8};
  log_file log{here.path / "log", bounds};
  CHECK(log.write("one 1\n", start));
  SUBCASE("by another process with the same log") {
    log_file other{here.path / "log", bounds};
    CHECK(other.write("two 2\n", start));
    CHECK(log.write("three\n", start + 1ms));
    CHECK(here.text("log") == "two 2\nthree\n");
    CHECK(here.text("log.1") == "one 1\n");
  }
  SUBCASE("by truncating it") {
    std::filesystem::resize_file(here.path / "log", 0);
    CHECK(log.write("two 2\n", start + 1ms));
    CHECK(here.text("log") == "two 2\n");
    CHECK_FALSE(std::filesystem::exists(here.path / "log.1"));
  }
}

TEST_CASE("a record that found room for its beginning only is completed") {
  const tools::scratch here;
  log_file log{here.path / "log"};
  rlimit before{};
  REQUIRE(::getrlimit(RLIMIT_FSIZE, &before) == 0);
  const auto signal_before = std::signal(SIGXFSZ, SIG_IGN);
  const rlimit little{10, before.rlim_max};
  ::setrlimit(RLIMIT_FSIZE, &little);
  const bool whole = log.write("0123456789abcdef\n", start);
  ::setrlimit(RLIMIT_FSIZE, &before);
  std::signal(SIGXFSZ, signal_before);
  CHECK_FALSE(whole);
  CHECK(log.failures() == 1);
  CHECK(log.trouble() ==
        "cannot write the log file " + (here.path / "log").string() + ": File too large");
  CHECK(here.text("log") == "0123456789");
  CHECK(log.write("0123456789abcdef\n", start));
  CHECK(log.trouble().empty());
  CHECK(here.text("log") == "0123456789abcdef\n");
}

TEST_CASE("while the log's name cannot be opened, records stay in the file that was moved away") {
  const tools::scratch here;
  log_file log{here.path / "log"};
  std::filesystem::rename(here.path / "log", here.path / "old");
  std::filesystem::create_directory(here.path / "log");
  CHECK(log.write("one\n", start + 1s));
  CHECK(here.text("old") == "one\n");
  CHECK(log.trouble() ==
        "cannot open the log file " + (here.path / "log").string() + ": Is a directory");
  std::filesystem::remove(here.path / "log");
  CHECK(log.write("two\n", start + 2s));
  CHECK(here.text("log") == "two\n");
  CHECK(log.trouble().empty());
}

TEST_CASE("a log file that cannot be opened at the start is named") {
  CHECK_THROWS_WITH_AS(log_file{"/dev/null/log"},
                       "cannot open the log file /dev/null/log: Not a directory",
                       std::runtime_error);
}
