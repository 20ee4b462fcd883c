// SPDX-License-Identifier: BSD-3-Clause
// The step for `char` keys in docs/operating/old-data.md. Release 0.5 wrote the golden rows,
// when this file was compiled against it with -funsigned-char -DWRITE_GOLDEN_ROWS.
#include "golden_rows.hpp"

#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/table.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

namespace char_keys {

using namespace coppice;
using namespace std::chrono_literals;

template <class Character>
struct shelf_state {
  Character grade = 0;
  int additions = 0;
};
struct totals {
  int additions = 0, in_bin = 0;
};
template <class Character>
struct add {
  static constexpr std::string_view name = "shelves.add";
  Character shelf = 0, request = 0;
  static constexpr auto key = &add::shelf;
  static constexpr auto idempotency_key = &add::request;
  using reply = totals;
};

template <class Character>
struct shelf : durable<shelf_state<Character>, add<Character>> {
  static constexpr table<Character, int> bins{.name = "bins"};
  static constexpr auto collections = std::tuple{bins};
  task<totals> on(const add<Character>& request) {
    auto reading = bins.get(*this, request.shelf);
    const std::optional<int> before = co_await reading;
    const int in_bin = before.value_or(0) + 10;
    bins.put(*this, request.shelf, in_bin);
    this->change().grade = request.shelf;
    co_return totals{++this->change().additions, in_bin};
  }
};

constexpr const char* golden_file = "unsigned-char-rows.txt";

template <class Character>
struct warehouse {
  warehouse() {
#ifndef WRITE_GOLDEN_ROWS
    golden_rows::load(store.records(), golden_file);
#endif
    store.connect(run);
    tree.emplace(run.system(), "warehouse", [this](children& top) {
      shelves = top.keyed<shelf<Character>>("shelves");
      by_grade = top.index<shelf<Character>, &shelf_state<Character>::grade>("by-grade", shelves);
    });
    run.advance(15s);
  }
  totals add_to_200(Character request) {
    return run.ask(shelves, add<Character>{200, request}).value();
  }

  testing::memory_store store;
  testing::executor run;
  keyed_ref<shelf<Character>> shelves;
  index_ref by_grade;
  std::optional<supervised_tree> tree;
};

#ifdef WRITE_GOLDEN_ROWS
TEST_CASE_FIXTURE(warehouse<char>, "two additions are stored") {
  CHECK(add_to_200(201).additions == 1);
  CHECK(add_to_200(202).additions == 2);
  golden_rows::save(store.records(), golden_file);
}
#else
TEST_CASE_FIXTURE(warehouse<unsigned char>, "unsigned char finds what 0.5 stored under char keys") {
  const find_keys query{.equal = {static_cast<unsigned char>(200)}};
  CHECK(run.ask(by_grade, query).value().keys == std::vector<std::string>{"200"});
  CHECK_MESSAGE(add_to_200(201).additions == 1, "a repeat gets the stored reply");
  const totals next = add_to_200(203);
  CHECK(next.additions == 3);
  CHECK(next.in_bin == 30);
}

TEST_CASE_FIXTURE(warehouse<char>, "an unchanged char key names another actor than it did in 0.5") {
  CHECK(add_to_200(203).additions == 1);
}
#endif

}  // namespace char_keys
