// SPDX-License-Identifier: BSD-3-Clause
// Where the replies for idempotency keys are stored, and what finding and expiring them costs.
#include "bank.hpp"

#include "folders.hpp"

#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/key_sweep_private.hpp>
#include <coppice/runtime/durable/reply_table_private.hpp>

#include <fstream>
#include <map>
#include <random>

using namespace bank;
using namespace coppice;

namespace {

struct stamp_ticket {
  int number = 0;
  std::string text{};
};
struct stamp {
  static constexpr std::string_view name = "test.stamp";
  std::string desk{}, request{};
  std::size_t reply_bytes = 0;
  static constexpr auto key = &stamp::desk;
  static constexpr auto idempotency_key = &stamp::request;
  using reply = stamp_ticket;
};
struct tidy_desk {
  std::string desk{};
  bool erases = false;
  std::size_t state_bytes = 0;
  static constexpr auto key = &tidy_desk::desk;
  using reply = done;
};
struct desk_counts {
  int starts = 0, runs = 0;
};

class stamp_desk : public durable<stamp_ticket, stamp, tidy_desk> {
 public:
  explicit stamp_desk(desk_counts* counts) : counts_(*counts) { ++counts_.starts; }
  stamp_ticket on(const stamp& x) {
    ++change().number;
    return {++counts_.runs, std::string(x.reply_bytes, 'r')};
  }
  done on(const tidy_desk& x) {
    if (x.erases) erase();
    else change().text.assign(x.state_bytes, 's');
    return {};
  }

 private:
  desk_counts& counts_;
};

struct desk_site : site {
  explicit desk_site(std::chrono::milliseconds ttl = 1h, testing::memory_store_options options = {})
      : site(options) {
    more = [this, ttl](children& top) {
      desks = top.keyed<stamp_desk>({.id = "desks", .passivate_after = 24h, .idempotency_ttl = ttl},
                                    &counts);
    };
    start();
  }
  int number_for(const std::string& request, std::size_t reply_bytes = 0) {
    return run.ask(desks, stamp{"front", request, reply_bytes}).value().number;
  }
  void stamp_all(int from, int to, std::size_t reply_bytes = 0) {
    for (int i = from; i <= to; ++i) REQUIRE(number_for(std::to_string(i), reply_bytes) == i);
  }
  const std::string& record() { return store.records().all().at("s/desks/front").value; }

  desk_counts counts;
  keyed_ref<stamp_desk> desks;
};

constexpr int max_blocks = detail::reply_table::max_blocks;
/// Each such reply gets a block of its own.
constexpr std::size_t long_reply = detail::reply_table::max_recent_bytes;

/// A table with the record and the rows of its actor.
struct table_site {
  void complete_survey() {
    while (const auto read = table.survey(now)) {
      table.on_survey(rows.read(*read).rows, now.wall + 100);
    }
  }
  void commit(const std::string& name, std::int64_t expiry, bool may_stay = false) {
    table.add_to_turn({name, expiry, "reply"});
    REQUIRE(table.stage_turn(now).empty());
    rows.write({"x", 0, {}, false, table.before_commit(now, may_stay)});
  }

