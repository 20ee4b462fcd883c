// SPDX-License-Identifier: BSD-3-Clause
#include <any>
#include <array>
#include <atomic>
#include <deque>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include <doctest/doctest.h>
#include <coppice/actors/outside.hpp>

#include "eventually.hpp"
#include "tools.hpp"

using namespace coppice;
using detail::can_weigh;
using detail::held_by;

namespace {

struct plain {
  int number;
  std::array<double, 4> values;
};
struct pointing {
  ref<plain> to;
  std::shared_ptr<std::string> text;
};
struct large {
  std::array<char, 2'000> content;
};
struct document {
  std::string name;
  std::vector<std::byte> content;
};
struct upload {
  int number;
  document what;
};
/// Each holds what cannot be told apart into fields, or not easily.
struct with_union {
  union {
    int number;
    double real;
  };
  std::string text;
};
struct with_late_union {
  std::string text;
  union {
    int number;
    double real;
  };
};
struct with_anonymous_struct {
  std::string text;
  __extension__ struct {
    int x, y;
  };
};
struct with_bits {
  unsigned small : 3;
  unsigned other : 5;
  std::string text;
};
struct with_array {
  std::string texts[3];
};
struct based : document {
  int number;
};
struct with_anything {
  std::any any;
  std::function<void()> call;
  std::filesystem::path path;
  std::string text;
};
struct odd {
  with_union first;
  with_bits second;
  with_array third;
  based fourth;
  with_anything fifth;
  with_late_union sixth;
  with_anonymous_struct seventh;
};
struct chain {
  std::string text;
  std::vector<chain> next;
};

const std::string kilobyte(1'000, 'x');

/// Counts how often somebody looks into one of these.
std::size_t looks = 0;
struct counting {
  using value_type = std::string;
  explicit counting(std::size_t n) : texts(n, kilobyte) {}
  auto begin() const { return ++looks, texts.begin(); }
  auto end() const { return texts.end(); }
  std::size_t size() const { return texts.size(); }
  std::vector<std::string> texts;
};

bool about(std::size_t seen, std::size_t expected) {
  return seen >= expected && seen <= expected + expected / 10 + 100;
}

}  // namespace

TEST_CASE("only events that own memory, or are large themselves, can weigh anything") {
  CHECK_FALSE(can_weigh<plain>());
  CHECK_FALSE(can_weigh<pointing>());
  CHECK(can_weigh<large>());
  CHECK(can_weigh<document>());
  CHECK(can_weigh<upload>());
  CHECK_FALSE(can_weigh<odd>());  // nobody can look into it
}

TEST_CASE("an event holds its texts and containers, and what is in them") {
  CHECK(held_by(plain{}) == 0);
  CHECK(about(held_by(kilobyte), 1'000));
  CHECK(about(held_by(upload{1, {kilobyte, std::vector<std::byte>(2'000)}}), 3'000));
  CHECK(about(held_by(std::vector<std::string>(3, kilobyte)), 3'000));
  CHECK(about(held_by(std::array<std::string, 3>{kilobyte, kilobyte, kilobyte}), 3'000));
  CHECK(about(held_by(std::deque<std::uint64_t>(1'000)), 8'000));
  CHECK(about(held_by(std::vector<bool>(80'000)), 10'000));
  CHECK(about(held_by(std::map<int, std::string>{{1, kilobyte}, {2, kilobyte}}), 2'000));
  CHECK(about(held_by(std::multimap<int, std::string>{{1, kilobyte}, {1, kilobyte}}), 2'000));
  CHECK(about(held_by(std::optional<std::string>{kilobyte}), 1'000));
  CHECK(held_by(std::optional<std::string>{}) == 0);
  CHECK(about(held_by(std::variant<int, std::string>{kilobyte}), 1'000));
  CHECK(about(held_by(std::tuple<int, std::string>{1, kilobyte}), 1'000));
  CHECK(held_by(std::make_shared<std::string>(kilobyte)) == 0);
}

TEST_CASE("what cannot be looked into counts for nothing, and compiles") {
  CHECK(about(held_by(with_bits{1, 2, kilobyte}), 1'000));
  CHECK(about(held_by(with_anything{{}, {}, "a path", kilobyte}), 1'000));
  CHECK(held_by(with_union{{1}, kilobyte}) == 0);
  CHECK(held_by(with_late_union{kilobyte, {1}}) == 0);
  CHECK(held_by(with_anonymous_struct{kilobyte, {1, 2}}) == 0);
  CHECK(held_by(with_array{{kilobyte, kilobyte, kilobyte}}) == 0);
  CHECK(held_by(based{{kilobyte, {}}, 1}) == 0);
  CHECK(held_by(odd{}) < 1'000);
}

TEST_CASE("of many elements only some are looked into, and the others count as much") {
  CHECK(about(held_by(std::vector<std::string>(10'000, kilobyte)), 10'300'000));
  CHECK(about(held_by(std::vector<counting>(5'000, counting{3})), 15'500'000));
  CHECK(looks == detail::elements_weighed);
}

TEST_CASE("an event that holds its own kind is looked into to a bounded depth") {
  chain all{kilobyte, {}};
  for (int i = 1; i < 1'000; ++i) {
    chain above{kilobyte, {}};
    above.next.push_back(std::move(all));
    all = std::move(above);
  }
  const std::size_t held = held_by(all);
  CHECK(held > 100'000);
  CHECK(held < 1'000'000);
}

namespace {

struct export_all {
  using reply = std::string;
};
constexpr int replies = 50;
struct reply_counts {
  std::atomic<int> made, taken, most_untaken;
};
struct exporter : actor<export_all> {
  explicit exporter(reply_counts* to) : counts(*to) {}
  std::string on(const export_all&) {
    counts.most_untaken = std::max(counts.most_untaken.load(), ++counts.made - counts.taken);
    return std::string(1'000'000, 'x');
  }
  reply_counts& counts;
};
struct import_from {
  ref<export_all> source;
};
struct importer : actor<import_from> {
  explicit importer(reply_counts* to) : counts(*to) {}
  void on(const import_from& x) {
    for (int i = 0; i < replies; ++i)
      ask(x.source, export_all{}, std::chrono::minutes{1}).then([this](const result<std::string>&) {
        ++counts.taken;
      });
  }
  reply_counts& counts;
};

}  // namespace

TEST_CASE("large replies do not pile up before their caller runs" *
          doctest::test_suite("real_time")) {
  reply_counts counts;
  coppice::system actors{{.workers = 1}};
  const auto from = actors.spawn<exporter>({.id = "exporter"}, &counts);
  const auto to = actors.spawn<importer>({.id = "importer"}, &counts);
  outside{actors}.send(to, import_from{from});
  REQUIRE(tools::eventually([&counts] { return counts.taken == replies; }));
  CHECK(counts.most_untaken.load() < replies / 2);
}
