// SPDX-License-Identifier: BSD-3-Clause
// Every later build reads the rows of the outbox, reminders, subscriptions and idempotency keys.
#include "bank.hpp"
#include "folders.hpp"

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <cstdlib>
#include <filesystem>
#include <fstream>

#include <unistd.h>

using namespace bank;
using namespace coppice;

namespace {

struct ticket {
  int number = 0;
};
struct draw {
  static constexpr std::string_view name = "test.draw";
  std::string machine{}, request{};
  static constexpr auto key = &draw::machine;
  static constexpr auto idempotency_key = &draw::request;
  using reply = ticket;
};
class dispenser : public durable<ticket, draw> {
 public:
  ticket on(const draw&) { return {++change().number}; }
};

struct golden_site : site {
  golden_site() {
    more = [this](children& top) {
      news = top.topic<note>("news");
      if (has_subscriber) top.subscribe("books", news, accounts);
      dispensers = top.keyed<dispenser>("dispensers");
    };
  }
  bool has_subscriber = true;
  ref<note> news;
  ref<draw> dispensers;
};

const std::string outbox_golden = source_path("tests/store/golden/store-5.db");

void write_golden_file() {
  golden_site s;
  s.start();
  REQUIRE(s.tell("ann", "bob", {"applied"}));
  s.run.advance(2s);
  s.queue("accounts.inbox", site::verb::pause);
  s.has_subscriber = false;
  s.crash_and_start();
  REQUIRE(s.run.ask(s.news, note{"cy", "published"}));
  REQUIRE(s.run.ask(s.dispensers, draw{"hall", "a"}));
  REQUIRE(s.tell("ann", "bob", {"adopted"}));
  s.run.advance(2s);
  REQUIRE(s.run.ask(s.tree->root(), terminate_child{"accounts.inbox"}));
  REQUIRE(s.tell("ann", "bob", {"in a row"}));
  REQUIRE(s.in_turn("dee", [](account& a) { remind_every(a, "daily", 24h, ring{"daily"}); }));
  REQUIRE(s.rows("o/") == 2);
  std::filesystem::remove(outbox_golden);
  const auto file = store::sqlite_file::open(outbox_golden, 0ms);
  for (const auto& [key, record] : s.store.records().all()) {
    const store::change c{key, 0, record.value};
    REQUIRE((*file)->write({&c, 1}));
  }
}

void load_golden_file(store::table& into) {
  const auto copy = std::filesystem::temp_directory_path() /
                    ("golden-store-5-" + std::to_string(::getpid()) + ".db");
  std::filesystem::copy_file(outbox_golden, copy,
                             std::filesystem::copy_options::overwrite_existing);
  {
    const auto file = store::sqlite_file::open(copy, 0ms);
    REQUIRE(file);
    const auto all = (*file)->read({{}, 1'000, "a", "z"});
    REQUIRE(all);
    for (const store::piece& row : all->rows) into.write({row.key, 0, row.value});
  }
  std::filesystem::remove(copy);
}

}  // namespace

TEST_CASE("messages, reminders, subscriptions and keys of an earlier build are read") {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the test has one thread
  if (const char* const again = std::getenv("COPPICE_REGENERATE"); again && *again == '1')
    write_golden_file();
  golden_site s;
  load_golden_file(s.store.records());
  s.has_subscriber = false;
  s.start();
  s.run.advance(2s);
  CHECK(s.run.ask(s.dispensers, draw{"hall", "b"}).value().number == 2);
  CHECK(s.run.ask(s.dispensers, draw{"hall", "a"}).value().number == 1);
  REQUIRE(s.run.ask(s.news, note{"cy", "later"}));
  s.queue("accounts.inbox", site::verb::resume);
  s.has_subscriber = true;
  s.crash_and_start();
  s.run.advance(49h);
  CHECK(s.seen_by("bob") == texts{"applied", "adopted", "in a row"});
  CHECK(s.seen_by("cy") == texts{"published", "later"});
  CHECK(s.seen_by("dee") == texts{"daily", "daily"});
  CHECK(s.replies() + s.rows("x/") == 0);
}

TEST_CASE("failure kinds keep the numbers under which they are stored and sent") {
  CHECK(fail(failure_kind::not_found, "").why()->kind == 1);
  CHECK(fail(failure_kind::conflict, "").why()->kind == 2);
  CHECK(fail(failure_kind::forbidden, "").why()->kind == 3);
  CHECK(detail::invalid_request("").why()->kind == 255);
}

TEST_CASE("a failed reply in a record is its code and text, followed by its kind if it has one") {
  const auto stored = [](const error& why) {
    const std::vector<std::byte> bytes = detail::failed_outcome(why);
    return std::string{reinterpret_cast<const char*>(bytes.data()), bytes.size()};
  };
  CHECK(stored(fail("no")) == "\x10\xa2no");
  CHECK(stored(fail(failure_kind::conflict, "no")) == "\x10\xa2no\x02");
}

TEST_CASE("the stored reply for an idempotency key is read with and without a failure kind") {
  std::ifstream file{source_path("tests/store/golden/idempotency-rows.txt")};
  constexpr auto low_memory = static_cast<failure_kind>(detail::cause_kind::low_memory);
  for (const failure_kind kind : {failure_kind::unspecified, failure_kind::conflict, low_memory}) {
    std::string name, digits, bytes;
    REQUIRE(static_cast<bool>(file >> name >> digits));
    for (std::size_t i = 0; i < digits.size(); i += 2)
      bytes += static_cast<char>(detail::hex_in<unsigned>(digits.substr(i, 2)));
    detail::idempotency_record row;
    REQUIRE(detail::read_value(bytes, row));
    CHECK(errc{row.code} == errc::failed);
    CHECK(row.reply == "no");
    CHECK(failure_kind{row.kind} == kind);
  }
}

TEST_CASE("a reminder's entry in a record ends with the hash of its event's schema") {
  std::string golden;
  std::ifstream{source_path("tests/store/golden/reminder-schema-entry.txt")} >> golden;
  detail::dedup_table table;
  table.outbox = {5, {{"r", {1'000, 5, 7, "0123abcd"}}}};
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  table.write(to, {});
  std::string hex;
  for (const std::byte b : bytes) detail::append_hex(hex, std::to_integer<unsigned>(b), 2);
  CHECK(hex == golden);
  detail::dedup_table read;
  detail::reader from{bytes, 65'536};
  std::string names;
  REQUIRE(read.read(from, names));
  CHECK(read.outbox.reminders.at("r").schema == "0123abcd");
  CHECK(names.empty());
}
