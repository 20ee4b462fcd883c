// SPDX-License-Identifier: BSD-3-Clause
// Channels on real workers. tests/simulation/channel_loss_test.cpp has the cases without threads.
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/base/buffer_budget_private.hpp>
#include <coppice/runtime/cluster/channel.hpp>
#include <coppice/runtime/cluster/missed_events.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <functional>
#include <future>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct reading {
  static constexpr std::string_view name = "meter.reading";
  int meter = 0, number = 0;
  std::string text{};
  static constexpr auto key = &reading::meter;
  using reply = done;
};
struct read_display {
  struct reply {
    std::vector<int> numbers;
  };
};
/// Represents `missed_events` among the numbers.
constexpr int gap = -1;

class display : public actor<reading, missed_events, read_display> {
 public:
  display(const channel_ref<reading>& readings, std::function<void()> at_first)
      : at_first_(std::move(at_first)) {
    join(*this, readings, 0);
  }
  done on(const reading& r) {
    if (numbers_.empty() && at_first_) at_first_();
    numbers_.push_back(r.number);
    return {};
  }
  void on(const missed_events&) { numbers_.push_back(gap); }
  read_display::reply on(const read_display&) const { return {numbers_}; }

 private:
  const std::function<void()> at_first_;
  std::vector<int> numbers_;
};

struct metering {
  explicit metering(const system_options& options) : home{options} {
    REQUIRE(tree.wait_until_up(60s));
  }
  ref<read_display> add(const spawn_options& options, std::function<void()> at_first = {}) {
    ref<read_display> added = home.spawn<display>(options, readings, std::move(at_first));
    REQUIRE(read(added).empty());
    return added;
  }
  std::vector<int> read(const ref<read_display>& from) {
    return out.ask(from, read_display{}, 60s).value().numbers;
  }
  void allow_bytes(std::size_t bytes) {
    detail::buffer_budget::of(detail::core_of(home))->on_reading(16 * bytes, 1'000 * bytes);
  }

  coppice::system home;
  outside out{home};
  channel_ref<reading> readings;
  supervised_tree tree{home, "app",
                       [this](children& top) { readings = top.channel<reading>("readings"); }};
};

}  // namespace

TEST_CASE("a blocked member holds up no other, and does not make it lose events for memory") {
  bool own_thread = false;
  SUBCASE("on the only worker") {}
  SUBCASE("on its own thread") { own_thread = true; }
  std::promise<void> has_blocked, release;
  metering m{{.workers = 1}};
  m.allow_bytes(100'000);
  const auto healthy = m.add({.id = "healthy"});
  const auto blocked = m.add({.id = "blocked", .own_thread = own_thread}, [&] {
    has_blocked.set_value();
    release.get_future().wait();
  });
  std::vector<int> sent;
  for (int n = 1; n <= 60; ++n) {
    CHECK(m.out.ask(m.readings, reading{0, sent.emplace_back(n), std::string(5'000, 'x')}, 60s));
    if (n == 1) has_blocked.get_future().wait();
    CHECK(m.read(healthy) == sent);
  }
  release.set_value();
  CHECK(m.read(blocked) == std::vector{1, gap});
}

TEST_CASE("the events that blocked members share do not raise the limit for another member") {
  std::promise<void> release;
  const std::shared_future<void> released = release.get_future().share();
  metering m{{.workers = 1}};
  m.allow_bytes(100'000);
  std::vector<ref<read_display>> members;
  std::array<std::promise<void>, 6> has_blocked;
  int sent = 0;
  const auto publish = [&](int count) {
    while (count-- > 0)
      CHECK(m.out.ask(m.readings, reading{0, ++sent, std::string(5'000, 'x')}, 60s));
  };
  for (std::promise<void>& each : has_blocked) {
    members.push_back(m.add({.id = "blocked", .own_thread = true}, [&each, released] {
      each.set_value();
      released.wait();
    }));
    publish(1);
    each.get_future().wait();
    if (members.size() >= 5) publish(30);
  }
  release.set_value();
  CHECK(m.read(members.back()) == std::vector{36, gap});
}

TEST_CASE("each gap has a notice while another thread makes the members drop their events") {
  constexpr int count = 3'000;
  metering m{{.workers = 3}};
  std::vector<ref<read_display>> members(10);
  for (auto& each : members) each = m.add({.id = "display"});
  for (int n = 1; n <= count; ++n) {
    m.out.send(m.readings, reading{0, n, std::string(5'000, 'x')});
    m.allow_bytes(n % 100 < 50 ? 1 : 100'000'000);
    if (n % 50 == 20) REQUIRE(m.out.ask(m.readings, reading{1}, 60s));
  }
  REQUIRE(m.out.ask(m.readings, reading{1}, 60s));
  for (const auto& each : members) {
    m.read(each);  // a drop may put its notice behind this request
    std::vector<int> got = m.read(each);
    got.insert(got.begin(), 0);
    got.push_back(count + 1);
    const auto is_silent_gap = [](int a, int b) { return a != gap && b != gap && b != a + 1; };
    CHECK(std::ranges::adjacent_find(got, is_silent_gap) == got.end());
  }
}
