// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <stdexcept>
#include <string>

using namespace coppice;
using namespace std::chrono_literals;
using detail::failing_starts;
using detail::recent_failures;

namespace {

struct poke {};
struct fussy : actor<poke> {
  explicit fussy(const bool* fails) {
    if (*fails) throw std::runtime_error{std::string(5'000, 'x')};
  }
  void on(const poke&) {}
};

}  // namespace

TEST_CASE("a group logs another cause after a second, and the same one after a minute") {
  recent_failures recent;
  CHECK(recent.add({"/a", "/a/1", "closed", 0}));
  CHECK(recent.add({"/b", "/b", "closed", 0}));
  CHECK_FALSE(recent.add({"/a", "/a/2", "full", 999}));
  CHECK(recent.newest_first().front().cause == "full");
  CHECK(recent.add({"/a", "/a/2", "full", 1'000}));
  CHECK_FALSE(recent.add({"/a", "/a/3", "full", 60'999}));
  CHECK(recent.add({"/a", "/a/3", "full", 61'000}));
}

TEST_CASE("countless failing actors use bounded memory, and one group hides no other") {
  recent_failures recent;
  failing_starts starts;
  for (int i = 0; i < 100; ++i) starts.on_failure({"/keys", std::to_string(i), "", 0});
  for (int i = 0; i < 100; ++i) {
    recent.add({std::to_string(i), "", "", 0});
    starts.on_failure({std::to_string(i), "", "", 0});
  }
  CHECK(recent.newest_first().size() == recent_failures::max_groups);
  CHECK(recent.newest_first().front().group == "99");
  CHECK(starts.longest(0).size() == failing_starts::max_groups);
  CHECK_FALSE(starts.pin("/keys", "99"));
}

TEST_CASE(
    "a streak of failed starts outlasts the starts of other keys, and expires when abandoned") {
  failing_starts starts;
  for (const char* path : {"/a/ann", "/a/bob", "/a/bob"}) starts.on_failure({"/a", path, "", 0});
  starts.on_start("/a", "/a/eve", 0);
  CHECK(starts.longest(failing_starts::linger_ms - 1'000).at(0).failures == 2);
  CHECK(starts.longest(failing_starts::linger_ms).empty());
}

TEST_CASE("a failed start is listed throughout a long backoff, until the actor starts") {
  bool fails = true;
  testing::executor run;
  const supervised_tree tree{
      run.system(), "shop", [&](children& top) {
        top.add<fussy>({.id = "fussy", .backoff = {10min, 10min, 100}}, &fails);
      }};
  detail::core& home = detail::core_of(run.system());
  run.advance(4min);
  const auto listed = home.failures->failed_starts(home.clock.now());
  REQUIRE(listed.size() == 1);
  CHECK(listed[0].last.path == "/shop/fussy");
  CHECK(listed[0].last.cause.size() < 1'000);

  fails = false;
  run.advance(7min);
  CHECK(home.failures->failed_starts(home.clock.now()).empty());
  CHECK(home.failures->count(detail::failure_type::start) == 1);
}
