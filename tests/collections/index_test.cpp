// SPDX-License-Identifier: BSD-3-Clause
#include "lockers.hpp"

#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/store/epoch_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <array>
#include <random>

using namespace lockers;

namespace {

void add_four(process& s) {
  s.turn("a", {becomes({"north", 10})});
  s.turn("b", {becomes({"north", -5})});
  s.turn("c", {becomes({"north", 9})});
  s.turn("d", {becomes({"northeast", 0})});
}

store::piece stored_status(testing::memory_store& in) {
  return in.records().read({{}, 1, "k/%indexes/lockers/status/", "k/%j"}).rows.at(0);
}

/// Kills and starts the only process. Every scan writes the index's status.
bool scans_after_full_stop(process& s) {
  const std::string before = stored_status(s.store).value;
  s.restart();
  s.run.advance(15s);
  return stored_status(s.store).value != before;
}

}  // namespace

TEST_CASE("an index finds equal leading fields and a range of the next, in pages") {
  site s;
  add_four(s);
  CHECK(s.keys() == "b c a d ");
  CHECK(s.keys({.equal = {"north", 9U}}) == "c ");
  CHECK(s.keys({.equal = {"north"}, .from = -5, .to = 10}) == "b c ");
  CHECK(s.keys({.from = "northa"}) == "d ");
  const key_page first = *s.run.ask(s.by_region, find_keys{.equal = {"north"}, .limit = 2});
  CHECK(s.keys({.equal = {"north"}, .after = first.next, .limit = 1}) == "a ");
  CHECK(has(s.keys({.equal = {"south"}, .after = first.next}), "previous page"));
  CHECK(has(s.keys({.equal = {"north", true}}), "`battery`"));
  CHECK(has(s.keys({.equal = {"north", 1}, .to = 2}), "more values"));
  s.turn("b", {erases()});
  s.turn("d", {becomes({"north", 0})});
  CHECK(s.keys({.equal = {"north"}}) == "d c a ");
}

TEST_CASE("a damaged page token is refused") {
  site s;
  add_four(s);
  const auto next = [&] { return s.run.ask(s.by_region, find_keys{.limit = 2}).value().next; };
  const auto is_refused = [&](const std::string& token) {
    return has(s.keys({.after = token}), "previous page");
  };
  const std::string token = next();
  CHECK(token == "njmumvninkmoggggnggggggggggggggggpmjkrpipngk");
  CHECK(s.keys({.after = token}) == "a d ");
  for (std::size_t at = 1; at < token.size(); ++at) {
    CAPTURE(at);
    CHECK(is_refused(token.substr(0, at)));
    CHECK(is_refused(token.substr(at)));
    for (const char other : {'0', 'a', 'g', 'v', 'z'}) {
      std::string changed = token;
      if (std::exchange(changed[at - 1], other) != other) CHECK(is_refused(changed));
    }
  }
  CHECK(is_refused(token + "gg"));
}

TEST_CASE("indexed values sort as their types do") {
  const auto ascends = [](const std::vector<index_value>& all) {
    return std::ranges::adjacent_find(all, std::greater_equal{}, &detail::index_access::bytes_of) ==
           all.end();
  };
  CHECK(ascends({std::optional<int>{}, INT64_MIN, -1, 0, 255, 256, UINT64_MAX}));
  CHECK(ascends({-HUGE_VAL, -2.5, -1e-300, 0.0, 1e-300, 3.0F, HUGE_VAL, NAN}));
  CHECK_FALSE(ascends({-0.0, 0.0}));
  CHECK(ascends(
      {std::chrono::hours::min(), -1500ms, -1s, -1ns, 0h, 999ms, 1s, std::chrono::hours::max()}));
  CHECK(ascends({"", std::string{'\0'}, "a", std::string(256, 'a'), std::string(999, 'a'), "b"}));
}

