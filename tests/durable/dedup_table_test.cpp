// SPDX-License-Identifier: BSD-3-Clause
// What a record knows of the asks of several nodes, and which node serves a key.
#include <coppice/runtime/durable/detail/dedup_table.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

using namespace coppice::detail;

namespace {

std::vector<std::byte> outcome(int n) { return {static_cast<std::byte>(n)}; }
call_mark mark(std::string_view from, std::uint64_t number, std::uint64_t oldest) {
  return {.from = from, .number = number, .oldest = oldest};
}
std::string serving(const std::string& key, const std::vector<std::string>& nodes,
                    const std::string& degraded = {}) {
  std::vector<serving_node> all;
  for (const std::string& n : nodes) all.push_back({route_hash(n), n == degraded});
  const std::size_t found = node_for(key, all);
  return found == no_node ? "" : nodes[found];
}

}  // namespace

TEST_CASE("an ask that was executed is known, also from the record's bytes") {
  dedup_table here;
  CHECK(here.look_up(mark("beta", 7, 7)) == dedup_table::known::nothing);
  here.executed(mark("beta", 7, 7), outcome(1), true);
  here.executed(mark("beta", 8, 7), std::vector<std::byte>(1'000), false);
  here.executed(mark("beta", 9, 7), outcome(3), true);
  here.executed(mark("beta", 10, 7), std::vector<std::byte>(1'000), false);
  std::vector<std::byte> bytes;
  writer to{bytes};
  here.write(to, "ab");
  dedup_table there;
  reader from{bytes, 10'000};
  std::string names;
  REQUIRE(there.read(from, names));
  CHECK(names == "ab");
  CHECK(from.at_end());
  REQUIRE(there.look_up(mark("beta", 7, 7)) == dedup_table::known::answered);
  CHECK(there.answer() == outcome(1));
  CHECK(there.look_up(mark("beta", 8, 7)) == dedup_table::known::answered);
  CHECK(there.look_up(mark("beta", 9, 7)) == dedup_table::known::answered);
  CHECK(there.look_up(mark("beta", 10, 7)) == dedup_table::known::no_change);
  CHECK(there.look_up(mark("beta", 11, 7)) == dedup_table::known::nothing);
  CHECK(there.look_up(mark("gamma", 7, 7)) == dedup_table::known::nothing);
}

TEST_CASE("an answer is kept until its node waits for later ones only") {
  dedup_table c;
  c.look_up(mark("beta", 1, 1));
  c.executed(mark("beta", 1, 1), outcome(1), true);
  c.look_up(mark("beta", 2, 1));
  c.executed(mark("beta", 2, 1), outcome(2), true);
  CHECK(c.look_up(mark("beta", 3, 2)) == dedup_table::known::nothing);
  CHECK(c.look_up(mark("beta", 1, 1)) == dedup_table::known::over);
  CHECK(c.look_up(mark("beta", 2, 1)) == dedup_table::known::answered);
  CHECK(c.has_answers());
  c.forget_answers();
  CHECK_FALSE(c.has_answers());
  CHECK(c.look_up(mark("beta", 2, 2)) == dedup_table::known::no_change);
}

TEST_CASE("answers that have not arrived are bounded, and block no other node") {
  dedup_table c;
  std::uint64_t n = 0;
  while (c.admits(mark("beta", n + 1, 1))) {
    ++n;
    CHECK(c.look_up(mark("beta", n, 1)) == dedup_table::known::nothing);
    c.executed(mark("beta", n, 1), std::vector<std::byte>(1'000), true);
  }
  CHECK(n > 200);
  CHECK(n < 300);
  for (std::uint64_t other = 1; other <= 1'000; ++other) {
    c.look_up(mark("gamma", other, other));
    REQUIRE(c.admits(mark("gamma", other, other)));
    c.executed(mark("gamma", other, other), std::vector<std::byte>(10'000), true);
  }
  // A later request makes room, and must not overtake the refused one.
  c.look_up(mark("beta", n + 2, n));
  CHECK_FALSE(c.admits(mark("beta", n + 2, n)));
  CHECK(c.admits(mark("beta", n + 1, n)));
  CHECK(c.admits(mark("beta", n + 2, n)));
}

TEST_CASE("a read whose reply was too long to keep is not replayed after a later change") {
  dedup_table c;
  c.executed(mark("beta", 1, 1), std::vector<std::byte>(300'000), false);
  c.executed(mark("beta", 2, 1), outcome(2), false);
  CHECK(c.look_up(mark("beta", 1, 1)) == dedup_table::known::no_change);
  CHECK(c.look_up(mark("beta", 2, 1)) == dedup_table::known::no_change);
  c.executed(mark("beta", 3, 1), outcome(3), true);
  CHECK(c.look_up(mark("beta", 1, 1)) == dedup_table::known::overtaken);
}

TEST_CASE("a new incarnation accepts a request only if it knows the replies in flight before it") {
  const auto after = [](std::uint64_t number) {
    return call_mark{.from = "beta", .number = number + 1, .oldest = 1, .after = number};
  };
  dedup_table before;
  before.executed(mark("beta", 1, 1), outcome(1), true);
  before.executed(mark("beta", 2, 1), std::vector<std::byte>(1'000), false);
  std::vector<std::byte> bytes;
  writer to{bytes};
  before.write(to, "");
  dedup_table c;
  reader from{bytes, 10'000};
  std::string names;
  REQUIRE(c.read(from, names));
  CHECK_FALSE(c.is_in_sequence(after(2)));
  CHECK_FALSE(c.is_in_sequence(after(3)));
  CHECK(c.is_in_sequence(mark("gamma", 9, 9)));
  SUBCASE("the read is retried") { CHECK(c.is_in_sequence(after(1))); }
  SUBCASE("its reply has arrived") { CHECK(c.is_in_sequence(mark("beta", 3, 3))); }
  CHECK(c.is_in_sequence(after(7)));  // 7 may have expired in the mailbox
}

TEST_CASE("no request overtakes a one-way message that its node may still retry") {
  dedup_table c;
  REQUIRE(c.is_in_sequence(mark("beta", 1, 1)));
  c.executed(mark("beta", 1, 1), outcome(1), true);
  const call_mark third{
      .from = "beta", .number = 3, .oldest = 1, .after = 2, .follows_one_way = true};
  CHECK_FALSE(c.is_in_sequence(third));
  c.executed(mark("beta", 2, 1), outcome(2), true);
  CHECK(c.is_in_sequence(third));
  // The third has returned to its sender meanwhile, so the fourth must do so too.
  CHECK_FALSE(c.is_in_sequence(
      {.from = "beta", .number = 4, .oldest = 1, .after = 3, .follows_one_way = true}));
}

TEST_CASE("no request overtakes one that was returned behind a one-way message") {
  dedup_table c;
  REQUIRE(c.is_in_sequence(mark("beta", 1, 1)));
  c.executed(mark("beta", 1, 1), outcome(1), true);
  REQUIRE_FALSE(c.is_in_sequence(
      {.from = "beta", .number = 3, .oldest = 1, .after = 2, .follows_one_way = true}));
  CHECK_FALSE(c.is_in_sequence({.from = "beta", .number = 4, .oldest = 3, .after = 3}));
  CHECK(c.is_in_sequence({.from = "beta", .number = 3, .oldest = 3}));
}

TEST_CASE("a change whose reply was too long to keep is reported as executed") {
  dedup_table c;
  c.executed(mark("beta", 1, 1), std::vector<std::byte>(140'000), true);
  REQUIRE(c.look_up(mark("beta", 1, 1)) == dedup_table::known::answered);
  CHECK(static_cast<coppice::errc>(c.answer().front()) == coppice::errc::unanswered);
}

TEST_CASE("a key is served by the same node in every build, and keys are shared evenly") {
  const std::vector<std::string> three{"alpha", "beta", "gamma"};
  CHECK(serving("a", three) == "gamma");
  CHECK(serving("b", three) == "beta");
  CHECK(serving("c", three) == "beta");
  CHECK(serving("/home", three) == "alpha");
  CHECK(serving("a", {}).empty());
  std::map<std::string, int> shares;
  for (int i = 0; i < 9'000; ++i) ++shares[serving(std::to_string(i), three)];
  for (const std::string& n : three) {
    CHECK(shares[n] > 2'700);
    CHECK(shares[n] < 3'300);
  }
}

TEST_CASE("a node that goes, or is doubted, moves only its own keys") {
  const std::vector<std::string> three{"alpha", "beta", "gamma"}, two{"alpha", "gamma"};
  int moved = 0;
  for (int i = 0; i < 1'000; ++i) {
    const std::string key = std::to_string(i), before = serving(key, three);
    CHECK(serving(key, two) == (before == "beta" ? serving(key, two) : before));
    CHECK(serving(key, three, "beta") == serving(key, two));
    moved += before == "beta";
  }
  CHECK(moved > 250);
  CHECK(serving("a", {"beta"}, "beta") == "beta");
}
