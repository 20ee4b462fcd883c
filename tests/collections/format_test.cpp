// SPDX-License-Identifier: BSD-3-Clause
// Stored rows under other builds and releases.
#include "golden_rows.hpp"
#include "lockers.hpp"

#include <coppice/runtime/catalog/description_private.hpp>
#include <coppice/runtime/durable/rows/epoch_stamp_private.hpp>
#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>

using namespace lockers;

namespace {

struct grams {
  int weight = 0;
};
struct stamped {
  int weight = 0, stamps = 0;
};
struct priced {
  int weight = 0, price = 0;
};
struct kilos {
  double weight = 0;
  static constexpr int schema_version = 2;
  using previous_version = grams;
  static kilos upgrade(const grams& x) { return {x.weight / 1'000.0}; }
};
struct status_v2 {
  std::string region{};
  static constexpr int schema_version = 2;
  using previous_version = status;
  static status_v2 upgrade(const status& x) { return {"new " + x.region}; }
  static status downgrade(const status_v2& x) { return {x.region.substr(4)}; }
};
struct weigh {
  std::string id = "a";
  static constexpr auto key = &weigh::id;
  using reply = std::string;
};

/// Replies with the row, and increments its fields.
template <class Row, class Key = int>
class scale : public durable<status, weigh> {
 public:
  static constexpr table<Key, Row> loads{.name = "loads"};
  static constexpr auto collections = std::tuple{loads};
  task<std::string> on(const weigh&) {
    auto reading = loads.get(*this, Key{});
    const auto found = co_await reading;
    Row row = found.value_or(Row{});
    std::string text = std::to_string(row.weight++);
    if constexpr (std::same_as<Row, stamped>) text += ' ' + std::to_string(row.stamps++);
    loads.put(*this, Key{}, row);
    co_return text;
  }
};

struct mover : durable<status_v2, weigh> {
  std::string on(const weigh&) { return change().region = "new south"; }
};

struct scales : site {
  template <class Actor>
  scales& deploy() {
    other_build = [this](children& top) { group = top.keyed<Actor>("scales"); };
    restart();
    return *this;
  }
  std::string weight() {
    const auto reply = run.ask(group, weigh{});
    return reply ? *reply : reply.error().message();
  }
  /// What `coppice restart --check` would say about the running build.
  std::string findings() {
    detail::schema_census census;
    for (const auto& [key, row] : store.records().all()) census.add({key, row.value});
    const detail::stored_schemas stored = census.summary();
    std::string text;
    for (const detail::catalog_entry& entry : stored.entries)
      text += why_unreadable(entry, describe_build(detail::core_of(run.system())), stored);
    return text;
  }
  ref<weigh> group;
};

}  // namespace

TEST_CASE("a row keeps a newer build's field through a rollback, and no other field gets it") {
  scales s;
  CHECK(s.deploy<scale<grams>>().weight() == "0");
  CHECK(s.deploy<scale<stamped>>().weight() == "1 0");
  CHECK(s.deploy<scale<grams>>().weight() == "2");
  CHECK(has(s.deploy<scale<priced>>().weight(), "`price` would get the value"));
  CHECK(has(s.findings(), "the rows of 'scales/loads'"));
  CHECK(s.deploy<scale<stamped>>().weight() == "3 1");
  CHECK(s.findings().empty());
}

TEST_CASE(
    "rows are migrated without writing the record, and a build without their version refuses") {
  scales s;
  s.deploy<scale<grams>>().weight();
  s.deploy<scale<kilos>>();
  const std::uint64_t version = s.store.records().read({"s/scales/a"}).version;
  const auto editor = detail::start_record_editor(s.run.system());
  CHECK(s.run.ask(editor, detail::convert_records{"scales/loads"}).value().converted == 1);
  CHECK(s.store.records().read({"s/scales/a"}).version == version);
  CHECK(has(s.deploy<scale<grams>>().weight(), "the row '0' of the key 'a'"));
  CHECK(s.deploy<scale<kilos>>().weight() == "0.001000");
}

TEST_CASE("an index follows a migration of its field, and the rollback") {
  scales s;
  for (const char* const key : {"a", "b"}) s.turn(key, {becomes({"north"})});
  s.other_build = [&s](children& top) {
    s.group = top.keyed<mover>("lockers");
    s.by_region = top.index<mover, &status_v2::region>("by-region", s.group);
  };
  s.restart();
  s.weight();
  CHECK(s.keys({.equal = {"new north"}}) == "b ");
  s.other_build = nullptr;
  s.restart();
  CHECK(s.keys({.equal = {"south"}}) == "a ");
}

TEST_CASE("a table whose kind of key has changed is refused, and does not look empty") {
  scales s;
  s.deploy<scale<grams>>().weight();
  s.deploy<scale<grams, std::string>>();
  CHECK(has(s.weight(), "stored as a table with integer keys"));
  CHECK(has(s.findings(), "stored as a table with integer keys"));
}

TEST_CASE("journals, tables and indexes keep their stored format") {
  site s;
  if (golden_rows::is_regenerating()) {
    s.turn("a/b", {appends("x", 2), stores("p", "1"), becomes({"north", -5}),
                   [](locker& self) { slots.put(self, -7, "s"); }});
    s.keys();
    golden_rows::save(s.store.records(), "collection-rows.txt");
  }
  s.keys();  // so that no fill replaces the stored rows
  golden_rows::load(s.store.records(), "collection-rows.txt");
  CHECK(s.keys({.equal = {"north", -5}}) == "a/b ");
  CHECK(s.run.ask(s.reader, read_journal<std::string>{"a/b"})->entries.at(0).time >
        s.run.wall_time() - 1min);
  CHECK(s.turn("a/b", {appends("y"), reads(), scans(), [](locker& self) {
                         return self.rows(slots, {});
                       }}) == "1:x 2:x 3:y p=1 -7 ");
}

TEST_CASE("the stamps of indexes and of the catalog keep their stored format") {
  store::table rows;
  golden_rows::load(rows, "stamp-rows.txt");
  store::record answer = rows.read(detail::epoch_stamps::question());
  answer.value = "epoch";
  const detail::epoch_stamps stamps{answer};
  CHECK(stamps.is_current(stamps.of_catalog));
  const detail::index_view index{rows.read(detail::index_view::question("lockers", 1)), "lockers",
                                 1};
  CHECK(stamps.is_current(index.status.stamp));
  CHECK(index.status.settled_marks == 5);
  CHECK(index.status.progress() == "step 2 of 4, 100 rows read");
}

TEST_CASE("damaged rows fail only the turns that read them, and a damaged record deletes none") {
  site s{false};
  s.turn("a", {stores("p", "1"), stores("q", "2")});
  const store::piece row = s.store.records().read({{}, 1, "m/", "m0"}).rows.at(0);
  for (std::size_t size = 1; size < row.value.size(); ++size) {
    s.overwrite(row.key, row.value.substr(0, size));
    CHECK(has(s.turn("a", {scans()}), "cannot be read"));
    CHECK(s.turn("a", {finds("q")}) == "2");
  }
  for (std::size_t size = 2; size < row.key.size() - 1; ++size)
    CHECK_FALSE(detail::row_place::of(row.key.substr(0, size)));
  s.overwrite("s/lockers/a", "damaged");
  s.run.advance(1h);
  CHECK(s.rows("m/") == 2);
}