TEST_CASE("long texts in an index stay apart") {
  site s;
  const std::string common(5'000, '\0');
  s.turn("a", {becomes({common + 'a'})});
  s.turn("b", {becomes({common + 'b'})});
  CHECK(s.keys({.equal = {common + 'b', 0}}) == "b ");
}

TEST_CASE("an index is the target of routes") {
  site s;
  add_four(s);
  http::routes api;
  api.get("/lockers", s.by_region);
  api.count("/{region}/count", s.by_region);
  const auto router = s.run.system().spawn<http::router>({.id = "api"}, api);
  const auto get = [&](const char* path, decltype(http::request::query) query) {
    const auto got =
        s.run.ask(router, http::request{.method = "GET", .path = path, .query = std::move(query)});
    return std::to_string(got.value().status) + got->body;
  };
  CHECK(get("/lockers", {{"region", "north"}, {"battery.from", "-4"}}) ==
        "200{\"keys\":[\"c\",\"a\"],\"next\":\"\"}\n");
  CHECK(get("/north/count", {{"limit", "3"}}) == "200{\"count\":3,\"has_more\":false}\n");
  CHECK(get("/north/count", {{"limit", "2"}}) == "200{\"count\":2,\"has_more\":true}\n");
  CHECK(has(get("/lockers", {{"battery", "1"}}), "field 'region' is missing"));
  CHECK(get("/north/count", {{"battery", "full"}}).starts_with("400"));
  CHECK(get("/lockers", {{"after", "xyz"}}).starts_with("400"));
  CHECK(get("/lockers", {{"limit", "0"}}).starts_with("400"));
}

TEST_CASE("a fill under load repairs what a build without the index has changed") {
  site s;
  s.store.lose_one_reply_in(10);
  std::minstd_rand random{3};
  std::map<std::string, int> model;  // 0: erased
  for (const bool is_indexed : {false, true, false, true, true}) {
    s.is_indexed = is_indexed;
    s.restart();
    for (int i = 0; i < 400; ++i) {
      const std::string key = std::to_string(random() % (i % 2 == 0 ? 250 : 5));
      const int battery = model[key] = static_cast<int>(random() % 3);
      s.run.send(s.all, s.event(key, {battery == 0 ? erases() : becomes({"north", battery})}));
      s.run.advance(1ms * (i % 2));
    }
    s.run.advance(2s);
    std::array<std::string, 3> expected;
    for (const auto& [key, battery] : model)
      expected.at(static_cast<std::size_t>(battery)) += key + ' ';
    if (is_indexed) CHECK(s.keys({.limit = 1'000}) == expected[1] + expected[2]);
  }
}

TEST_CASE("an index refuses queries while another process writes without it") {
  site s;
  add_four(s);
  process old{s.store, false};
  const auto pass = [&](std::chrono::seconds time) {
    for (; time > 0s; --time)
      for (testing::executor* const run : {&s.run, &old.run}) run->advance(1s);
  };
  for (const auto idle : {1s, 4s, 9s, 15s, 1s}) {
    old.turn("a", {becomes({"south", static_cast<int>(idle.count())})});
    CHECK(has(s.keys(), "a build without it has written"));
    pass(idle);
  }
  pass(15s);
  CHECK(s.keys() == "b c d a ");

  // This commit carries no mark, and reaches the store after the fill.
  old.run.advance(5s - old.run.now() % 5s);
  old.turn("a", {becomes({"south"})});
  s.store.outage(true);
  bool is_released = false;
  old.run.send(old.all,
               old.event("a", {becomes({"east"}), saves(), [&](locker&) { is_released = true; }}));
  old.run.advance(15s);
  s.store.outage(false);
  s.run.advance(15s);
  CHECK(s.keys() == "b c d a ");
  for (int i = 0; i < 100 && !is_released; ++i) old.run.advance(1ms);
  old.restart();
  CHECK(has(s.keys(), "a build without it has written"));
  pass(15s);
  CHECK(s.keys() == "a b c d ");
}

TEST_CASE("a late commit leaves a mark even if its actor never gets the reply") {
  testing::memory_store store{{.max_latency = 4ms}};
  process s{store}, old{store, false};
  old.turn("a", {becomes({"south"}), stores("p", "1")});
  const auto version = [&] { return store.records().read({"s/lockers/a"}).version; };
  const std::uint64_t before = version();
  const play late =
      old.event("a", {scans(), [&](locker&) { store.outage(true); }, becomes({"east"})});
  old.run.send(old.all, old.event("b", {[&](locker& self) {
                                    self.ask(old.all, late, 20s).then([](const auto&) {});
                                  }}));
  old.run.advance(15s);
  SUBCASE("its retry expires") {}
  SUBCASE("the actor restarts") { old.run.send(old.all, old.event("a", {throws()})); }
  old.run.run_until_idle();
  store.outage(false);
  s.run.advance(15s);
  store.lose_one_reply_in(1);
  for (int i = 0; i < 1'000 && version() == before; ++i) old.run.advance(1ms);
  REQUIRE(version() != before);
  old.run.advance(10s);
  store.lose_one_reply_in(0);
  old.run.advance(1s);
  s.run.advance(30s);
  CHECK(s.keys({.equal = {"east"}}) == "a ");
}

TEST_CASE("keys that alternate at the pace of a fill do not stall it") {
  testing::memory_store store{{.seed = 1, .max_latency = 10ms}};
  process s{store, false};
  for (const char* const key : {"a", "b", "c", "d"})
    s.turn(key, {becomes({"north"}), stores("p", "1")});
  s.is_indexed = true;
  s.restart();
  std::vector<step> steps;
  for (int i = 1; i <= 600; ++i)
    steps.insert(steps.end(), {becomes({"north", i % 2}), saves(), scans()});
  for (const char* const key : {"a", "b", "c", "d"}) {
    s.run.send(s.all, s.event(key, steps));
    steps.insert(steps.begin(), scans());
  }
  s.run.advance(15s);
  CHECK(s.keys().size() == 8);
}

TEST_CASE("an index without a current stamp is checked after a full stop") {
  site s;
  add_four(s);
  CHECK(s.keys() == "b c a d ");
  s.overwrite("s/lockers/e", s.store.records().read({"s/lockers/b"}).value);
  s.overwrite("s/lockers/b", "");
  s.restart();
  CHECK(s.keys() == "e c a d ");
}

TEST_CASE("after a full stop, an index is scanned only if an unmarked write is possible") {
  site s;
  add_four(s);
  CHECK(s.keys() == "b c a d ");
  CHECK_FALSE(scans_after_full_stop(s));
  store::table backup = s.store.records();
  s.turn("e", {becomes({"west"})});
  std::string expected = "b c a d e ";
  SUBCASE("release 0.3 has deleted a record, and a build without the index has started since") {
    s.overwrite("s/lockers/b", "");
    s.is_indexed = false;
    s.restart();
    s.is_indexed = true;
    expected = "c a d e ";
  }
  SUBCASE("a build without the index was killed after a write") {
    s.is_indexed = false;
    s.restart();
    s.turn("b", {becomes({"south"})});
    s.is_indexed = true;
    expected = "c a d b e ";
  }
  SUBCASE("a backup with a write of release 0.3 is restored") {
    backup.opened_after(s.store.records());
    s.store.records() = backup;
    s.overwrite("s/lockers/b", "");
    expected = "c a d ";
  }
  CHECK(scans_after_full_stop(s));
  CHECK(s.keys() == expected);
  CHECK_FALSE(scans_after_full_stop(s));
  CHECK(s.keys() == expected);
}

TEST_CASE("a full stop repairs the late commit of a killed build without the index") {
  testing::memory_store store{{.max_latency = 4ms}};
  process s{store}, old{store, false};
  old.turn("a", {becomes({"south"})});
  const auto version = [&] { return store.records().read({"s/lockers/a"}).version; };
  const std::uint64_t before = version();
  store.outage(true);
  old.run.send(old.all, old.event("a", {becomes({"east"})}));
  old.run.advance(15s);
  store.outage(false);
  s.run.advance(15s);
  for (int i = 0; i < 1'000 && version() == before; ++i) old.run.advance(1ms);
  old.restart();
  s.run.advance(1min);
  REQUIRE_MESSAGE(s.keys({.equal = {"south"}}) == "a ", "the commit must have left no mark");
  CHECK(scans_after_full_stop(s));
  CHECK(s.keys({.equal = {"east"}}) == "a ");
  CHECK_FALSE(scans_after_full_stop(s));
}

TEST_CASE("a stamp is current until the store's identity changes, or it is outdated") {
  using detail::epoch_stamps;
  const auto stamps = [](const std::string& identity, std::vector<store::piece> rows = {}) {
    return epoch_stamps{{0, identity, std::move(rows)}};
  };
  const std::uint64_t stamp = stamps("a").current;
  CHECK(stamps("a").is_current(stamp));
  CHECK_FALSE(stamps("a").is_current(0));
  CHECK_FALSE(stamps("b").is_current(stamp));
  CHECK_FALSE(stamps("a", {epoch_stamps::outdating_row(1)}).is_current(stamp));
  CHECK(stamps("a", {epoch_stamps::catalog_row(stamp)}).of_catalog == stamp);
}

TEST_CASE("a fill of several pages reports its progress, and an operator can force one") {
  testing::memory_store store{{.max_latency = 400ms, .batching = testing::store_batching{}}};
  process s{store, false};
  s.turn("a", {becomes({"north"})});
  const std::string record = store.records().read({"s/lockers/a"}).value;
  for (int i = 0; i < 2'500; ++i) s.overwrite("s/lockers/" + std::to_string(i), record);
  s.is_indexed = true;
  s.restart();
  s.run.advance(10s);
  const auto problem =
      detail::core_of(s.run.system()).health.problem_at(s.by_region.path(), s.run.now() / 1ms);
  CHECK(has(problem.value_or(detail::health_problem{}).what, "index (step 4 of 4, "));
  CHECK(has(s.keys(), " rows read)"));
  CHECK(std::ranges::any_of(s.run.logged(), [](const auto& x) { return has(x, " rows read"); }));
  s.run.advance(1min);
  CHECK(s.rows("n/") == 2'501);

  s.overwrite("s/lockers/a", "");
  CHECK(s.run.ask(detail::start_record_editor(s.run.system()),
                  detail::refresh_catalog{"lockers/by-region"}, 10s));
  s.run.advance(1min);
  CHECK(s.rows("n/") == 2'500);
  CHECK(s.run.ask(s.by_region, count_keys{}, 10s));
}

TEST_CASE("an unreadable record keeps the index incomplete until it is erased") {
  site s;
  add_four(s);
  s.overwrite("s/lockers/b", "damaged");
  s.restart();
  CHECK(has(s.keys(), "is incomplete"));
  CHECK(std::ranges::any_of(s.run.logged(), [](const auto& x) { return has(x, "record of 'b'"); }));
  REQUIRE(
      s.run.ask(detail::start_record_editor(s.run.system()), detail::erase_record{"lockers", "b"}));
  s.run.advance(2s);
  CHECK(s.keys() == "c a d ");
}

TEST_CASE("the rows of a removed index are deleted once they are stale") {
  site s;
  add_four(s);
  s.is_indexed = false;
  s.restart();
  s.run.advance(1min);
  CHECK(s.rows("n/") == 4);
  s.turn("a", {becomes({"south"})});
  s.run.advance(1h);
  CHECK(s.rows("n/") == 0);
}

TEST_CASE("an index that is added after its group has started fails the start") {
  site s;
  s.other_build = [&s](children& top) {
    top.supervise("later", [all = top.keyed<locker>("lockers", &s.turns)](children& below) {
      below.index<locker, &status::region, &status::battery>("by-region", all);
    });
  };
  s.restart();
  CHECK(has(s.tree->ended().value_or(exit_reason::killed()).text(),
            "the builder that adds its group"));
}

TEST_CASE("a restarted node takes the index over from its peers, or from the store") {
  testing::memory_store store{{.max_latency = 2ms}};
  const scripts none;
  std::array<std::optional<supervised_tree>, 3> trees;
  std::array<index_ref, 3> indexes;
  const auto start = [&](testing::simulated_node& n) {
    store.connect(n);
    n.plant(trees.at(n.index())
                .emplace(n.system(), "fleet",
                         [&, i = n.index()](children& top) {
                           indexes.at(i) = top.index<locker, &status::region, &status::battery>(
                               "by-region", top.keyed<locker>("lockers", &none));
                         })
                .root());
  };
  const auto end = [&](testing::simulated_node& n) {
    indexes.at(n.index()) = {};
    trees.at(n.index()).reset();
  };
  testing::simulation run{{.nodes = {"a", "b", "c"}, .on_start = start, .on_end = end}};
  run.start();
  run.advance(5s);
  const auto status_row = [&] { return stored_status(store).value; };
  const std::string filled = status_row();
  for (std::size_t node = 0; node < 3; ++node) {
    run.end(node, testing::crash::killed);
    run.start(node);
    run.advance(5s);
  }
  CHECK(status_row() == filled);
  for (std::size_t node = 0; node < 3; ++node) run.end(node, testing::crash::killed);
  run.start();
  run.advance(5s);
  CHECK(status_row() == filled);
  run.run_on(2, [&](testing::simulated_node& n) { CHECK(n.run().ask(indexes[2], find_keys{})); });
}
