// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <atomic>

using namespace std::chrono_literals;

namespace {

struct total {
  int visits = 0;
};
struct visit {
  std::string page;
  int crash = 0;
  static constexpr auto key = &visit::page;
  using reply = total;
};
class page : public coppice::durable<total, visit> {
 public:
  total on(const visit& v) {
    ++change().visits;
    if (v.crash) throw std::runtime_error{"a crash"};
    return state();
  }
};

/// A system with a store in memory.
struct house {
  coppice::system home;
  coppice::store::address store = home.spawn<coppice::store::memory_engine>({.id = "store"});
  explicit house(coppice::system_options options = {}) : home(options) {
    coppice::detail::durable_registry::of(coppice::detail::core_of(home)).open_store = [this] {
      return coppice::store::address{store};
    };
  }
};

}  // namespace

TEST_CASE("a durable actor goes on where it stopped") {
  house h;
  for (int life = 0; life < 3; ++life) {
    coppice::ref<visit> pages;
    coppice::supervised_tree site{
        h.home, "site", [&](coppice::children& all) { pages = all.keyed<page>("pages"); }};
    REQUIRE(site.wait_until_up(5s));
    coppice::outside here{h.home};
    for (int i = 1; i <= 10; ++i) {
      const auto now = here.ask(pages, visit{"/home"}, 5s);
      REQUIRE(now);
      CHECK(now->visits == 10 * life + i);
    }
    CHECK(here.ask(pages, visit{"/other"}, 5s)->visits == life + 1);
    REQUIRE(site.stop(5s));
  }
}

TEST_CASE("a handler that throws has changed nothing, and the next event finds the actor again") {
  house h;
  coppice::ref<visit> pages;
  coppice::supervised_tree site{h.home, "site",
                                [&](coppice::children& all) { pages = all.keyed<page>("pages"); }};
  REQUIRE(site.wait_until_up(5s));
  coppice::outside here{h.home};
  CHECK(here.ask(pages, visit{"/home"}, 5s)->visits == 1);
  CHECK(here.ask(pages, visit{"/home", 1}, 5s).error().code() == coppice::errc::crashed);
  CHECK(here.ask(pages, visit{"/home"}, 5s)->visits == 2);
  site.stop(5s);
}

namespace {

struct record_line {};

void compute(int steps) {
  for (std::atomic<int> i{0}; i < steps;) ++i;
}

class audited_page : public coppice::durable<total, visit> {
 public:
  explicit audited_page(coppice::ref<record_line> audit) : audit_(std::move(audit)) {}
  total on(const visit&) {
    compute(1'000'000);
    for (int i = 0; i < 200; ++i) send(audit_, record_line{});
    return {++change().visits};
  }

 private:
  coppice::ref<record_line> audit_;
};

struct auditor : coppice::actor<record_line> {
  void on(record_line) { compute(1'000); }
};

}  // namespace

TEST_CASE("a cheaper receiver keeps up when the sends of many turns are released together") {
  house h{{.workers = 1, .spare_workers = 0}};
  coppice::ref<visit> pages;
  coppice::supervised_tree site{h.home, "site", [&](coppice::children& all) {
                                  pages =
                                      all.keyed<audited_page>("pages", all.add<auditor>("auditor"));
                                }};
  REQUIRE(site.wait_until_up(1min));
  coppice::outside here{h.home};
  for (int i = 0; i < 100; ++i) here.send(pages, visit{std::to_string(i)});
  for (int i = 0; i < 100; ++i) REQUIRE(here.ask(pages, visit{std::to_string(i)}, 2min));
  CHECK(h.home.dead_letters() == coppice::dead_letter_counts{});
  REQUIRE(site.stop(1min));
}
