// SPDX-License-Identifier: BSD-3-Clause
// Many changes and reads in one PostgreSQL transaction.
#include <coppice/runtime/store/table_private.hpp>

#include <map>
#include <random>

#include "postgresql_tools.hpp"

using namespace postgresql_tools;

namespace {

void check_same_content(const record& found, const record& expected) {
  CHECK(found.value == expected.value);
  REQUIRE(found.rows.size() == expected.rows.size());
  for (std::size_t i = 0; i < found.rows.size(); ++i) {
    CHECK(found.rows[i].key == expected.rows[i].key);
    CHECK((found.rows[i].value == expected.rows[i].value));
  }
}

TEST_CASE("a PostgreSQL batch of changes with rows, and of reads, has the results of a table") {
  const servers::postgresql one;
  const each_route route{one};
  server_options to = route.options();
  const auto node = opened(to);
  table model;
  std::map<std::string, std::uint64_t> versions;
  std::minstd_rand random{1};
  const auto one_in = [&](unsigned n) { return random() % n == 0; };

  for (int round = 0; round < 90; ++round) {
    CAPTURE(round);
    const bool only_updates = round % 3 != 0, has_rows = round % 3 != 2;  // selects the statement
    std::vector<change> changes;
    std::vector<look> looks;
    for (int n = 20; n > 0; --n) {
      const std::string key = std::to_string(n);
      looks.push_back({one_in(2) ? key : "", static_cast<std::uint32_t>(random() % 5), key + '/',
                       key + '0', one_in(3)});
      if (only_updates && versions[key] == 0) continue;
      change& c = changes.emplace_back(
          change{key, versions[key] + (one_in(5) ? 1 : 0), std::to_string(random())});
      if (!only_updates && one_in(4)) c.value.clear();
      c.confirms = !only_updates && one_in(5);
      while (has_rows && !one_in(3))
        c.pieces.push_back(
            {key + '/' + std::to_string(random() % 4), one_in(3) ? "" : std::to_string(random())});
    }

    const batch_outcome done = must(node->write_and_read(changes, looks));

    for (std::size_t i = 0; i < changes.size(); ++i) {
      change& c = changes[i];
      REQUIRE((done.changes[i].version != 0) == (c.seen == versions[c.key]));
      if (done.changes[i].version == 0 || c.confirms) continue;
      versions[c.key] = c.value.empty() ? 0 : done.changes[i].version;
      c.seen = model.read({c.key}).version;
      model.write(c);
    }
    if (round > 2) CHECK(done.records.size() == looks.size());
    for (std::size_t i = 0; i < done.records.size(); ++i) {
      CHECK(done.records[i].version == versions[looks[i].key]);
      check_same_content(done.records[i], model.read(looks[i]));
    }
  }
}

TEST_CASE("one PostgreSQL request takes many small scans, and only the large ones that fit") {
  const servers::postgresql one;
  server_options to = options_of(one);
  const auto node = opened(to);
  change fill{"parent", 0, "1", false, {{"huge", std::string(2 * max_row_bytes, 'x')}}};
  for (const char name : {'1', '2', '3', '4'})
    fill.pieces.push_back({std::string{"large"} + name, std::string(300'000, name)});
  table model;
  model.write(fill);
  must(put(*node, fill));
  const look empty{"", 1'000, "a", "b"};
  std::vector<look> looks(200, empty);
  for (int i = 0; i < 5; ++i) must(node->read_together(looks));
  REQUIRE(must(node->read_together(looks)).size() == looks.size());

  for (std::size_t i = 1; i < 30; i += 2) looks[i] = {"parent", 10, i == 5 ? "h" : "l", "z"};
  for (std::size_t next = 0; next < looks.size();) {
    const auto found = must(node->read_together(std::span{looks}.subspan(next)));
    REQUIRE_FALSE(found.empty());
    if (next == 0) CHECK(found.size() == 16);
    for (const record& each : found) check_same_content(each, model.read(looks[next++]));
  }
}

TEST_CASE("reads that accompany a write return nothing from a restored PostgreSQL store") {
  const servers::postgresql one;
  server_options to = options_of(one);
  const auto node = opened(to);
  restore(to, {{"a", "restored"}});
  const change c{"b", 0, "1"};
  const look l{"a"};
  check_fails(node->write_and_read({&c, 1}, {&l, 1}), "restored or deleted");
}

}  // namespace
