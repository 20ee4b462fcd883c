// SPDX-License-Identifier: BSD-3-Clause
// Several processes under one node name use one store, as in an overlapping deployment.
#include "folders.hpp"
#include "queue_stage.hpp"

#include <fstream>

using namespace groups_tools;
using namespace coppice;

namespace {

struct tally {
  int count = 0;
};
struct increase {
  static constexpr std::string_view name = "overlap.increase";
  std::string owner = "ann";
  int by = 1;  ///< 0 reads, and a negative number erases
  static constexpr auto key = &increase::owner;
  using reply = tally;
};
class counter : public durable<tally, increase> {
 public:
  tally on(const increase& event) {
    const tally before = state();
    if (event.by < 0) erase();
    if (event.by > 0) change().count += event.by;
    return before;
  }
};

/// Each process has a copy of the store, which `takes_store_of` brings up to date.
struct process : service {
  explicit process(bool is_clustered = false) {
    if (is_clustered) join_cluster();
    detail::durable_registry::of(detail::core_of(run.system())).is_store_shared = true;
    plant([this](children& top) { counters = top.keyed<counter>("counters"); });
  }
  void takes_store_of(const process& other) { store.all = other.store.all; }
  int add(int by) { return run.ask(counters, increase{.by = by}).value().count; }
  /// Returns while the commit is in flight.
  auto begin(int by) {
    add(0);
    store.holds = true;
    auto asked = run.begin_ask(counters, increase{.by = by}, 48h);
    REQUIRE(until([this] { return store.waiting() == 1; }));
    return asked;
  }
  /// The commit is written, but its reply is lost, so the store's client will send it again.
  void write_without_reply() { REQUIRE(store.all.write(store.commits.front().what).version != 0); }
  result<tally> finish(testing::executor::question<increase>& asked) {
    store.write_always();
    REQUIRE(until([&] { return asked.answered(); }));
    return asked.take();
  }

  ref<increase> counters;
};

/// A further process makes a change, and stops.
void pass_through(process& first, int by) {
  process other;
  other.takes_store_of(first);
  other.add(by);
  other.stop();
  first.takes_store_of(other);
}

}  // namespace

TEST_CASE("two processes of a one-node service lose no change, and read each other's") {
  process both[2];
  for (int i = 0; i < 10; ++i) {
    process& next = both[i % 2];
    next.takes_store_of(both[1 - i % 2]);
    if (i >= 6) CHECK(next.add(0) == i);
    CHECK(next.add(1) == i);
  }
  CHECK(both[1].add(0) == 10);
}

TEST_CASE("a commit without a reply is applied once, although other processes wrote meanwhile") {
  for (const bool is_clustered : {false, true})
    for (const bool is_written : {false, true}) {
      CAPTURE(is_clustered);
      CAPTURE(is_written);
      process first{is_clustered};
      auto asked = first.begin(1);
      if (is_written) first.write_without_reply();
      pass_through(first, 10);
      pass_through(first, 100);
      CHECK(first.finish(asked).value().count == (is_written ? 0 : 110));
      CHECK(first.add(0) == 111);
    }
}

TEST_CASE("a commit without a reply is not repeated after another process has erased the state") {
  process first;
  auto asked = first.begin(1);
  first.write_without_reply();
  pass_through(first, -1);
  CHECK(first.finish(asked));
  CHECK(first.add(0) == 0);
}

TEST_CASE("an erase is not mistaken for that of another process") {
  process first;
  first.add(5);
  auto asked = first.begin(-1);
  SUBCASE("which came first") {
    pass_through(first, -1);
    CHECK(first.finish(asked).value().count == 0);
  }
  SUBCASE("and does not erase the next change") {
    first.write_without_reply();
    pass_through(first, 7);
    CHECK(first.finish(asked).value().count == 5);
    CHECK(first.add(0) == 7);
  }
}

TEST_CASE("a request fails with timeout if the record no longer shows whether it was committed") {
  process first;
  auto asked = first.begin(1);
  first.write_without_reply();
  for (std::size_t i = 0; i < detail::commit_log::max_writers; ++i) pass_through(first, 10);
  const auto reply = first.finish(asked);
  REQUIRE_FALSE(reply);
  CHECK(reply.error().code() == errc::timeout);
  CHECK_FALSE(reply.error().not_executed());
  CHECK(first.add(0) == 81);
}

TEST_CASE("a commit is not repeated if it was written before the store became full") {
  process first;
  auto asked = first.begin(1);
  first.write_without_reply();
  first.store.fail_next(errc::limit);
  CHECK(first.finish(asked).error().code() == errc::timeout);
  CHECK(first.add(0) == 1);
}

TEST_CASE("the older of two processes with one name in a cluster is refused, and loses nothing") {
  process older{true}, newer{true};
  detail::context_of(detail::core_of(newer.run.system())).last_request_id = 1'000'000;
  older.add(1);
  newer.takes_store_of(older);
  newer.add(10);
  older.takes_store_of(newer);
  const auto reply = older.run.ask(older.counters, increase{.by = 100});
  REQUIRE_FALSE(reply);
  CHECK(reply.error().message().find("a newer process runs as node alpha") != std::string::npos);
  newer.takes_store_of(older);
  CHECK(newer.add(0) == 11);
}

TEST_CASE(
    "the commit log and the reply's schema in a stored record are read by every later build") {
  std::ifstream file{source_path("tests/store/golden/commit-log-record.txt")};
  std::string digits, bytes;
  REQUIRE(static_cast<bool>(file >> digits));
  for (std::size_t i = 0; i < digits.size(); i += 2)
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  detail::dedup_table table;
  REQUIRE(detail::parse_record(bytes, table));
  detail::commit_log sent;
  sent.begin({0x8000'0000'0000'0001, 5});
  CHECK(sent.judge(&table.commits, 1s) == detail::commit_log::verdict::written);

  process node{true};
  node.store.all.write({"s/counters/ann", 0, bytes});
  CHECK(node.add(1) == 41);  // the request has the id of the stored reply
  CHECK(node.add(0) == 42);
}
