// SPDX-License-Identifier: BSD-3-Clause
// The deployment check for builds whose events select other actors than before.
#include "golden_rows.hpp"
#include "shop.hpp"

#include <coppice/runtime/catalog/deployment_check_private.hpp>
#include <coppice/runtime/catalog/key_rules_private.hpp>
#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>

#include <string>
#include <string_view>
#include <tuple>
#include <vector>

using namespace coppice;
using namespace shop;

namespace {

struct usage {
  int total = 0;
};
struct measure {
  static constexpr std::string_view name = "meters.measure";
  std::string tenant, id;
  static constexpr auto key = &measure::id;
  using reply = usage;
};
struct measure_by_tenant {
  static constexpr std::string_view name = "meters.measure";
  std::string tenant, id;
  static constexpr auto key = std::tuple{&measure_by_tenant::tenant, &measure_by_tenant::id};
  using reply = usage;
};

struct move_out {
  static constexpr std::string_view name = "meters.move_out";
  std::string tenant, id;
  static constexpr auto key = &move_out::id;  // the old key
  using reply = coppice::done;
};
struct move_in {
  static constexpr std::string_view name = "meters.move_in";
  std::string tenant, id;
  usage carried;
  static constexpr auto key = std::tuple{&move_in::tenant, &move_in::id};  // the new key
  using reply = coppice::done;
};

struct old_meter : durable<usage, measure, move_out> {
  usage on(const measure&) { return {++change().total}; }
  coppice::done on(const move_out& m) {
    const auto to = coppice::find_group<move_in>(*this, "tenant-meters");
    deliver(*this, to, move_in{m.tenant, m.id, state()});
    erase();
    return {};
  }
};
struct new_meter : durable<usage, measure_by_tenant, move_in> {
  usage on(const measure_by_tenant&) { return {++change().total}; }
  done on(const move_in& m) {
    change().total += m.carried.total;
    return {};
  }
};

/// Runs the old build, and has one record.
struct meters : site {
  meters() {
    next = start([](children& top) { top.keyed<new_meter>("meters"); });
    running = start([this](children& top) { group = top.keyed<old_meter>("meters"); });
    REQUIRE(run.ask(group, measure{"a", "m"}));
  }
  detail::build_description start(const children::builder& build) {
    deploy(build);
    return detail::describe_build(detail::core_of(run.system()));
  }
  void record_keys() {
    while (!run.ask(editor, detail::refresh_catalog{"meters"}).value().is_done) continue;
  }
  detail::stored_schemas stored() {
    auto scan = detail::catalog_scan::sample();
    while (const auto question = scan.question()) scan.take(store.records().read(*question));
    return scan.census().summary();
  }
  /// Why a deployment of `next` is refused while these builds run.
  std::string refusal(const std::vector<detail::build_description>& nodes) {
    const auto found = detail::check_deployment({stored(), nodes, {next}});
    return found.unreadable.empty() ? "" : *found.unreadable.begin();
  }

  detail::build_description running, next;
  ref<measure, move_out> group;
  detail::record_editor editor = detail::start_record_editor(run.system());
};

constexpr std::string_view tenant_was_added =
    "the state of 'meters': the `key` of the event 'meters.measure' changes from `id` to `tenant, "
    "id`";

}  // namespace

