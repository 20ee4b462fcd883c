// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/database_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <cstdint>
#include <map>
#include <random>
#include <span>
#include <string>
#include <vector>

/// Random changes and looks, compared with what `store::table` says of them. `open` gives a
/// database that is empty at first, and keeps what it has been given when it is closed and opened.
template <class Open>
void answers_as_a_table(Open open, int rounds) {
  using namespace coppice::store;
  std::minstd_rand random{7};
  const auto any = [&](std::uint32_t n) { return static_cast<std::uint32_t>(random() % n); };
  const auto key = [&] {
    std::string k{"k/"};
    for (std::uint32_t n = any(3); n > 0; --n)
      k += static_cast<char>(any(2) ? 'a' + any(3) : any(256));
    return k;
  };
  // Versions are the store's own: what both have given a record stands side by side.
  table expected;
  std::map<std::uint64_t, std::uint64_t> theirs{{0, 0}};
  std::map<std::string, std::uint64_t> last;  // given out for a key, and never again
  auto all_there = open();
  for (int i = 0; i < rounds; ++i) {
    if (any(100) == 0) {
      all_there.reset();
      all_there = open();
    }
    std::vector<change> all;
    std::vector<std::uint64_t> wanted;
    for (std::uint32_t n = 1 + (any(20) ? any(3) : any(200)); n > 0; --n) {
      change c{key(), 0, std::string(any(4) ? 1 + any(40) : 0, static_cast<char>(any(256)))};
      if (any(6) == 0) c.confirms = true;
      for (std::uint32_t more = any(3); more > 0; --more)
        c.pieces.push_back({"p/" + std::to_string(any(20)), std::string(any(3), 'p')});
      c.seen = any(5) == 0 ? any(50) : expected.read({c.key}).version;
      // One that rests on a change of the same write cannot know its version.
      if (!theirs.contains(c.seen)) continue;
      wanted.push_back(expected.write(c).version);
      c.seen = theirs[c.seen];
      all.push_back(std::move(c));
    }
    std::vector<written> got;
    while (got.size() < all.size()) {
      const auto rest = std::span{all}.subspan(got.size());
      const auto some = all_there->write(rest.first(all_there->max_changes_per_write(rest)));
      REQUIRE_MESSAGE(some, (some ? "" : some.error().message()));
      got.insert(got.end(), some->begin(), some->end());
    }
    for (std::size_t n = 0; n < all.size(); ++n) {
      REQUIRE((got[n].version != 0) == (wanted[n] != 0));
      if (all[n].confirms || all[n].value.empty()) continue;
      REQUIRE((wanted[n] == 0 || got[n].version > last[all[n].key]));
      last[all[n].key] = std::max(last[all[n].key], got[n].version);
      theirs[wanted[n]] = got[n].version;
    }
    const look l{key(), any(8), "p/" + std::to_string(any(9)), "p/" + std::to_string(any(9))};
    const record one = expected.read(l);
    const auto seen = all_there->read(l);
    REQUIRE(seen);
    REQUIRE(seen->version == theirs[one.version]);
    REQUIRE(seen->value == one.value);
    REQUIRE(seen->rows.size() == one.rows.size());
    for (std::size_t n = 0; n < one.rows.size(); ++n) {
      REQUIRE(seen->rows[n].key == one.rows[n].key);
      REQUIRE(seen->rows[n].value == one.rows[n].value);
    }
  }
}

/// Writes a tombstone and values that resemble one, and checks that only the tombstone expires.
/// `pass_a_day` makes everything in `store` older than a day; it may reopen `store`.
template <class Pointer, class PassADay>
void expires_only_tombstones(Pointer& store, PassADay pass_a_day) {
  using namespace coppice::store;
  const std::string format_3 = "\x03 value";
  const change tombstone{"s/pages/erased", 0, format_3};
  std::vector<change> kept{{"s/jobs/1", 0, "\x02 state", false, {{"q/jobs/1/e/1", format_3}}},
                           {"s", 0, format_3},
                           {"s0", 0, format_3},
                           {"c/s/lease", 0, format_3}};
  // More rows than fit into one etcd transaction.
  for (int i = 0; i < 130; ++i) kept.back().pieces.push_back({"q/" + std::to_string(i), format_3});
  REQUIRE(store->write({&tombstone, 1}));
  for (const change& c : kept) REQUIRE(store->write({&c, 1}));
  store->sweep();
  CHECK(store->read({tombstone.key}).value().value == format_3);

  pass_a_day();
  store->sweep();

  CHECK(store->read({tombstone.key}).value().version == 0);
  std::size_t rows = 0;
  for (const change& c : kept) {
    CHECK_MESSAGE(store->read({c.key}).value().value == c.value, c.key);
    rows += c.pieces.size();
  }
  CHECK(store->read({{}, 1'000, "q/", "q0"}).value().rows.size() == rows);
}
