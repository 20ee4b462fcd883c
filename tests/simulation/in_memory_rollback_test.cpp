// SPDX-License-Identifier: BSD-3-Clause
// An in-memory state that goes to an older build keeps its appended fields, or does not go.
#include "in_memory_rooms.hpp"

using namespace rooms;

namespace {

struct mark {
  int value = -1;  ///< -1: this build has no such field
};
struct stamp {
  static constexpr std::string_view name = "rollback.stamp";
  std::string id;
  int value = 0;  ///< 0: it only reads
  static constexpr auto key = &stamp::id;
  using reply = mark;
};

struct seat {
  int number = 0;
};
struct marked_seat {
  int number = 0, marked = 0;
};
struct older {
  ref<ring> owner{};
  std::vector<seat> seats{1};
};
struct with_field {
  ref<ring> owner{};
  std::vector<seat> seats{1};
  int marked = 0;
};
struct with_other_field {
  ref<ring> owner{};
  std::vector<seat> seats{1};
  int score = 0;
};
struct with_ref {
  ref<ring> owner{};
  std::vector<seat> seats{1};
  int marked = 0;
  ref<ring> guest{};
};
struct with_field_in_container {
  ref<ring> owner{};
  std::vector<marked_seat> seats{1};
};

template <class State>
class table : public in_memory<State, stamp> {
 public:
  mark on(const stamp& x) {
    State& now = this->change();
    if constexpr (requires { now.marked; }) return {now.marked += x.value};
    else if constexpr (requires { now.seats[0].marked; }) return {now.seats[0].marked += x.value};
    else if constexpr (requires { now.score; }) return {now.score};
    else return {};
  }
};

/// Drains the newer build's node while the older build runs, and returns what that one has served.
template <class Newer>
mark visit_older_build() {
  cluster_with<ref<stamp>> c{{.hosts = 1}, [](children& top, std::size_t node) -> ref<stamp> {
                               const group_options group{.id = "tables", .role = "host"};
                               if (node == 2) return top.keyed<table<older>>(group);
                               return top.keyed<table<Newer>>(group);
                             }};
  c.start();
  REQUIRE(c.ask(0, stamp{"a", 7}));
  c.join();
  c.run.advance(2s);
  c.run.drain(1);
  c.run.advance(2s);
  const mark meanwhile = c.ask(0, stamp{"a"}).value();
  c.run.undrain(1);
  c.run.advance(1s);
  c.stop(2);
  CHECK(c.ask(0, stamp{"a"}).value().value == 7);
  return meanwhile;
}

}  // namespace

TEST_CASE("an older build preserves an appended field of an in-memory state that has refs") {
  CHECK(visit_older_build<with_field>().value == -1);
}

TEST_CASE("an in-memory state stays with the newer build if the older one would lose a field") {
  CHECK(visit_older_build<with_field_in_container>().value == 7);
  CHECK(visit_older_build<with_ref>().value == 7);
}

TEST_CASE("a new field of an in-memory state does not get the value of a removed one") {
  int release = 1;
  cluster_with<ref<stamp>> c{{}, [&release](children& top, std::size_t) -> ref<stamp> {
                               const group_options group{.id = "tables", .role = "host"};
                               if (release == 1) return top.keyed<table<with_field>>(group);
                               if (release == 2) return top.keyed<table<older>>(group);
                               return top.keyed<table<with_other_field>>(group);
                             }};
  c.start();
  REQUIRE(c.ask(0, stamp{"a", 7}));
  release = 2;
  c.restart_hosts();
  release = 3;
  c.join();
  c.run.drain(1);
  c.run.drain(2);
  c.run.advance(3s);
  c.run.undrain(1);
  c.run.undrain(2);
  c.run.advance(1s);
  CHECK(std::ranges::any_of(c.log, [](const std::string& line) {
    return line.contains(
        "`score` would get the value of a field that an earlier build has removed");
  }));
  CHECK(c.ask(0, stamp{"a"}).value().value == -1);
}
