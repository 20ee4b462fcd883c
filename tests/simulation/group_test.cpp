// SPDX-License-Identifier: BSD-3-Clause
// Groups over several nodes, of which some are lost.
#include "office.hpp"

using namespace simulated_office;

TEST_CASE("a node without the group's role has its ref, and others serve it") {
  for (std::uint64_t seed = 1; seed <= 10; ++seed) {
    CAPTURE(seed);
    office o{seed};
    std::map<std::string, int> by;
    for (int i = 0; i < 40; ++i) {
      auto asked = o.begin(look_up{i});
      ++by[o.said(asked)];
    }
    CHECK(by.size() == 2);
    CHECK(by["beta"] + by["gamma"] == 40);
  }
}

TEST_CASE("an ask that may be handled twice is sent to another node when its own is lost") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    for (const std::string how : {"killed", "powered off", "stalled"}) {
      CAPTURE(seed);
      CAPTURE(how);
      office o{seed};
      std::vector<testing::executor::question<look_up>> asked;
      for (int i = 0; i < 20; ++i) asked.push_back(o.begin(look_up{i, 20}));
      o.run.advance(10ms);
      if (how == "stalled") o.run.stall(1, 30s);
      else o.run.end(1, how == "killed" ? testing::crash::killed : testing::crash::powered_off);
      for (auto& a : asked) {
        const std::string by = o.said(a);
        CAPTURE(by);
        CHECK((by == "gamma" || by == "beta"));
      }
      for (int i = 0; i < 20; ++i) {
        auto later = o.begin(look_up{i});
        CHECK(o.said(later) == "gamma");
      }
    }
  }
}

TEST_CASE("one that may not is handled once at most, and its asker is told") {
  int lost = 0;
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    office o{seed};
    std::vector<testing::executor::question<book>> asked;
    for (int i = 0; i < 20; ++i) asked.push_back(o.begin(book{i, 20}));
    o.run.advance(10ms);
    o.run.end(1, testing::crash::killed);
    for (auto& a : asked) {
      const std::string by = o.said(a);
      lost += by == "disconnected";
      CHECK((by == "gamma" || by == "disconnected"));
    }
    for (const auto& [number, times] : o.booked) CHECK(times == 1);
  }
  CHECK(lost > 50);
}

TEST_CASE("a node that comes back is asked again") {
  office o{1};
  o.run.end(1, testing::crash::killed);
  o.run.advance(2s);
  o.run.start(1);
  REQUIRE(o.run.advance_until([&] { return o.run.all_up(); }, 10s));
  o.run.advance(1s);
  std::map<std::string, int> by;
  for (int i = 0; i < 40; ++i) {
    auto asked = o.begin(look_up{i});
    ++by[o.said(asked)];
  }
  CHECK(by["beta"] > 5);
  CHECK(by["gamma"] > 5);
}

TEST_CASE("whoever waits for a node to be drained is told when it is to stay") {
  office o{1};
  std::vector<testing::executor::question<look_up>> asked;
  for (int i = 0; i < 20; ++i) asked.push_back(o.begin(look_up{i, 2'000}));
  o.run.run_on(0, [](testing::simulated_node&) {});  // or they leave only with its next timer
  o.run.advance(10ms);
  auto drained = o.drain(1);
  o.run.advance(200ms);
  CHECK_FALSE(drained.answered());
  auto back = o.drain(1, false);
  REQUIRE(o.run.advance_until([&] { return back.answered() && drained.answered(); }, 100ms));
  CHECK(back.take());
  CHECK(drained.take().error().code() == errc::failed);
}

TEST_CASE("a drained node fails no ask, and is asked no more until it is back") {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    CAPTURE(seed);
    office o{seed};
    std::vector<testing::executor::question<book>> asked;
    const auto ask_for = [&](std::chrono::milliseconds time) {
      for (const auto until = o.run.now() + time; o.run.now() < until; o.run.advance(1ms))
        asked.push_back(o.begin(book{static_cast<int>(asked.size()), 3}));
    };
    ask_for(50ms);
    auto drained = o.drain(1);
    while (!drained.answered() && asked.size() < 5'000) ask_for(1ms);
    REQUIRE(drained.answered());
    CHECK(drained.take());
    const std::size_t then = asked.size();
    ask_for(20ms);
    std::map<std::string, int> before, after;
    for (std::size_t i = 0; i < asked.size(); ++i) ++(i < then ? before : after)[o.said(asked[i])];
    CHECK(before["beta"] > 0);
    CHECK(before["beta"] + before["gamma"] == static_cast<int>(then));
    CHECK(after.size() == 1);
    CHECK(after["gamma"] > 0);
    for (const auto& [number, times] : o.booked) CHECK(times == 1);

    auto back = o.drain(1, false);
    o.run.advance(100ms);
    CHECK(back.answered());
    after.clear();
    for (int i = 0; i < 40; ++i) {
      auto again = o.begin(look_up{i});
      ++after[o.said(again)];
    }
    CHECK(after["beta"] > 0);
  }
}

TEST_CASE("an ask that three nodes were lost with is given to no fourth") {
  office o{1, {"desk", "beta", "gamma", "delta", "epsilon"}};
  auto deadly = o.begin(poison{});
  CHECK(o.said(deadly) == "crashed");
  int left = 0;
  for (std::size_t i = 1; i < o.run.size(); ++i) left += o.run[i].running();
  CHECK(left == 1);
}
