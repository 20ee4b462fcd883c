// SPDX-License-Identifier: BSD-3-Clause

// Not under ThreadSanitizer: CAF's library, which is not instrumented, hands the texts over.
#if !defined(UNDER_THREAD_SANITIZER)

#include <coppice/actors/caf/interop.hpp>
#include <coppice/actors/system.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <chrono>
#include <sstream>
#include <string>
#include <vector>

#include "caf_support.hpp"
#include "child_process.hpp"

namespace {

constexpr int writers = 8, lines_of_each = 200;

/// Writes its lines in pieces, as programs do; then gives way and goes on, so that writers mix.
caf::behavior writer(caf::event_based_actor* self, int number) {
  self->send(self, 0);
  return {[self, number](int line) {
    if (line == lines_of_each) {
      caf::aout(self) << "the last words of " << number;
      self->quit();
      return;
    }
    caf::aout(self) << "writer " << number;
    caf::aout(self) << " has line " << line;
    caf::aout(self) << std::endl;
    self->send(self, line + 1);
  }};
}

std::vector<std::string> lines_with(const std::string& text, const std::string& part) {
  std::vector<std::string> found;
  std::istringstream in{text};
  for (std::string line; std::getline(in, line);)
    if (line.find(part) != std::string::npos) found.push_back(line);
  return found;
}

}  // namespace

TEST_CASE("child: CAF actors write" * doctest::skip()) {
  coppice::system system{{.workers = 3}};
  caf::actor_system& of_caf = coppice::caf_system(system);
  caf::scoped_actor self{of_caf};
  std::vector<caf::actor> all;
  for (int i = 0; i < writers; ++i) all.push_back(of_caf.spawn(writer, i));
  self->wait_for(all);
}

TEST_CASE("CAF actors' lines stay whole, and so do their last words") {
  const auto child = child_process::run("child: CAF actors write");
  REQUIRE(child.is_clean());
  CHECK(lines_with(child.output, " has line ").size() == writers * lines_of_each);
  for (int i = 0; i < writers; ++i) {
    const std::string number = std::to_string(i);
    const auto own = lines_with(child.output, "writer " + number + " ");
    REQUIRE(own.size() == lines_of_each);
    for (int line = 0; line < lines_of_each; ++line)
      CHECK(own[static_cast<std::size_t>(line)] ==
            "writer " + number + " has line " + std::to_string(line));
    const auto last = lines_with(child.output, "the last words of " + number);
    REQUIRE(last.size() == 1);
    CHECK(last[0].starts_with("the last words of " + number));
  }
}

TEST_CASE("child: a CAF actor leaves a line unfinished" * doctest::skip()) {
  coppice::system system{{.workers = 1}};
  caf::actor_system& of_caf = coppice::caf_system(system);
  const caf::actor lives = of_caf.spawn(
      [](caf::event_based_actor* self, int) -> caf::behavior {
        caf::aout(self) << "so far";
        return {[](int n) { return n; }};
      },
      0);
  caf::scoped_actor self{of_caf};
  self->request(lives, std::chrono::seconds{60}, 1)
      .receive([](int) {}, [](const caf::error&) { FAIL("no answer"); });
}

TEST_CASE("what a living CAF actor has written of a line is there when the system ends") {
  const auto child = child_process::run("child: a CAF actor leaves a line unfinished");
  REQUIRE(child.is_clean());
  CHECK(lines_with(child.output, "so far").size() == 1);
}

TEST_CASE("child: CAF actors that have written outlast the printer" * doctest::skip()) {
  coppice::system system{{.workers = 2}};
  caf::actor_system& of_caf = coppice::caf_system(system);
  const caf::scoped_actor self{of_caf};
  // The scheduler releases the busy actor, and the clock releases the waiting one.
  for (const bool is_busy : {true, false}) {
    const caf::actor lives = of_caf.spawn(
        [](caf::event_based_actor* actor, bool busy) -> caf::behavior {
          caf::aout(actor) << "still here" << std::endl;
          if (busy) actor->send(actor, true);
          else actor->delayed_send(actor, std::chrono::hours{1}, true);
          return {[actor](bool) { actor->send(actor, true); }, [](int n) { return n; }};
        },
        is_busy);
    self->request(lives, std::chrono::seconds{60}, 1)
        .receive([](int) {}, [](const caf::error&) { FAIL("no answer"); });
  }
}

TEST_CASE("a system ends cleanly while CAF actors that have written are busy or wait for a timer") {
  const auto child = child_process::run("child: CAF actors that have written outlast the printer");
  REQUIRE(child.is_clean());
  CHECK(lines_with(child.output, "still here").size() == 2);
}

#endif
