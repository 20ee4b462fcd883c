// SPDX-License-Identifier: BSD-3-Clause
#include "lockers.hpp"

using namespace lockers;

TEST_CASE("a journal is read in pages in both directions, with the turn's own entries") {
  site s;
  CHECK(s.turn("a", {reads(), reads({.newest_first = true})}).empty());
  s.turn("a", {appends("x", 3)});
  CHECK(s.turn("a", {appends("y", 2), reads({.after = 2, .limit = 2})}) == "3:x 4:y +");
  CHECK(s.page({.id = "a", .after = 3, .limit = 2}) == "4:y 5:y ");
  CHECK(s.page({.id = "a", .before = 5, .limit = 2}) == "4:y 3:x +");
  CHECK(s.page({.id = "a", .after = 1, .before = 4, .limit = 2}) == "3:x 2:x ");
  CHECK(s.page({.id = "a", .limit = 1, .newest_first = true}) == "5:y +");
  CHECK(s.page({.id = "a", .after = UINT64_MAX}).empty());
  CHECK(s.page({.id = "a", .before = 1}).empty());
  CHECK(s.page({.id = "a/"}).empty());
}

TEST_CASE("a page of large entries keeps the end that was asked for") {
  site s;
  s.turn("a", {appends(std::string(400'000, 'x'), 7)});
  CHECK(s.page({.id = "a"}) == "1:x 2:x +");
  CHECK(s.page({.id = "a", .before = 7}) == "6:x 5:x +");
  CHECK(s.turn("a", {appends("y"), reads({.newest_first = true})}) == "8:y 7:x +");
}

TEST_CASE("numbers have no gaps or repeats through lost replies, throws, crashes and repeats") {
  site s;
  s.store.lose_one_reply_in(3);
  std::string expected;
  for (int i = 1; i <= 30; ++i) {
    s.run.send(s.all, s.event("a", {appends("x")}, std::to_string(i)));
    const play again{"a", s.turns.size() - 1, std::to_string(i)};
    s.run.send(s.all, s.event("a", {appends("!"), throws()}));
    s.run.advance(1ms * (i % 15));
    s.restart();
    REQUIRE(s.run.ask(s.all, again));
    expected += std::to_string(i) + ":x ";
  }
  CHECK(s.page({"a"}) == expected);
}

TEST_CASE("a turn that throws keeps the rows that it has saved, and no others") {
  site s;
  s.turn("a", {appends("x"), stores("p", "1"), becomes({"north"}), saves(), appends("y"),
               stores("p", "2"), becomes({"south"}), throws()});
  CHECK(s.turn("a", {appends("z"), reads(), finds("p")}) == "1:x 2:z 1");
  CHECK(s.keys({.equal = {"north"}}) == "a ");
}

TEST_CASE(
    "two owners of a key continue each other's numbers, and never answer from a stale cache") {
  site first;
  process second{first.store};
  first.turn("a", {appends("x"), stores("p", "1")});
  CHECK(second.turn("a", {appends("y"), finds("p"), stores("p", "2"), stores("q", "3")}) == "1");
  int passes = 0;
  CHECK(first.turn("a", {finds("q"), [&](locker&) { ++passes; }, appends("z"), finds("p")}) ==
        "32");
  CHECK(passes == 1);  // the new row never met the old state
  CHECK(second.turn("a", {reads()}) == "1:x 2:y 3:z ");
  first.turn("a", {stores("p", "4")});
  CHECK(second.turn("a", {finds("p")}) == "4");
}

TEST_CASE("a journal is trimmed by count and by age, and its numbers go on") {
  site s;
  const auto oldest = [&] {
    return text_of(*s.run.ask(s.recent_reader, read_journal<std::string>{.id = "a", .limit = 1}));
  };
  s.turn("a", {appends("x", 101, recent)});
  CHECK(s.rows("m/") == 17);
  s.run.advance(40min);
  CHECK(oldest() == "~86:x +");
  s.turn("a", {appends("y", 1, recent)});
  s.run.advance(40min);
  CHECK(oldest() == "~102:y ");
  s.run.advance(40min);
  CHECK(oldest() == "~");
  CHECK(s.rows("m/") == 0);
  s.turn("a", {appends("z", 1, recent)});
  CHECK(oldest() == "~103:z ");
}

TEST_CASE("a clock that has jumped trims nothing") {
  site s;
  s.turn("a", {appends("x", 3, recent)});
  s.run.wall_time(s.run.wall_time() + 48h);
  s.run.advance(15s);
  CHECK(s.rows("m/") == 3);
}

TEST_CASE("erasing hides all rows at once, and they are deleted even after a crash") {
  site s;
  s.turn("a", {appends("x", 950), stores("p", "1")});
  const auto began = s.run.wall_time();
  SUBCASE("by the actor") {
    CHECK(s.turn("a", {stores("q", "2"), erases(), finds("p"), scans(), reads()}) == "-");
  }
  SUBCASE("by an operator") {
    REQUIRE(s.run.ask(detail::start_record_editor(s.run.system()),
                      detail::erase_record{"lockers", "a"}));
    CHECK(s.keys().empty());
  }
  SUBCASE("by an earlier release, and the clock goes back") {
    s.overwrite("s/lockers/a", "");
    s.run.wall_time(began - 1s);
  }
  CHECK(s.page({"a"}).empty());
  s.restart();
  CHECK(s.rows("m/") > 100);
  CHECK(s.turn("a", {appends("y"), reads(), stores("r", "3"), scans()}) == "1:y r=3 ");
  s.run.advance(15s);
  CHECK(s.rows("m/") == 2);
}

TEST_CASE("the rows of many erased keys are deleted without waiting for a pass") {
  site s;
  for (int i = 0; i < 50; ++i) {
    s.run.send(s.all, s.event(std::to_string(i), {appends("x", 3), saves(), erases()}));
  }
  s.turn("kept", {appends("x")});
  s.run.advance(1s);
  CHECK(s.rows("m/") == 1);
}

TEST_CASE("a turn beyond a limit is refused whole") {
  site s;
  const auto refusal = [&](const step& x) { return s.turn("a", {appends("!"), x, scans()}); };
  CHECK(has(refusal(appends(std::string(2'000'000, 'x'))), "the limit is 512 KiB"));
  CHECK(has(refusal(appends(std::string(500'000, 'x'), 17)), "8 MiB"));
  CHECK(has(refusal(appends("x", 10'000)), "10000 rows"));
  CHECK(has(refusal(stores(std::string(513, 'k'), "")), "512 bytes"));
  CHECK(has(refusal(reads({.limit = 1'001})), "from 1 to 1000"));
  CHECK(has(refusal(scans({.limit = 0})), "from 1 to 1000"));
  CHECK(has(refusal(appends("x", 1, {.name = "other"})), "do not declare 'other'"));
  CHECK(s.rows("m/") == 0);
}

TEST_CASE("appends hold no further rows once their turn is refused") {
  site s;
  std::vector<std::size_t> held;
  const step counts = [&held](locker& self) {
    held.push_back(
        detail::durable_turns::persister_of(self).uncommitted_rows({"m/", "m0", true}).size());
  };
  const step floods = appends("x", 10'001, recent);
  CHECK(has(s.turn("a", {floods, counts, floods, counts}), "10000 rows"));
  REQUIRE(held.size() == 2);
  CHECK(held[0] >= 10'000);
  CHECK(held[1] == held[0]);
}

TEST_CASE("a stale read sees the committed state while rows wait, and cannot write them") {
  site s;
  s.turn("a", {becomes({"north", 1})});
  s.store.outage(true);
  s.run.send(s.all, s.event("a", {becomes({"north", 2}), appends("x")}));
  CHECK(s.run.ask(s.all, peek{"a"}).value().battery == 1);
  CHECK(has(s.run.ask(s.all, peek{"a", true}).error().message(), "not in a stale read"));
  s.store.outage(false);
  CHECK(s.turn("a", {reads()}) == "1:x ");
}

TEST_CASE("a refusal that a continuation catches leaves no gap") {
  site s;
  s.turn("a", {appends("x"), [&s](locker& self) {
                 self.ask(s.reader, read_journal<std::string>{"a"}, 1s).then([&self](const auto&) {
                   CHECK_THROWS(history.append(self, std::string(600'000, '!')));
                   history.append(self, "y");
                 });
               }});
  s.run.advance(1s);
  CHECK(s.page({"a"}) == "1:x 2:y ");
}

TEST_CASE("a reader gets the newest entry although each commit replaces the whole journal") {
  site s;
  s.turn("a", {appends("x", 1, recent)});
  for (int i = 0; i < 200; ++i)
    s.run.send(s.all, s.event("a", {appends("x", 20, recent), saves()}));
  for (int i = 0; i < 10; ++i)
    CHECK(
        s.run.ask(s.recent_reader, read_journal<std::string>{"a", 0, 0, 1, true})->entries.size() ==
        1);
}
