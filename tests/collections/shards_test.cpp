// SPDX-License-Identifier: BSD-3-Clause
#include "lockers.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/catalog/row_copier_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/row_scan_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <set>

using namespace lockers;

namespace {

constexpr std::size_t shard_count = 3;

struct with_shards {
  testing::memory_store own_store{
      {.max_latency = 2ms, .batching = testing::store_batching{}, .shards = shard_count}};
};

/// Begins with one locker on each shard, whose battery is the shard's number.
struct sharded_site : with_shards, process {
  explicit sharded_site(bool with_index = true) : process(own_store, with_index) {
    for (std::size_t i = 0; i < shard_count; ++i)
      turn(key_on(i), {becomes({"north", static_cast<int>(i)}), appends("a")});
  }
  static std::string key_on(std::size_t shard) {
    std::string key = "k";
    while (store::shard_of_record("s/lockers/" + key, shard_count) != shard) key += 'k';
    return key;
  }
  static std::string keys_on(std::initializer_list<std::size_t> shards) {
    std::string text;
    for (const std::size_t shard : shards) text += key_on(shard) + ' ';
    return text;
  }
  std::string status_on(std::size_t shard) const {
    return store.records_of_shard(shard)
        .read({{}, 1, "k/%indexes/lockers/status/", "k/%j"})
        .rows.at(0)
        .value;
  }
  void delete_without_mark(std::size_t shard) const {
    write_on(shard, {"s/lockers/" + key_on(shard), {}});
  }
  detail::catalog_scan sample_without(std::optional<std::size_t> shard) const {
    auto scan = detail::catalog_scan::sample(shard_count);
    while (const auto question = scan.question()) {
      if (scan.shard() == shard) scan.skip_shard();
      else scan.take(store.records_of_shard(scan.shard()).read(*question));
    }
    return scan;
  }
  void write_on(std::size_t shard, const store::piece& row) const {
    store.records_of_shard(shard).write(detail::catalog_change({row}));
  }
  template <class E>
  auto edit(E request) {
    return run.ask(detail::start_record_editor(run.system()), std::move(request), 20s);
  }
};

}  // namespace

TEST_CASE_FIXTURE(sharded_site, "an index merges its shards into pages, states and counts") {
  std::vector<std::string> expected;
  for (int i = 0; i < 40; ++i)
    turn(expected.emplace_back("x" + std::to_string(i)), {becomes({"south", i})});
  const auto with_state = detail_ref::make<ref<detail::find_states>>(detail_ref::get(by_region));
  for (const std::uint32_t limit : {1U, 7U, 20U, 39U, 40U, 41U}) {
    CAPTURE(limit);
    std::vector<std::string> found;
    find_keys query{.equal = {"south"}, .limit = limit};
    do {
      const key_page next = run.ask(by_region, query).value();
      REQUIRE(next.keys.size() == std::min<std::size_t>(limit, expected.size() - found.size()));
      found.insert(found.end(), next.keys.begin(), next.keys.end());
      const auto states = run.ask(with_state, detail::find_states{query}).value();
      CHECK(states.keys == next.keys);
      CHECK(states.next == next.next);
      CHECK(has(states.states.at(next.keys.size() - 1),
                ':' + std::to_string(found.size() - 1) + '}'));
      query.after = next.next;
    } while (!query.after.empty());
    CHECK(found == expected);
    const key_count total =
        run.ask(by_region, count_keys{.equal = {"south"}, .limit = limit}).value();
    CHECK(total.count == std::min(limit, 40U));
    CHECK(total.has_more == (limit < 40));
  }
}

TEST_CASE("a merged page ends where the size limit has ended the page of a shard") {
  const std::string large(store::max_row_bytes / 3 * 2, 'x');
  std::vector<detail::row_scan> parts(2, {"a", "z", 10});
  parts[0].take({{"b", large}, {"c", large}});
  parts[1].take({{"a", "x"}, {"d", "x"}});
  detail::row_scan whole = detail::row_scan::merged(parts);
  REQUIRE(whole.rows().size() == 2);
  CHECK(whole.rows().back().key == "b");
  CHECK(whole.has_more());
}

TEST_CASE_FIXTURE(sharded_site, "a build without the index marks each shard that it writes to") {
  CHECK(keys() == keys_on({0, 1, 2}));
  const std::string of_home = status_on(0);
  process old{store, false};
  old.turn(key_on(1), {becomes({"east", 2})});
  old.turn(key_on(2), {becomes({"east", 1})});
  CHECK(has(keys(), "incomplete on shard 1: a build without it"));
  run.advance(15s);
  CHECK(keys() == keys_on({2, 1, 0}));
  CHECK(status_on(0) == of_home);
}

TEST_CASE("a shard that is down delays only its own fill, and queries name it") {
  sharded_site s{false};
  s.store.shard_outage(1, true);
  s.is_indexed = true;
  s.restart();
  s.run.advance(15s);
  CHECK(s.rows("n/", 0) == 1);
  CHECK(s.rows("n/", 2) == 1);
  CHECK(has(s.keys(), "shard 1 of the store does not answer"));
  CHECK(detail::core_of(s.run.system()).health.problem_at(s.by_region.path(), s.run.now() / 1ms));
  s.store.shard_outage(1, false);
  CHECK(has(s.keys(), "incomplete on shard 1"));
  s.run.advance(15s);
  CHECK(s.keys() == sharded_site::keys_on({0, 1, 2}));
}

