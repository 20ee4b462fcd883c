// SPDX-License-Identifier: BSD-3-Clause
// Something that all nodes need, and that is none of theirs, is away for a while.
#include <coppice/runtime/testing/simulation.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

using namespace coppice;
using namespace coppice::testing;
using namespace std::chrono_literals;

namespace {

struct page {
  int number = 0;
};
struct fetch {
  static constexpr std::string_view name = "away.fetch";
  int number = 0;
  using reply = page;
};

/// A client of the store, as libraries make them: it throws when it cannot connect, and when the
/// connection is lost.
class client : public actor<fetch> {
 public:
  explicit client(const bool* there) : there_(*there) { reach(); }
  page on(const fetch& f) {
    reach();
    return {f.number};
  }

 private:
  void reach() const {
    if (!there_) throw std::runtime_error("connection refused");
  }
  const bool& there_;
};

/// Three nodes, each with a client of one store.
struct service {
  service() : run(options()) {
    run.start();
    REQUIRE(run.advance_until([&] { return run.all_up(); }, 10s));
  }
  simulation_options options() {
    simulation_options o;
    o.seed = 1;
    o.nodes = {"alpha", "beta", "gamma"};
    o.on_start = [this](simulated_node& n) {
      trees[n.index()] = std::make_unique<supervised_tree>(n.system(), "shop", [this](children& s) {
        s.intensity(0, 1s);  // not one restart is free
        s.add<client>({.id = "client", .backoff = {}, .park = true}, &there);
      });
      n.plant(trees[n.index()]->root());
    };
    o.on_end = [this](simulated_node& n) { trees[n.index()].reset(); };
    return o;
  }

  /// From each node to each other one's client.
  void ask_all() {
    for (std::size_t from = 0; from < run.size(); ++from)
      for (std::size_t to = 0; to < run.size(); ++to)
        if (from != to)
          asked.push_back(run[from].run().begin_ask(
              run[from].cluster().at<fetch>(run[to].name() + ":/shop/client").value(), fetch{1},
              2s));
  }
  /// How many asks since the last call were answered with a page; the others have ended too.
  std::size_t served() {
    std::size_t pages = 0;
    for (auto& each : asked) {
      REQUIRE(each.answered());
      pages += each.take() ? 1 : 0;
    }
    asked.clear();
    return pages;
  }

  bool there = true;
  std::vector<std::unique_ptr<supervised_tree>> trees{3};
  std::vector<executor::question<fetch>> asked;
  simulation run;
};

}  // namespace

TEST_CASE("what all nodes need is away for a while: none ends, each ask does, and all come back") {
  for (const auto time : {1s, 10s, 60s}) {
    CAPTURE(time.count());
    service s;
    s.ask_all();
    s.run.advance(3s);
    CHECK(s.served() == 6);

    s.there = false;
    for (auto left = std::chrono::milliseconds{time}; left > 0ms; left -= 500ms) {
      s.ask_all();
      s.run.advance(500ms);
    }
    CHECK_FALSE(s.trees[0]->missing().empty());
    s.there = true;
    s.run.advance(retry_options{}.max_delay);
    CHECK(s.served() < 12 * static_cast<std::size_t>(time.count()));
    for (const auto& tree : s.trees) {
      CHECK_FALSE(tree->ended());
      CHECK(tree->missing().empty());
    }
    s.ask_all();
    s.run.advance(3s);
    CHECK(s.served() == 6);
  }
}