TEST_CASE("a key has changed only if other fields make it up") {
  const detail::key_definition before{"e", {"site", "id"}, {"site", "id", "mail"}};
  struct change {
    std::string what;
    bool is_refused;
    detail::key_definitions next;
  };
  const std::vector<change> changes{
      {"nothing, or only types", false, {before}},
      {"renamed fields", false, {{"e", {"shop", "no"}, {"shop", "no", "email"}}}},
      {"reordered fields", false, {{"e", {"site", "id"}, {"mail", "id", "site"}}}},
      {"a renamed and moved field", false, {{"e", {"site", "no"}, {"no", "site", "mail"}}}},
      {"a new event", false, {{"f", {"both"}, {"both"}}, before}},
      {"a renamed event", false, {{"f", before.key_fields, before.all_fields}}},
      {"a further part", true, {{"e", before.all_fields, before.all_fields}}},
      {"a removed part", true, {{"e", {"site"}, before.all_fields}}},
      {"swapped parts", true, {{"e", {"id", "site"}, {"id", "site", "mail"}}}},
      {"another field", true, {{"e", {"site", "mail"}, {"site", "mail"}}}},
      {"a new field", true, {{"e", {"site", "uuid"}, {"site", "id", "mail", "uuid"}}}},
      {"a new and a renamed field", true, {{"e", {"site", "uuid"}, {"site", "no", "uuid"}}}},
      {"a renamed event with a further part", true, {{"f", before.all_fields, before.all_fields}}}};
  for (const change& each : changes) {
    CAPTURE(each.what);
    CHECK(detail::key_change({.recorded = {{before}}}, each.next).empty() != each.is_refused);
  }
}

TEST_CASE("an unchanged event does not excuse a renamed one with a further part") {
  const detail::key_definition peek{"peek", {"id"}, {"id"}}, add{"add", {"id"}, {"tenant", "id"}};
  const detail::key_definition renamed{"add_v2", add.all_fields, add.all_fields};
  CHECK(detail::key_change({.recorded = {{peek, add}}}, {peek, renamed})
            .starts_with("the `key` of the event 'add_v2'"));
}

TEST_CASE("a changed key is refused while its group has records, with or without running nodes") {
  meters s;
  CHECK(s.refusal({s.running}).starts_with(tenant_was_added));
  s.record_keys();
  CHECK(s.refusal({}).starts_with(tenant_was_added));
  CHECK(detail::check_deployment({s.stored(), {}, {s.next}}).unchecked.empty());
  CHECK_FALSE(should_record_keys(s.stored(), "meters", s.next.keys.at("meters"), true));

  REQUIRE(s.run.ask(s.editor, detail::erase_record{"meters", "m"}));
  CHECK(s.refusal({s.running}).empty());
  CHECK(should_record_keys(s.stored(), "meters", s.next.keys.at("meters"), false));
}

TEST_CASE("a build with other keys does not count as one that has served before") {
  meters s;
  s.next.types = s.running.types;
  CHECK(fingerprint_of(s.next) != fingerprint_of(s.running));
}

TEST_CASE("an accepted change of a key can be undone, until the group is migrated") {
  meters s;
  s.record_keys();
  const auto changed = s.start([](children& top) { top.keyed<new_meter>("meters"); });
  s.next = s.running;
  CHECK(s.refusal({changed}).empty());
  s.record_keys();
  CHECK_FALSE(s.refusal({changed}).empty());
}

TEST_CASE("recorded keys keep their format, and earlier releases do not take them for a schema") {
  meters s;
  if (golden_rows::is_regenerating()) {
    s.record_keys();
    golden_rows::save(s.store.records(), "key-row.txt", {"k/meters/keys"});
  }
  golden_rows::load(s.store.records(), "key-row.txt");
  CHECK(s.stored().keys.at("meters").recorded.events == s.running.keys.at("meters"));
  detail::catalog_entry entry;
  CHECK_FALSE(detail::read_value(s.store.records().read({"k/meters/keys"}).value, entry));
}

TEST_CASE("records are carried over to a group with the new key, as the manual says") {
  meters s;
  s.record_keys();
  ref<measure_by_tenant> by_tenant;
  s.next = s.start([&](children& top) {
    by_tenant = top.keyed<new_meter>("tenant-meters");
    s.group = top.keyed<old_meter>("meters");
  });
  CHECK(s.refusal({s.running}).empty());
  for (int attempt = 0; attempt < 2; ++attempt) REQUIRE(s.run.ask(s.group, move_out{"a", "m"}));
  s.run.advance(5s);
  CHECK(s.run.ask(by_tenant, measure_by_tenant{"a", "m"}).value().total == 2);
  CHECK_FALSE(s.stored().has_records("meters"));
  CHECK(s.refusal({}).empty());  // the stored key "a:m" fits the new events
}
