// SPDX-License-Identifier: BSD-3-Clause
// What a record holds, and which builds can read it.
#include "durable_stage.hpp"
#include "folders.hpp"

#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <stdlib.h>

#include <filesystem>

using namespace groups_tools;

namespace {

template <class State>
struct of {
  struct add {
    static constexpr std::string_view name = "test.add";
    std::string to;
    int amount = 0;
    static constexpr auto key = &add::to;
    using reply = State;
  };
  struct drop {
    static constexpr std::string_view name = "test.drop";
    std::string at;
    int begin_with = 0;
    static constexpr auto key = &drop::at;
  };
  class account : public coppice::durable<State, add, drop> {
   public:
    State on(const add& a) {
      if (a.amount) this->change().total += a.amount;
      return this->state();
    }
    void on(const drop& d) {
      this->erase();
      if (d.begin_with) this->change().total = d.begin_with;
    }
  };
};

struct first {
  int total = 0;
};
struct grown {
  int total = 0;
  std::string note = "none";
};

struct text {
  std::string all;
};
struct append {
  std::string to;
  std::uint32_t bytes = 0;
  static constexpr auto key = &append::to;
  using reply = first;
};
class page : public coppice::durable<text, append> {
 public:
  first on(const append& a) {
    change().all.append(a.bytes, 'x');
    return {static_cast<int>(state().all.size())};
  }
};

/// Asks one actor of a class with this state, over a store that holds `all`.
template <class State>
coppice::result<State> ask(coppice::store::table& all, int amount) {
  stage s;
  s.store.all = all;
  s.store.holds = false;
  using types = of<State>;
  coppice::ref<typename types::add, typename types::drop> accounts;
  s.plant([&](coppice::children& c) { accounts = c.keyed<typename types::account>("accounts"); });
  auto answer = s.run.ask(accounts, typename types::add{"a", amount}, 2s);
  all = s.store.all;
  return answer;
}

}  // namespace

TEST_CASE("a state may grow by fields at its end, and an older build still serves it") {
  coppice::store::table all;
  CHECK(ask<first>(all, 7)->total == 7);
  const auto later = ask<grown>(all, 1);
  REQUIRE(later);
  CHECK(later->total == 8);
  CHECK(later->note == "none");
  CHECK(ask<first>(all, 1)->total == 9);
  CHECK(ask<grown>(all, 0)->total == 9);
}

TEST_CASE("a record is its key, and a format, its last commit, field names, a shape and a state") {
  coppice::store::table all;
  REQUIRE(ask<first>(all, 7));
  REQUIRE(all.all().size() == 3);  // with its schema and a write mark in the catalog
  CHECK(all.all().rbegin()->first == "s/accounts/a");
  using namespace std::string_literals;
  std::string value = all.all().rbegin()->second.value;
  value.replace(6, 8, "a writer");  // whose id is random
  CHECK(value ==
        "\x02\x92\x95\xa1@\xcf"
        "a writer\0\x01\x90\x96\xa0\0\0\0\x90\xa2\xb0\x84\xa3{i}\x91\x07"s);
}

TEST_CASE("what is erased is as new, and takes no room once its actor is passivated") {
  stage s;
  s.store.holds = false;
  using types = of<first>;
  coppice::ref<types::add, types::drop> accounts;
  s.plant([&](coppice::children& c) { accounts = c.keyed<types::account>("accounts"); });
  CHECK(s.run.ask(accounts, types::add{"a", 3})->total == 3);
  s.run.send(accounts, types::drop{"a"});
  CHECK(s.run.ask(accounts, types::add{"a", 0})->total == 0);
  CHECK(s.store.all.all().at("s/accounts/a").value[0] == coppice::store::tombstone_format);
  s.run.advance(11min);
  CHECK(s.store.all.all().size() == 2);  // the rows in the catalog
  CHECK(s.run.ask(accounts, types::add{"a", 4})->total == 4);
  CHECK(s.run.ask(accounts, types::add{"a", 4})->total == 8);
  s.run.send(accounts, types::drop{"a", 5});
  CHECK(s.run.ask(accounts, types::add{"a", 0})->total == 5);
  CHECK(s.store.all.all().size() == 3);
}

