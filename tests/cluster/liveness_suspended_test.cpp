// SPDX-License-Identifier: BSD-3-Clause
#include "local_cluster.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <atomic>
#include <mutex>
#include <string_view>
#include <utility>

using namespace coppice;
using namespace std::chrono_literals;
using local::eventually;

namespace {

/// Two nodes; the machine of alpha can be suspended: its timers stand still meanwhile, what it
/// takes for the time does not.
struct two_machines {
  std::atomic<std::chrono::milliseconds> slept{0s};
  std::function<void(cluster_options&)> adjust{[this](cluster_options& o) {
    if (o.node != "alpha") return;
    o.timers = [] { return std::chrono::steady_clock::now(); };
    o.now = [this] { return std::chrono::steady_clock::now() + slept.load(); };
  }};
};

}  // namespace

TEST_CASE("a node whose machine was suspended knows it, and does not blame its peers") {
  two_machines on;
  local::cluster c{2, on.adjust};
  REQUIRE(c.all_up());
  on.slept = 3'600s;
  CHECK(eventually([&] { return c[0].logged("the pause does not count as peer silence"); }));
  CHECK(c.all_up());
  CHECK_FALSE(c[0].logged("node beta is unreachable"));
}

TEST_CASE("a node whose machine was suspended goes on looking for its peers") {
  two_machines on;
  const local::folder home;
  std::vector<cluster_options::entry> seen;
  for (const char* name : {"alpha", "beta"})
    seen.push_back({name, "", {}, "unix:" + (home.path / name).string(), ""});
  // Where beta looks for alpha nobody is: they meet if alpha finds beta.
  auto elsewhere = seen;
  elsewhere[0].address += ".here";
  local::node alpha{elsewhere, "alpha", on.adjust};
  alpha.shell().start().value();
  on.slept = 3'600s;
  REQUIRE(eventually([&] { return alpha.logged("the pause does not count as peer silence"); }));
  local::node beta{seen, "beta", {}};
  beta.shell().start().value();
  CHECK(eventually([&] { return alpha.opinion_of("beta") == opinion::up; }));
}

// On a busy machine it warned of each moment without a processor.
TEST_CASE("a node that did not run for less than a second says so for debugging only") {
  two_machines on;
  std::mutex guard;
  std::vector<std::pair<cluster_options::weight, long>> pauses;  // in milliseconds
  local::cluster c{2, [&](cluster_options& o) {
                     on.adjust(o);
                     o.log = [&](cluster_options::weight how, const std::string& text) {
                       constexpr std::string_view words = "did not run for ";
                       const auto at = text.find(words);
                       if (at == std::string::npos) return;
                       std::lock_guard lock{guard};
                       pauses.emplace_back(how, std::stol(text.substr(at + words.size())));
                     };
                   }};
  REQUIRE(c.all_up());
  const auto seen = [&](bool short_one) {
    std::lock_guard lock{guard};
    return std::any_of(pauses.begin(), pauses.end(),
                       [&](const auto& p) { return (p.second < 1'000) == short_one; });
  };
  // On a machine that is busy itself a short pause may become a long one.
  for (int i = 0; i < 20 && !seen(true); ++i) {
    on.slept = on.slept.load() + 500ms;
    tools::holds_within([&] { return seen(true); }, {.limit = 3s});
  }
  CHECK(seen(true));
  on.slept = on.slept.load() + 5s;
  CHECK(eventually([&] { return seen(false); }));
  std::lock_guard lock{guard};
  for (const auto& [how, ms] : pauses)
    CHECK(how == (ms < 1'000 ? cluster_options::weight::debug : cluster_options::weight::warning));
}

TEST_CASE("a node without others says nothing of its pauses") {
  two_machines on;
  const local::folder home;
  local::node alone{
      {{"alpha", "", {}, "unix:" + (home.path / "alpha").string(), ""}}, "alpha", on.adjust};
  on.slept = 3'600s;
  alone.shell().start().value();
  alone.shell().stop(20s);  // it has looked at the time by then
  CHECK(alone.shell().has_left());
  CHECK_FALSE(alone.logged("did not run for"));
}
