// SPDX-License-Identifier: BSD-3-Clause
// When a node may expire stored data by its wall clock.
#include <coppice/runtime/base/clock_rules_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>

#include <doctest/doctest.h>

#include <cstdint>
#include <limits>
#include <string>
#include <vector>

using coppice::detail::clock_rules;
using coppice::detail::clock_trust;

namespace {

constexpr std::int64_t one_hour = 3'600'000, true_date = 1'700'000'000'000;

/// The node alpha. `wrong_by` is the error of its wall clock.
struct node_clock {
  explicit node_clock(const std::vector<std::string>& peers = {}) {
    rules.join("alpha", peers);
    pass(0);
  }
  void pass(std::int64_t ms) {
    now += ms;
    rules.observe({now, true_date + now + wrong_by});
  }
  void jump(std::int64_t by) {
    wrong_by += by;
    pass(0);
  }
  /// The question takes `there`, and the answer `back`.
  void compare(std::size_t peer, std::int64_t peer_wrong_by, bool has_jumped = false,
               std::int64_t there = 0, std::int64_t back = 0) {
    const std::int64_t asked_at = rules.question().asked_at;
    pass(there + back);
    rules.compare(peer, {asked_at, true_date + asked_at + there + peer_wrong_by, has_jumped});
  }
  bool is_trusted() const { return rules.trust() == clock_trust::trusted; }
  bool is_suspect() const { return rules.trust() == clock_trust::suspect; }

  clock_rules rules;
  std::int64_t now = 1'000, wrong_by = 0;
};

}  // namespace

TEST_CASE("a clock is unverified until its first comparison, or for ten seconds") {
  CHECK(node_clock{}.is_trusted());
  node_clock compared{{"beta"}}, alone{{"beta"}};
  alone.pass(clock_rules::first_comparison - 1);
  CHECK(alone.rules.trust() == clock_trust::unverified);
  compared.compare(0, 0);
  alone.pass(1);
  CHECK(compared.is_trusted());
  CHECK(alone.is_trusted());
  CHECK(alone.rules.take_reports().empty());
}

TEST_CASE("a clock is trusted if a majority agrees with it and no clock is behind it") {
  const auto is_trusted_beside = [](const std::vector<std::int64_t>& errors) {
    node_clock own{std::vector<std::string>(errors.size(), "peer")};
    for (std::size_t i = 0; i < errors.size(); ++i) own.compare(i, errors[i]);
    return own.is_trusted();
  };
  CHECK(is_trusted_beside({5'000}));
  CHECK(is_trusted_beside({-5'000}));
  CHECK_FALSE(is_trusted_beside({5'001}));
  CHECK_FALSE(is_trusted_beside({-5'001}));
  CHECK(is_trusted_beside({0, one_hour}));
  CHECK_FALSE(is_trusted_beside({0, -one_hour}));
  CHECK_FALSE(is_trusted_beside({one_hour, one_hour}));
  CHECK_FALSE(is_trusted_beside({0, one_hour, one_hour}));
}

TEST_CASE("delays and pauses are not mistaken for a difference or a jump") {
  node_clock own{{"beta"}};
  for (const std::int64_t delay : {std::int64_t{1}, std::int64_t{4'900}, one_hour / 2})
    for (const std::int64_t error : {-4'900, 4'900}) {
      own.compare(0, error, false, delay, 0);
      own.compare(0, error, false, 0, delay);
      CHECK(own.is_trusted());
    }
  CHECK(own.rules.take_reports().empty());
}

TEST_CASE("a difference near the tolerance is reported once") {
  node_clock own{{"beta"}};
  for (const std::int64_t error : {5'100, 4'900, 5'100, 4'900}) own.compare(0, error);
  const auto reports = own.rules.take_reports();
  REQUIRE(reports.size() == 2);
  CHECK(reports[0].text == "the wall clock of node alpha is 5 s behind that of node beta");
  CHECK(own.rules.lag() == 4'900);
  own.compare(0, 0);
  CHECK(own.is_trusted());
  CHECK(own.rules.warnings().empty());
  CHECK(own.rules.lag() == 0);
}

TEST_CASE("a jump on a node without peers counts for an hour, or until it is undone") {
  for (const std::int64_t by : {one_hour, -one_hour}) {
    node_clock kept, undone;
    kept.jump(by);
    undone.jump(by);
    kept.pass(clock_rules::memory - 1);
    CHECK(kept.is_suspect());
    CHECK(kept.rules.lag() == (by < 0 ? one_hour : 0));
    kept.pass(1);
    undone.jump(-by);
    CHECK(kept.is_trusted());
    CHECK(undone.is_trusted());
    CHECK(undone.rules.jumps() == 2);
  }
}

TEST_CASE("only a peer whose clock has not jumped confirms a jump") {
  node_clock own{{"beta"}};
  own.jump(one_hour);
  CHECK(own.rules.answer({}).has_jumped);
  own.compare(0, one_hour, true);
  CHECK(own.is_suspect());
  own.compare(0, one_hour, false);
  CHECK(own.is_trusted());
}

TEST_CASE("the last comparison with a silent peer counts for an hour") {
  node_clock own{{"beta"}};
  own.compare(0, -one_hour);
  own.pass(clock_rules::memory - 1);
  CHECK(own.is_suspect());
  own.pass(1);
  CHECK(own.is_trusted());
  CHECK(own.rules.largest_difference() == 0);
}

TEST_CASE("an answer with impossible times overflows nothing") {
  using limits = std::numeric_limits<std::int64_t>;
  node_clock own{{"beta"}};
  own.rules.compare(0, {limits::min(), 0});
  own.rules.compare(0, {limits::max(), 0});
  CHECK(own.rules.trust() == clock_trust::unverified);
  own.rules.compare(0, {own.now, limits::min()});
  CHECK(own.is_suspect());
}

TEST_CASE("clock gossip keeps its bytes") {
  using coppice::detail::clock_answer;
  using coppice::detail::clock_question;
  using namespace std::string_literals;
  const coppice::gossip both{.clock_question = clock_question{1},
                             .clock_answer = clock_answer{2, 3, true}};
  CHECK(coppice::detail::row_value(both) ==
        "\x9a\xc0\xc0\xa0\0\xc0\x91\x01\x93\x02\x03\xc3\xc0\xc0\xc0"s);
}
