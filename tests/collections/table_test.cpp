// SPDX-License-Identifier: BSD-3-Clause
#include "lockers.hpp"

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/rows/row_cache_private.hpp>

#include <random>

using namespace lockers;

TEST_CASE("a table behaves like a map while earlier turns are uncommitted") {
  site s;
  s.store.lose_one_reply_in(20);
  std::minstd_rand random{7};
  std::map<std::string, char> model;
  const auto any_key = [&] {
    std::string key(random() % 4, ' ');
    for (char& c : key) c = "\0a/\xff"[random() % 4];
    return key;
  };
  const auto any_writes = [&] {
    std::vector<step> all;
    for (auto count = random() % 4; count > 0; --count) {
      const std::string key = any_key();
      const char value = model[key] = static_cast<char>('a' + random() % 26);
      all.push_back(value < 'k' ? removes(key) : stores(key, {value}));
      if (value < 'k') model.erase(key);
    }
    return all;
  };
  for (int round = 0; round < 300; ++round) {
    for (int i = 0; i < 2; ++i) s.run.send(s.all, s.event("a", any_writes()));
    std::vector<step> steps = any_writes();
    const std::string wanted = any_key();
    table_range<std::string> range{.prefix = any_key().substr(0, random() % 2),
                                   .limit = static_cast<std::uint32_t>(1 + random() % 9)};
    if (random() % 2 == 0) range.after = any_key();
    if (random() % 2 == 0) range.before = any_key();
    steps.insert(steps.end(), {scans(range), finds(wanted)});
    std::string expected;
    std::uint32_t count = 0;
    for (const auto& [key, value] : model) {
      if (!key.starts_with(range.prefix) || key <= range.after ||
          (range.before && key >= range.before))
        continue;
      if (++count <= range.limit) expected += key + '=' + value + ' ';
    }
    if (count > range.limit) expected += '+';
    REQUIRE(s.turn("a", steps) == expected + (model.contains(wanted) ? model[wanted] : '-'));
    if (round % 50 == 0) s.restart();
  }
}

TEST_CASE("integer keys are in numerical order") {
  site s;
  const step fills = [](locker& self) {
    for (const int key : {10, -1, INT32_MIN, 9, 256, 0}) slots.put(self, key, "");
  };
  s.turn("a", {fills});
  CHECK(s.turn("a", {[](locker& self) { return self.rows(slots, {.before = 256}); }}) ==
        "-2147483648 -1 0 9 10 ");
}

TEST_CASE("the cache is bounded, and empty at activation") {
  site s;
  const auto& cached =
      detail::durable_registry::of(detail::core_of(s.run.system())).cached_row_bytes;
  std::vector<step> steps;
  for (char c = 'a'; c <= 'z'; ++c) steps.push_back(stores({c}, std::string(300'000, c)));
  steps.push_back(finds("a"));
  CHECK(s.turn("a", steps) == "a");
  CHECK(cached > 0);
  CHECK(cached <= detail::row_cache::max_bytes);
  s.restart();
  CHECK(s.turn("a", {scans({.after = "b"})}) == "c=c d=d e=e +");
  CHECK(cached == 0);

  std::atomic<std::size_t> full{detail::row_cache::max_node_bytes};
  detail::row_cache last{full};
  last.put({"k", "v"});
  CHECK(last.find("k") == nullptr);
}

TEST_CASE("a read includes what a continuation has written while it waited") {
  site s;
  s.turn("a", {stores("p", "1")});
  s.restart();
  const step asks = [&s](locker& self) {
    self.ask(s.reader, read_journal<std::string>{}, 1s).then([&self](const auto&) {
      parcels.put(self, "p", "2");
    });
  };
  CHECK(s.turn("a", {asks, finds("p")}) == "2");
}

TEST_CASE("an actor notices at its next read that an operator has erased it") {
  site s;
  s.turn("a", {stores("p", "1")});
  REQUIRE(
      s.run.ask(detail::start_record_editor(s.run.system()), detail::erase_record{"lockers", "a"}));
  s.run.advance(1s);
  CHECK(s.turn("a", {finds("p"), scans()}) == "-");
}

TEST_CASE("a stored key beyond the key's type counts as an unreadable row") {
  site s;
  s.turn("a", {[](locker& self) {
           table<std::int64_t, std::string>{"slots"}.put(self, INT64_MAX, "");
         }});
  CHECK(s.turn("a", {[](locker& self) { return self.rows(slots, {}); }}).starts_with("invalid"));
}

TEST_CASE("a read ends although continuations keep writing to its range") {
  site s;
  s.turn("a", {stores("p", "1")});
  int polls = 0;
  std::function<void(locker&)> poll = [&](locker& self) {
    parcels.put(self, "p", "2");
    if (++polls < 1'000)
      self.ask(s.by_region, find_keys{}, 1ms).then([&](const auto&) { poll(self); });
  };
  CHECK(s.turn("a", {poll, scans()}) == "p=2 ");
  CHECK(polls < 100);
  s.restart();
}
