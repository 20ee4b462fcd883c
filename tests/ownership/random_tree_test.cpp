// SPDX-License-Identifier: BSD-3-Clause
// Ownership under random faults, below each kind of parent. COPPICE_SEED replays a seed.
#include "eventually.hpp"
#include "ports.hpp"
#include "random_family.hpp"
#include "seeds.hpp"

#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <array>
#include <optional>

using namespace coppice;
using namespace random_family;
using namespace std::chrono_literals;

namespace {

enum parent_kind : std::uint8_t { plain, keyed, replica, single, connected, kinds };

/// The parents that the test stirs, each kind with its own census.
struct population : supervision_observer {
  void set(parent_kind kind, ref<stir> to) {
    const std::lock_guard lock{mutex};
    parents.at(kind) = std::move(to);
  }
  ref<stir> any(std::uint64_t choice) {
    const std::lock_guard lock{mutex};
    return parents.at(choice % kinds);
  }
  void on_stuck(const std::string&) noexcept override { is_stuck = true; }

  /// Sends a request, whose reply or refusal must arrive.
  void stir_once(actor_runtime& home, std::mt19937_64& random) {
    ++unanswered;
    const ref<stir> to = any(random());
    outside{home}.ask(to, stir{random(), std::to_string(random() % 3)}, 1h,
                      [this](const result<done>&) { --unanswered; });
  }
  bool has_all_leaves() const {
    return std::ranges::all_of(counted, [](const census& c) { return c.leaves > 0; });
  }
  void check() {
    CHECK_FALSE(is_stuck);
    CHECK(has_all_leaves());
    for (census& each : counted) {
      CHECK(each.faults() == std::string{});
      CHECK(each.sent.load() == each.handled + each.dead);
    }
  }

  std::array<census, kinds> counted;
  std::atomic<int> unanswered{0};
  std::atomic<bool> is_stuck{false};
  std::mutex mutex;
  std::array<ref<stir>, kinds> parents;
};

class connection : public member<tcp::frame> {
 public:
  connection(population* all, const tcp::accepted& a)
      : member(&all->counted[connected]), socket_(a.socket) {
    all->set(connected, self());
  }
  using member::on;
  void on(const tcp::frame&) {}

 private:
  tcp::socket socket_;
};

struct hang_up {};
/// Reconnects through its restarts.
class client : public actor<tcp::frame, hang_up> {
 public:
  explicit client(std::string to) : to_(std::move(to)) {}
  task<> started() {
    auto connecting = tcp::connect(*this, {.address = to_, .delimiter = "\n"});
    const auto socket = co_await connecting;
    socket.value().write("hello");
    send_after(100ms, hang_up{});
  }
  void on(const tcp::frame&) {}
  void on(const hang_up&) { stop(); }

 private:
  std::string to_;
};

children::builder tree_of(population& all, const std::string& address) {
  return [&all, address](children& top) {
    const child_spec quick{.backoff = {1ms, 2ms, 10}};
    top.intensity(1'000'000, 1s);
    all.set(plain, top.add<member<>>("plain", &all.counted[plain]));
    // With three keys, the group also evicts parents.
    all.set(keyed, top.keyed<member<>>(group_spec{.id = "keyed", .child = quick, .most = 2},
                                       &all.counted[keyed]));
    all.set(replica, top.replicas<member<>>(group_spec{.id = "pool", .copies = 2, .child = quick},
                                            &all.counted[replica]));
    all.set(single,
            top.single<member<>>(group_spec{.id = "single", .child = quick}, &all.counted[single]));
    top.add<tcp::listener>("listener", tcp::listener_options{.address = address, .delimiter = "\n"},
                           top.dynamic<connection, tcp::accepted>("connections", &all));
    top.add<client>("client", address);
  };
}

}  // namespace

TEST_CASE("ownership holds under random faults in virtual time") {
  const seeds played{10, 300};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    CAPTURE(seed);
    population all;
    testing::executor run{seed};
    supervised_tree tree{run.system(), "app", tree_of(all, "127.0.0.1:9000"), &all};
    run.advance(50ms);
    std::mt19937_64 random{seed};
    for (int i = 0; i < 2'000; ++i) {
      all.stir_once(run.system(), random);
      for (std::uint64_t steps = random() % 8; steps > 0; --steps) run.step();
      if (random() % 8 == 0) run.advance(1ms);
    }
    if (seed % 2 == 0) {
      run.advance(3s);
      CHECK(all.unanswered.load() == 0);
    }
    CHECK_FALSE(tree.ended());
    tree.request_stop();
    run.advance(1min);
    CHECK(tree.ended());
    CHECK(all.unanswered.load() == 0);
    all.check();
  }
}

TEST_CASE("ownership holds under random faults on four workers" *
          doctest::test_suite("real_time")) {
  const seeds played{3, 30};
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    CAPTURE(seed);
    population all;
    actor_runtime home{{.workers = 4}};
    supervised_tree tree{home, "app", tree_of(all, test_ports::free_address()), &all};
    REQUIRE(tree.wait_until_up(1min));
    const tree_feed feed = tree.follow();
    std::mt19937_64 random{seed};
    for (int i = 0; i < 5'000 || (i < 500'000 && !all.has_all_leaves()); ++i) {
      all.stir_once(home, random);
      if (i % 200 == 0) tree.snapshot(1min);
      if (const auto calls = supervisor_at(all.any(random())))
        outside{home}.send(*calls, which_children{});
      REQUIRE(tools::eventually([&] { return all.unanswered < 32; }));
    }
    CHECK(tools::eventually([&] { return all.unanswered == 0; }));
    CHECK(tree.stop(2min).value().clean());
    CHECK(home.stop(1min).empty());
    all.check();
  }
}