TEST_CASE_FIXTURE(sharded_site, "after a full stop, only a shard in a new epoch is scanned") {
  CHECK(keys() == keys_on({0, 1, 2}));
  const std::string unchanged = status_on(0) + status_on(1);
  delete_without_mark(2);
  store.shard_outage(2, true);
  restart();
  run.advance(5s);
  // Peers take over this trust, so it must not cover the unchecked shard.
  CHECK(detail::context_of(detail::core_of(run.system())).index_peers.trusted().size() == 2);
  store.shard_outage(2, false);
  run.advance(5s);
  CHECK(keys() == keys_on({0, 1}));
  CHECK(status_on(0) + status_on(1) == unchanged);
}

TEST_CASE_FIXTURE(sharded_site, "an operator can force a fill on all shards while all answer") {
  CHECK(keys() == keys_on({0, 1, 2}));
  const std::string of_home = status_on(0);
  delete_without_mark(0);
  delete_without_mark(2);
  store.shard_outage(2, true);
  CHECK_FALSE(edit(detail::refresh_catalog{"lockers/by-region"}));
  CHECK(status_on(0) == of_home);
  store.shard_outage(2, false);
  CHECK(edit(detail::refresh_catalog{"lockers/by-region"}));
  run.advance(5s);
  CHECK(keys() == keys_on({1}));
}

TEST_CASE_FIXTURE(sharded_site, "a shard that is down stops only its own sweep") {
  is_indexed = false;
  restart();
  for (std::size_t i = 0; i < shard_count; ++i) {
    turn(key_on(i), {becomes({"west"})});
    delete_without_mark(i);
  }
  const auto garbage = [this](std::size_t shard) { return rows("m/", shard) + rows("n/", shard); };
  store.shard_outage(0, true);
  run.advance(15s);
  CHECK(garbage(0) == 2);
  CHECK(garbage(1) + garbage(2) == 0);
  store.shard_outage(0, false);
  run.advance(1s);
  CHECK(garbage(0) == 0);
}

TEST_CASE_FIXTURE(sharded_site, "reading and erasing one key need only its shard") {
  store.shard_outage(0, true);
  run.advance(2s);
  CHECK(page({.id = key_on(2)}) == "1:a ");
  const auto refused = run.ask(reader, read_journal<std::string>{.id = key_on(0)}, 1ms);
  CHECK(has(refused.error().message(), "shard 0 of the store does not answer"));
  CHECK(edit(detail::erase_record{"lockers", key_on(2)}));
  run.advance(1s);
  CHECK(rows("m/", 2) + rows("n/", 2) == 0);
}

TEST_CASE_FIXTURE(sharded_site, "a key listing covers all shards, or names the one that is down") {
  const auto listing = run.system().spawn<key_listing>({.id = "listing"}, "lockers");
  const std::set<std::string> sorted{key_on(0), key_on(1), key_on(2)};
  CHECK(std::ranges::equal(run.ask(listing, list_keys{}).value().keys, sorted));
  store.shard_outage(1, true);
  CHECK(has(text_of(run.ask(listing, list_keys{}, 20s)), "shard 1 of the store does not answer"));
}

TEST_CASE_FIXTURE(sharded_site, "each shard lists its schemas, and unlisting reaches all shards") {
  const detail::catalog_entry unused{"lockers", detail::data_role::state, {}, "{b}"};
  for (std::size_t i = 0; i < shard_count; ++i) {
    CHECK(rows("k/lockers/", i) == 1);
    if (i > 0) write_on(i, unused.as_row());
  }
  while (!edit(detail::refresh_catalog{"lockers"}).value().is_done) continue;
  CHECK(rows("k/lockers/keys", 0) == 1);
  CHECK(rows("k/lockers/", 1) == 1);
  CHECK(rows("k/lockers/", 2) == 1);
  CHECK(edit(detail::convert_records{"lockers"}).value().examined == shard_count);
}

TEST_CASE_FIXTURE(sharded_site, "a sample that skips a shard is incomplete, and forgets nothing") {
  turn(key_on(2), {stores("p", "1")});
  const detail::stored_schemas whole = sample_without({}).summary(false);
  CHECK(whole.is_complete);
  CHECK(whole.has_records("lockers/parcels"));
  CHECK(sample_without(1).summary(true).has_records("lockers/parcels"));
  const detail::catalog_scan partial = sample_without(2);
  CHECK(partial.skipped_shards() == 0b100);
  CHECK_FALSE(partial.summary(true).is_complete);
  CHECK_FALSE(partial.summary(true).has_records("lockers/parcels"));
  CHECK(partial.summary(true, whole).entries.size() == whole.entries.size());
}

TEST_CASE_FIXTURE(sharded_site,
                  "the home's list of removed fields counts, and reaches each shard") {
  const std::string key = detail::removed_fields_key("lockers");
  const auto value_on = [&](std::size_t shard) {
    return store.records_of_shard(shard).read({key}).value;
  };
  detail::removed_fields removed;
  removed.all.emplace(".3", "ab");
  write_on(0, {key, detail::row_value(removed)});
  const auto copier = run.system().spawn<detail::row_copier>(
      {.id = "copier"}, detail::durable_registry::of(detail::core_of(run.system())).shards().each);
  store.shard_outage(1, true);
  run.send(copier, detail::copy_rows{{key}});
  run.advance(1s);
  CHECK(value_on(2) == value_on(0));

  removed.all.emplace(".4", "cd");  // by another node, whose copy arrives first
  for (const std::size_t shard : {0U, 1U}) write_on(shard, {key, detail::row_value(removed)});
  store.shard_outage(1, false);
  run.advance(1s);
  CHECK(value_on(1) == value_on(0));
  CHECK(sample_without({}).summary(true).removed.at("lockers") == removed);
}
