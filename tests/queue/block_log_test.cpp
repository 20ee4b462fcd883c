// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/queue/detail/block_log.hpp>

#include <doctest/doctest.h>

#include <map>
#include <optional>
#include <random>
#include <string>

using namespace coppice::detail;

namespace {

/// What an engine has written, and what its lane's record says.
struct disk {
  std::map<std::string, std::string> records;
  number_set gone;

  void write(const block_log::pieces& all) {
    for (const auto& p : all) {
      if (p.value.empty()) records.erase(p.key);
      else records[p.key] = p.value;
    }
  }
  /// As a lane does that is opened anew.
  std::map<std::uint64_t, event_row> open(block_log& engine) const {
    std::map<std::uint64_t, event_row> found;
    for (const auto& [key, value] : records)
      if (key.starts_with("q/i/"))
        engine.open(std::stoull(key.substr(4), nullptr, 16), value,
                    [&](const event_row& e) { found[e.number] = e; });
    return found;
  }
};

std::string body_of(std::uint64_t n) {
  return std::to_string(n) + std::string(n % 17 == 0 ? 90'000 : n % 300, 'x');
}

}  // namespace

TEST_CASE("what is put can be taken until it is confirmed, over all restarts") {
  for (unsigned seed = 1; seed <= 30; ++seed) {
    std::mt19937 random{seed};
    disk d;
    std::optional<block_log> engine;
    engine.emplace("q/", d.gone);
    std::map<std::uint64_t, std::uint32_t> open;  // and their keys
    std::uint64_t last = 0;
    const auto taken = [&](std::uint64_t n) {
      block_log::taken t;
      block_log::pieces anew;
      if (!engine->take(n, t)) {
        const std::string key = engine->where(n);
        REQUIRE(d.records.contains(key));
        engine->has_read(d.records[key], anew);
        d.write(anew);
        REQUIRE(engine->take(n, t));
      }
      CHECK(t.event.number == n);
      REQUIRE(t.event.body == body_of(n));
    };
    for (int step = 0; step < 600; ++step) {
      block_log::pieces written;
      for (auto n = random() % 20; n > 0; --n) {
        const std::string body = body_of(++last);
        const auto key = static_cast<std::uint32_t>(random() % 5);
        engine->enqueue({last, key, 7, 1, body});
        open[last] = key;
      }
      CHECK((engine->first_uncommitted() != 0) == (engine->uncommitted() != 0));
      engine->commit(written);
      d.write(written);
      CHECK(engine->first_uncommitted() == 0);
      for (auto n = random() % 22; n > 0 && !open.empty(); --n) {
        // Mostly the oldest, and now and then any other.
        auto at = random() % 4 ? open.begin() : open.lower_bound(random() % (last + 1));
        if (at == open.end()) at = open.begin();
        taken(at->first);
        written.clear();
        engine->acknowledge(at->first, written);
        d.write(written);
        open.erase(at);
      }
      if (const std::string key = engine->with_gaps(); !key.empty()) {
        written.clear();
        const std::size_t before = d.gone.ranges.size();
        engine->has_read(d.records[key], written);
        d.write(written);
        CHECK(d.gone.ranges.size() < before);
      }
      if (random() % 50) continue;
      engine.emplace("q/", d.gone);
      const auto found = d.open(*engine);
      REQUIRE(found.size() == open.size());
      for (const auto& [n, key] : open) {
        REQUIRE(found.contains(n));
        CHECK(found.at(n).key == key);
        CHECK(found.at(n).born == 7);
      }
    }
    for (const auto& [n, key] : std::exchange(open, {})) {
      block_log::pieces written;
      engine->acknowledge(n, written);
      d.write(written);
    }
    CHECK(d.records.empty());
    CHECK(d.gone.ranges.empty());
  }
}
