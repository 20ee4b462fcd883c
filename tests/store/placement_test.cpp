// SPDX-License-Identifier: BSD-3-Clause
// Where keys live among shards, and how reads and changes are divided.
#include <coppice/runtime/store/shards/merged_read_private.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/runtime/store/shards/silence_detector_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <fstream>
#include <random>
#include <string>
#include <vector>

#include "folders.hpp"

using namespace coppice::store;

namespace {

record read_merged(const std::array<table, 3>& shards, const look& question) {
  merged_read merge{question, shards.size()};
  for (std::size_t i = 0; !merge.is_complete(); i = (i + 1) % shards.size())
    if (const auto next = merge.question(i)) merge.take(i, shards[i].read(*next));
  return merge.finish();
}

std::string summary_of(const record& found) {
  std::string text = std::to_string(found.value.size());
  for (const piece& row : found.rows)
    text += ' ' + row.key + '=' + std::to_string(row.value.size());
  return text;
}

int intervals_until_silent(silence_detector& detector) {
  REQUIRE(detector.on_interval());
  int count = 0;
  for (; !detector.is_silent(); ++count) REQUIRE_FALSE(detector.on_interval());
  return count;
}

}  // namespace

TEST_CASE("keys stay on the shards that the golden file lists") {
  std::ifstream file{source_path("tests/store/golden/placement.txt")};
  int keys = 0;
  for (std::string key; file >> key; ++keys)
    for (const std::size_t count : {2U, 3U, 4U, 16U}) {
      std::size_t expected = count;
      file >> expected;
      CHECK_MESSAGE(shard_of(key, {}, count) == expected, key);
    }
  CHECK(keys == 19);
  CHECK(owner_of("n/accounts/0000000000000001/xa/b", "a/b") == "s/accounts/a%2Fb");
}

TEST_CASE("partitions are spread exactly, and keys with a pattern evenly") {
  std::array<int, 4> partitions{}, keys{};
  for (int i = 0; i < 32; ++i) ++partitions[shard_of_record("s/jobs/" + std::to_string(i), 4)];
  CHECK(partitions == std::array{8, 8, 8, 8});
  for (int i = 0; i < 8'000; ++i) ++keys[shard_of_record("s/a/" + std::to_string(i * 400), 4)];
  CHECK(std::ranges::max(keys) < 2'150);
}

TEST_CASE("a scan within one actor or within the home's rows needs one shard") {
  const std::size_t own = shard_of_record("s/jobs/5", 16);
  CHECK(shard_of_range("q/jobs/5/", "q/jobs/50", 16) == own);
  CHECK(shard_of_range("m/jobs%2Flog/5/a", "m/jobs%2Flog/5/b", 16) == own);
  CHECK(shard_of_range("c/", "c0", 16) == home_shard);
  CHECK_FALSE(shard_of_range("q/jobs/5/", "q/jobs0", 16));
  CHECK_FALSE(shard_of_range("q/jobs/z/", "q/jobs/z0", 16));
  CHECK_FALSE(shard_of_range("s/jobs/5", "s/jobs/6", 16));
  CHECK_FALSE(shard_of_range("k/jobs/", "k/jobs0", 16));
}

TEST_CASE("only deletions without a record may span shards") {
  const std::vector<piece> deletions{{"q/jobs/0/e/1", {}}, {"q/jobs/1/e/1", {}}};
  const auto parts = place({"u/news/jobs", 0, {}, false, deletions}, 2).value();
  REQUIRE(parts.size() == 2);
  CHECK(parts[0].shard == home_shard);
  for (const placed_change& part : parts)
    CHECK(shard_of(part.what.pieces.at(0).key, {}, 2) == part.shard);
  CHECK(place({"s/jobs/0", 7, "x", false, deletions}, 2).error().code() == coppice::errc::invalid);
  CHECK_FALSE(place({"s/jobs/0", 0, {}, false, {{"q/jobs/1/e/1", "x"}}}, 2));
  CHECK(place({"k", 0, {}, false, {{"k/jobs/1", {}}}}, 3).value().size() == 3);
  CHECK(place({"k", 0, {}, false, {{"k/jobs/1", "x"}}}, 3).value().size() == 1);
}

TEST_CASE("a merged read returns what a single store would, also around large rows") {
  for (unsigned seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    const auto any_key = [&random] { return "s/a/" + std::to_string(random() % 80); };
    table single;
    std::array<table, 3> shards;
    for (int i = 0; i < 40; ++i) {
      const std::size_t size = random() % 8 == 0 ? random() % (max_row_bytes * 5 / 4) : 9;
      const change put{any_key(), 0, std::string(1 + size, 'x')};
      single.write(put);
      shards[shard_of(put.key, {}, 3)].write(put);
    }
    for (int i = 0; i < 20; ++i) {
      const look question{any_key(), static_cast<std::uint32_t>(random() % 30), any_key(), "s0",
                          random() % 4 == 0};
      CHECK(summary_of(read_merged(shards, question)) == summary_of(single.read(question)));
    }
  }
}

TEST_CASE("a catalog row that several shards have is returned once") {
  std::array<table, 3> shards;
  shards[1].write({"k/a/1", 0, "x"});
  shards[2].write({"k/a/1", 0, "xx"});
  shards[2].write({"k/a/2", 0, "xxx"});
  CHECK(summary_of(read_merged(shards, {{}, 2, "k/", "k0"})) == "0 k/a/1=1 k/a/2=3");
}

TEST_CASE("a slow shard gets more time, until it is fast again") {
  silence_detector detector;
  CHECK(intervals_until_silent(detector) == 2);
  detector.on_answer();
  CHECK(intervals_until_silent(detector) == 4);
  detector.on_answer();
  REQUIRE(detector.on_interval());
  detector.on_answer();
  CHECK(intervals_until_silent(detector) == 2);
}