  detail::reply_table::moment now{1'000};
  store::table rows;
  detail::recent_replies recent;
  detail::reply_table table{"s/g/a", recent};
};

std::string hex_of_bytes(std::string_view bytes) {
  std::string hex;
  for (const char c : bytes) detail::append_hex(hex, static_cast<unsigned char>(c), 2);
  return hex;
}

}  // namespace

TEST_CASE("many keys share a row, and one read at the activation shows which keys are new") {
  desk_site s;
  s.run.advance(2s);
  s.stamp_all(1, 1'000);
  CHECK(s.replies() == 1'000);
  CHECK(s.rows("i/") + s.rows("x/") < 200);
  s.crash_and_start();

  detail::recent_replies none;
  detail::reply_table table{"s/desks/front", none};
  table.on_survey(s.store.records().read(table.survey({}).value()).rows, 0);
  CHECK_FALSE(table.survey({}));
  CHECK_FALSE(table.has_single_rows());
  CHECK(table.blocks_with("1001/", {}).empty());
  CHECK(table.blocks_with("1/", {}).size() == 1);
  s.stamp_all(1, 1'001);
}

TEST_CASE("an actor with too many blocks writes single rows, and returns to blocks after them") {
  desk_site s;
  s.stamp_all(1, max_blocks + 40, long_reply);
  CHECK(s.rows("i/desks/front/%-b") == max_blocks);
  CHECK(s.rows("i/") == max_blocks + 40);
  s.stamp_all(max_blocks + 41, max_blocks + 100);
  CHECK(s.rows("x/") < max_blocks + 50);

  s.crash_and_start();
  s.stamp_all(1, max_blocks + 40, long_reply);
  s.stamp_all(max_blocks + 41, max_blocks + 101);

  s.run.advance(70min);
  CHECK(s.replies() + s.rows("x/") == 0);
  s.number_for("later", long_reply);
  CHECK(s.rows("i/desks/front/%-b") == 1);
}

TEST_CASE("a survey finds all blocks, whichever single rows sort before or after them") {
  table_site s;
  s.complete_survey();
  for (int i = 0; i < max_blocks; ++i) s.commit("b" + std::to_string(i) + '/', 5'000);
  std::string first;
  SUBCASE("before") { first = "!"; }
  SUBCASE("after") { first = "z"; }
  for (int i = 0; i < 2'000; ++i) s.commit(first + std::to_string(i) + '/', 5'000);

  detail::reply_table next{"s/g/a", s.recent};
  int reads = 0;
  for (; const auto read = next.survey(s.now); ++reads)
    next.on_survey(s.rows.read(*read).rows, 2'000);

  CHECK(reads <= 2);
  CHECK(next.has_single_rows());
  for (int i = 0; i < max_blocks; ++i)
    REQUIRE(next.blocks_with("b" + std::to_string(i) + '/', s.now).size() == 1);
}

TEST_CASE("blocks that a clock which was ahead took for expired count again after its correction") {
  table_site s;
  s.complete_survey();
  s.commit("early/", 5'000);
  s.now.wall = 9'000;
  s.commit("late/", 13'000);
  s.now.wall = 2'000;
  s.complete_survey();
  CHECK(s.table.blocks_with("early/", s.now).size() == 1);
}

TEST_CASE("a process that has just started drops no reply that has expired implausibly long ago") {
  table_site s;
  s.commit("early/", 5'000, true);
  s.now = {.wall = 9'000, .oldest_deletable = 8'000};
  s.commit("late/", 13'000, true);
  CHECK(s.table.is_recent("early/"));
  s.now.oldest_deletable = 0;
  s.commit("last/", 13'000, true);
  CHECK_FALSE(s.table.is_recent("early/"));
}

TEST_CASE("blocks with equal hashes and expiries get different rows") {
  table_site s;
  s.complete_survey();
  for (int i = 0; i < 2; ++i) s.commit("a/", 5'000);
  CHECK(s.table.blocks_with("a/", s.now).size() == 2);
  CHECK(s.rows.all().size() == 4);
}

TEST_CASE(
    "the keys of an earlier release count until they expire, whether or not there is a record") {
  desk_site s;
  s.stamp_all(1, 5);
  replies_in::use_single_rows(s.store.records());
  SUBCASE("with a record") {}
  SUBCASE("without") { s.store.records().write({"x", 0, {}, false, {{"s/desks/front", {}}}}); }
  s.crash_and_start();
  s.stamp_all(1, 40);
  s.stamp_all(1, 40);
  s.run.advance(70min);
  CHECK(s.replies() + s.rows("x/") == 0);
}

TEST_CASE("the record of an actor that is never activated again loses its replies") {
  desk_site s;
  s.stamp_all(1, 1);
  s.run.advance(30min);
  s.stamp_all(2, 2);
  s.crash_and_start();
  s.run.advance(59min);
  CHECK(s.replies() == 2);
  s.run.advance(2min);
  CHECK(s.replies() + s.rows("x/") == 0);
  CHECK(s.counts.starts == 1);
}

TEST_CASE("the expiry of replies does not restart their active actor, or run a handler twice") {
  desk_site s;
  for (int round = 1; round <= 3; ++round) {
    s.stamp_all(round, round);
    s.run.advance(70min);
    REQUIRE(s.replies() + s.rows("x/") == 0);
  }
  CHECK(s.counts.starts == 1);
}

TEST_CASE("an actor that writes all the time removes its expired replies itself") {
  desk_site s{2s};
  s.stamp_all(1, 1);
  for (int i = 0; i < 21; ++i, s.run.advance(100ms))
    REQUIRE(s.run.ask(s.desks, tidy_desk{"front"}));
  CHECK(s.record().front() == '\2');
  s.run.advance(5s);
  CHECK(s.rows("x/") == 0);
}

TEST_CASE("a record is listed again for replies that expire before those that it has held") {
  table_site s;
  s.commit("long/", 900'000, true);
  s.commit(std::string(long_reply, 'k') + '/', 900'000, true);
  REQUIRE(s.recent.all.empty());
  s.commit("short/", 2'000, true);
  CHECK(s.rows.all().contains(
      detail::expiry_row_key(2'000, "g/a/", detail::name_of_listed_record(s.recent.listed_at))));
}

TEST_CASE("a record that becomes large gives up its replies at once") {
  desk_site s;
  s.stamp_all(1, 1);
  REQUIRE(s.run.ask(s.desks, tidy_desk{.desk = "front", .state_bytes = 20'000}));
  CHECK(s.record().front() == '\2');
  s.stamp_all(1, 2);
  CHECK(s.rows("i/") == 2);
}

TEST_CASE("records that a full store cannot list again do not hide the expired rows behind them") {
  store::table rows;
  for (int i = 0; i < 600; ++i)
    rows.write({detail::expiry_row_key(10, "g/" + std::to_string(i) + '/',
                                       detail::name_of_listed_record(10)),
                0, "\x90"});
  rows.write({detail::expiry_row_key(20, "g/a/", "key/"), 0, "\x90"});
  detail::key_sweep sweep{60'000, 1};
  const detail::key_sweep::conditions at{1, 1'000};
  for (int page = 0; page < 3; ++page) {
    for (const store::change& deletion :
         sweep.take(rows.read(sweep.question(at, 1'000)).rows, at).deletions)
      rows.write(deletion);
    sweep.skip_page();
  }
  CHECK(rows.all().size() == 600);
}

TEST_CASE("an erased actor keeps its keys beyond its tombstone, and is listed once if it returns") {
  desk_site s{72h};
  s.stamp_all(1, 3);
  SUBCASE("erased by itself") { REQUIRE(s.run.ask(s.desks, tidy_desk{"front", true})); }
  SUBCASE("erased by an operator") {
    REQUIRE(s.run.ask(detail::start_record_editor(s.run.system()),
                      detail::erase_record{"desks", "front"}));
  }
  REQUIRE(s.record().front() == store::tombstone_format);
  s.store.records().write({"x", 0, {}, false, {{"s/desks/front", {}}}});
  s.crash_and_start();
  s.run.advance(48h);
  s.stamp_all(1, 4);
  s.run.advance(48h);
  CHECK(s.rows("x/") == 1);
}

TEST_CASE("an active actor notices an erasure although its record has lost its replies") {
  desk_site s;
  s.stamp_all(1, 3);
  REQUIRE(s.run.ask(detail::start_record_editor(s.run.system()),
                    detail::erase_record{"desks", "front"}));
  REQUIRE(s.run.ask(s.desks, tidy_desk{"front"}));
  CHECK(s.counts.starts == 2);
  s.stamp_all(1, 3);
}

TEST_CASE("the catalog's scan finds the schemas of replies in records and in blocks") {
  desk_site s;
  SUBCASE("in the record") { s.stamp_all(1, 1); }
  SUBCASE("in a block") { s.stamp_all(1, 1, long_reply); }
  auto scan = detail::catalog_scan::everything();
  while (const auto read = scan.question()) scan.take(s.store.records().read(*read));
  CHECK(std::ranges::count(scan.census().found(), detail::data_role::reply,
                           [](const auto& each) { return each.second.role; }) == 1);
}

TEST_CASE(
    "each key runs once, through bursts, long replies, lost commit replies, erasures and kills") {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    desk_site s{1h, {.seed = seed, .max_latency = 2ms, .lose_one_reply_in = 40}};
    std::mt19937_64 random{seed};
    std::map<std::uint64_t, int> numbers;
    for (std::uint64_t round = 0; round < 150; ++round) {
      std::vector<std::pair<std::uint64_t, testing::executor::question<stamp>>> asked;
      for (std::uint64_t left = random() % 40; left > 0; --left) {
        const std::uint64_t key =
            random() % 3 == 0 ? random() % (20 * round + 1) : 20 * round + random() % 20;
        asked.emplace_back(key, s.run.begin_ask(s.desks, stamp{"front", std::to_string(key),
                                                               key % seed == 0 ? long_reply : 0}));
        if (random() % 50 == 0) s.run.send(s.desks, tidy_desk{"front", true});
        if (random() % 3 == 0) s.run.advance(2ms);
      }
      if (random() % 10 == 0) s.crash_and_start();
      else s.run.advance(1s);
      for (auto& [key, question] : asked)
        if (const auto reply = question.answered() ? question.take() : error{errc::timeout})
          REQUIRE(numbers.try_emplace(key, reply->number).first->second == reply->number);
    }
    CHECK(numbers.size() > 1'000);
  }
}

TEST_CASE("a record with replies, a block and listed rows keep their bytes") {
  table_site s;
  s.complete_survey();
  s.table.add_to_turn({"first/", 4'000, "reply"});
  s.commit("second%-d/", 5'000);
  s.table.forget_survey();
  s.table.add_to_turn({"third/", 6'000, "reply"});
  s.commit("fourth/", 7'000);
  s.commit("fifth/", 8'000, true);
  detail::dedup_table header;
  header.replies = s.recent;
  stamp_ticket state{1};
  std::vector<std::byte> fields, buffer;
  detail::writer to{fields};
  detail::encode(to, state);
  const detail::state_codec codec{nullptr,
                                  nullptr,
                                  nullptr,
                                  &detail::try_decode_state<stamp_ticket>,
                                  detail::schema_of<stamp_ticket>(),
                                  false};
  s.rows.write(
      {"s/g/a", 0, encode_record(header, codec, {.encoded_state = &fields}, buffer).value()});
  std::string written, golden;
  for (const auto& [key, row] : s.rows.all())
    written += hex_of_bytes(key) + ' ' + hex_of_bytes(row.value) + '\n';
  std::ifstream file{source_path("tests/store/golden/reply-rows.txt")};
  std::getline(file, golden, '\0');
  CHECK(written == golden);
}