TEST_CASE("an event whose state would be too large is refused, and no other") {
  stage s;
  coppice::ref<append> pages;
  s.plant([&](coppice::children& c) { pages = c.keyed<page>("pages"); });
  std::vector<coppice::testing::executor::question<append>> asked;
  for (const std::uint32_t bytes : {400'000u, 400'000u, 400'000u, 100'000u})
    asked.push_back(s.run.begin_ask(pages, append{"a", bytes}, 60s));
  s.run.run_until_idle();
  s.store.write_always();
  REQUIRE(s.until([&] { return asked.back().answered() && asked[2].answered(); }, 20s));
  CHECK(asked[0].take()->total == 400'000);
  CHECK(asked[1].take()->total == 800'000);
  CHECK(asked[2].take().error().code() == coppice::errc::limit);
  CHECK(asked[3].take()->total == 900'000);
}

TEST_CASE("the file that the first release with a store has written is read by every later one") {
  const std::filesystem::path copy = std::filesystem::temp_directory_path() / "golden-store.db";
  std::filesystem::copy_file(source_path("tests/store/golden/store-1.db"), copy,
                             std::filesystem::copy_options::overwrite_existing);
  {
    auto file = coppice::store::sqlite_file::open(copy, 0ms);
    REQUIRE(file);
    coppice::store::table all;
    for (const char* key : {"s/accounts/a", "s/accounts/b%2F%25"}) {
      const auto found = (*file)->read({key});
      REQUIRE(found);
      CHECK(found->version == (key[11] == 'a' ? 3 : 2));
      all.write({key, 0, found->value});
    }
    CHECK(ask<first>(all, 1)->total == 43);
  }
  std::filesystem::remove(copy);
}

namespace {

/// A node of a cluster: what it writes has been used by several.
struct member : stage {
  using types = of<first>;
  coppice::ref<types::add, types::drop> accounts;
  /// `life`: beyond all numbers that its node's asks have had.
  explicit member(std::uint64_t life) {
    coppice::detail::node_context& context =
        coppice::detail::context_of(coppice::detail::core_of(run.system()));
    context.nodes = 3;
    context.node = "alpha";
    context.last_request_id = life;
    store.holds = false;
  }
  void begin() {
    plant([&](coppice::children& c) { accounts = c.keyed<types::account>("accounts"); });
  }
};
const std::string second_golden = source_path("tests/store/golden/store-2.db");

}  // namespace

TEST_CASE("a record of a cluster says who has asked, also when its state was erased") {
  member m{1'000};
  m.begin();
  CHECK(m.run.ask(m.accounts, member::types::add{"a", 42})->total == 42);
  CHECK(m.run.ask(m.accounts, member::types::add{"b", 1})->total == 1);
  m.run.send(m.accounts, member::types::drop{"b"});
  m.run.run_until_idle();
  const auto& all = m.store.all.all();
  REQUIRE(all.size() == 4);
  CHECK(all.at("s/accounts/a").value[0] == 2);
  CHECK(all.at("s/accounts/b").value[0] == 3);
  const char* const anew = std::getenv("COPPICE_REGENERATE");
  if (!anew || *anew != '1') return;
  std::filesystem::remove(second_golden);
  const auto file = coppice::store::sqlite_file::open(second_golden, 0ms);
  for (const auto& [key, record] : all) {
    const coppice::store::change c{key, 0, record.value};
    REQUIRE((*file)->write({&c, 1}));
  }
}

TEST_CASE("records of a cluster are read by every later one, and by a program alone") {
  const std::filesystem::path copy = std::filesystem::temp_directory_path() / "golden-store-2.db";
  std::filesystem::copy_file(second_golden, copy,
                             std::filesystem::copy_options::overwrite_existing);
  coppice::store::table kept;
  {
    const auto file = coppice::store::sqlite_file::open(copy, 0ms);
    REQUIRE(file);
    for (const char* key : {"s/accounts/a", "s/accounts/b"}) {
      const auto found = (*file)->read({key});
      REQUIRE(found);
      REQUIRE(found->version > 0);
      kept.write({key, 0, found->value});
    }
  }
  std::filesystem::remove(copy);
  member m{2'000};
  m.store.all = kept;
  m.begin();
  CHECK(m.run.ask(m.accounts, member::types::add{"a", 1})->total == 43);
  CHECK(m.run.ask(m.accounts, member::types::add{"b", 1})->total == 1);
  CHECK(ask<first>(kept, 1)->total == 43);
}
