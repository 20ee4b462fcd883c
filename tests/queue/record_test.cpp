// SPDX-License-Identifier: BSD-3-Clause
// What a queue writes is read by every later build.
#include "durable_stage.hpp"
#include "folders.hpp"

#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>

#include <cstdlib>
#include <filesystem>
#include <set>

using namespace groups_tools;
using namespace coppice;

namespace {

struct job {
  static constexpr std::string_view name = "test.job";
  int number = 0;
  std::string text{};
  using reply = done;
};

/// Fails what is odd, if it is told to.
class worker : public actor<job> {
 public:
  worker(std::set<int>* handled, bool fails) : handled_(handled), fails_(fails) {}
  result<done> on(const job& j) {
    if (fails_ && j.number % 2) return fail("it is odd");
    handled_->insert(j.number);
    return done{};
  }

 private:
  std::set<int>* handled_;
  bool fails_;
};

const std::string golden = source_path("tests/store/golden/store-3.db");

}  // namespace

TEST_CASE("a queue's records are blocks of events, those that have failed, and letters") {
  stage s;
  s.store.write_always();
  std::set<int> handled;
  ref<job> one, two;
  const retry_options never{.initial_delay = 1h, .max_delay = 1h, .max_attempts = 20};
  s.plant([&](children& all) {
    const ref<job> to{all.add<worker>("worker", &handled, true)};
    one = all.queue({.id = "one", .retry = never, .time_to_live = 24h * 3'650}, to);
    two = all.queue({.id = "two", .retry = {1s, 1s, 1}, .time_to_live = 24h * 3'650}, to);
  });
  const auto pause = detail_ref::make<ref<detail::queue_call>>(detail_ref::get(one));
  for (int i = 1; i <= 3; ++i) REQUIRE(s.run.ask(one, job{i, "aside"}));
  REQUIRE(s.run.ask(two, job{5, "dead"}));
  REQUIRE(s.run.ask(pause, detail::queue_call{0, detail::queue_call::verb::pause}));
  for (int i = 11; i <= 14; ++i) REQUIRE(s.run.ask(one, job{i, "waits"}));
  s.run.run_until_idle();
  std::map<char, int> kinds;
  for (const auto& [key, record] : s.store.all.all())
    if (key.starts_with("q/")) {
      ++kinds[key[key.find('/', key.find('/', 2) + 1) + 1]];
      CHECK(static_cast<unsigned char>(record.value[0]) >= 0x90);
    }
  CHECK(kinds['t'] == 2);
  CHECK(kinds['d'] == 1);
  CHECK(kinds['e'] >= 1);
  const char* const anew = std::getenv("COPPICE_REGENERATE");
  if (!anew || *anew != '1') return;
  std::filesystem::remove(golden);
  const auto file = store::sqlite_file::open(golden, 0ms);
  for (const auto& [key, record] : s.store.all.all()) {
    const store::change c{key, 0, record.value};
    REQUIRE((*file)->write({&c, 1}));
  }
}

TEST_CASE("events that an earlier build has written down are handled") {
  const std::filesystem::path copy = std::filesystem::temp_directory_path() / "golden-store-3.db";
  std::filesystem::copy_file(golden, copy, std::filesystem::copy_options::overwrite_existing);
  stage s;
  {
    const auto file = store::sqlite_file::open(copy, 0ms);
    REQUIRE(file);
    const auto all = (*file)->read({{}, 1'000, "a", "z"});
    REQUIRE(all);
    for (const store::piece& p : all->rows) s.store.all.write({p.key, 0, p.value});
  }
  std::filesystem::remove(copy);
  s.store.write_always();
  std::set<int> handled;
  ref<job> one, two;
  s.plant([&](children& all) {
    const ref<job> to{all.add<worker>("worker", &handled, false)};
    one = all.queue({.id = "one", .time_to_live = 24h * 3'650}, to);
    two = all.queue({.id = "two", .time_to_live = 24h * 3'650}, to);
  });
  const auto calls = [](const ref<job>& q) {
    return detail_ref::make<ref<detail::queue_call>>(detail_ref::get(q));
  };
  REQUIRE(s.run.ask(calls(one), detail::queue_call{0, detail::queue_call::verb::resume}));
  for (std::uint32_t lane = 0; lane < 32; ++lane)
    REQUIRE(s.run.ask(calls(two), detail::queue_call{lane, detail::queue_call::verb::retry}));
  s.run.advance(61min);  // the pause of those that had failed
  CHECK(handled == std::set{1, 3, 5, 11, 12, 13, 14});
}
