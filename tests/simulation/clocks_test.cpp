// SPDX-License-Identifier: BSD-3-Clause
// Wall clocks that differ or jump: what the nodes report, what they keep, and singletons' terms.
#include "outbox/stored_replies.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/base/clock_monitor_private.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/single/lease_format_private.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

namespace {

struct cents {
  int count = 0;
};
struct top_up {
  static constexpr std::string_view name = "clocks.top_up";
  std::string owner, id;
  static constexpr auto key = &top_up::owner;
  static constexpr auto idempotency_key = &top_up::id;
  using reply = cents;
};
class wallet : public durable<cents, top_up> {
 public:
  cents on(const top_up&) { return {++change().count}; }
};

struct token {
  std::uint64_t term = 0;
};
struct get_token {
  static constexpr std::string_view name = "clocks.get_token";
  using reply = token;
};
class fenced_job : public singleton_actor<get_token> {
 public:
  token on(const get_token&) { return {fencing_token(*this)}; }
};

template <class Ref>
using tree_builder = std::function<Ref(children&)>;

ref<top_up> wallets(children& top) {
  return top.keyed<wallet>({.id = "wallets", .idempotency_ttl = 1h});
}
tree_builder<ref<get_token>> job_named(const std::string& id) {
  return [id](children& top) -> ref<get_token> { return top.singleton<fenced_job>(id); };
}

/// A node without peers. `store` may be null.
template <class Ref>
struct lone_node {
  lone_node(testing::memory_store* store, tree_builder<Ref> build, milliseconds wrong_by = 0ms) {
    if (store) store->connect(run);
    jump(wrong_by);
    tree.emplace(run.system(), "app", [this, build](children& top) { to = build(top); });
    run.run_until_idle();
  }
  void jump(milliseconds by) { run.wall_time(run.wall_time() + by); }

  testing::executor run;
  std::optional<supervised_tree> tree;
  Ref to;
};

template <class Ref>
struct clocked_cluster {
  using node = testing::simulated_node;

  /// `wrong_by`: the error of each node's wall clock when it starts.
  clocked_cluster(testing::memory_store& store, tree_builder<Ref> build,
                  const std::vector<milliseconds>& wrong_by)
      : trees(wrong_by.size()),
        refs(wrong_by.size()),
        run{{.nodes = names(wrong_by.size()),
             .on_start =
                 [this, &store, build, wrong_by](node& n) {
                   const std::size_t i = n.index();
                   n.run().wall_time(n.run().wall_time() + wrong_by[i]);
                   store.connect(n);
                   trees[i].emplace(n.system(), "app",
                                    [this, i, build](children& top) { refs[i] = build(top); });
                   n.run().run_until_idle();
                   n.plant(trees[i]->root());
                 },
             .on_end =
                 [this](node& n) {
                   refs[n.index()] = {};
                   trees[n.index()].reset();
                 },
             .on_log =
                 [this](node&, const std::string& line) {
                   if (line.find("clock") != std::string::npos) log.push_back(line);
                 }}} {
    run.start();
    REQUIRE(run.advance_until([this] { return run.all_up(); }, 10s));
    run.advance(2s);
  }
  static std::vector<std::string> names(std::size_t count) {
    std::vector<std::string> all{"alpha", "beta", "gamma"};
    all.resize(count);
    return all;
  }

  template <class E>
  typename E::reply ask(E event, std::size_t from = 0) {
    std::optional<testing::executor::question<E>> asked;
    run.run_on(from, [&](node& n) { asked = n.run().begin_ask(refs[from], event, 30s); });
    REQUIRE(run.advance_until([&] { return asked->answered(); }, 30s));
    return asked->take().value();
  }
  void jump(std::size_t of, milliseconds by) {
    run.run_on(of, [by](node& n) { n.run().wall_time(n.run().wall_time() + by); });
  }
  /// One digit for each node.
  std::string suspects() {
    std::string all;
    for (std::size_t i = 0; i < run.size(); ++i)
      all += metrics::value(run[i].system(), "coppice_clock_suspect") == 1 ? '1' : '0';
    return all;
  }

  std::vector<std::string> log;  ///< the lines about clocks
  std::vector<std::optional<supervised_tree>> trees;
  std::vector<Ref> refs;
  testing::simulation run;
};

bool has_clock_warning(const std::vector<std::string>& log, const std::string& text) {
  return std::any_of(log.begin(), log.end(), [&text](const std::string& line) {
    return line.starts_with("warning") && line.ends_with(text);
  });
}

/// Starts a deployment whose clocks are all wrong by the same time, and returns its term.
std::uint64_t term_of(testing::memory_store& store, std::size_t nodes, milliseconds wrong_by,
                      const std::string& id = "nightly") {
  if (nodes > 1)
    return clocked_cluster<ref<get_token>>{store, job_named(id), {nodes, wrong_by}}
        .ask(get_token{})
        .term;
  lone_node<ref<get_token>> one{&store, job_named(id), wrong_by};
  return one.run.ask(one.to, get_token{}).value().term;
}

std::uint64_t wall_microseconds(const testing::executor& run) {
  return static_cast<std::uint64_t>(run.wall_time().time_since_epoch() / 1us);
}

}  // namespace

TEST_CASE("a node whose clock jumps ahead is reported, and deletes no idempotency keys") {
  testing::memory_store store;
  clocked_cluster<ref<top_up>> bank{store, wallets, {0s, 0s, 0s}};
  for (int i = 0; i < 9; ++i) bank.ask(top_up{std::to_string(i), "first"});
  bank.jump(2, 2h);
  bank.run.advance(301s);

  CHECK(replies_in::count(store.records()) == 9);
  CHECK(bank.suspects() == "001");
  CHECK(has_clock_warning(bank.log, "clock of node gamma has jumped 7200 s forward"));
  CHECK(has_clock_warning(bank.log, "clock of node alpha is 7200 s behind that of node gamma"));
  CHECK(metrics::value(bank.run[0].system(), "coppice_clock_difference_seconds") > 7'199);
  CHECK_FALSE(detail::may_expire(detail::core_of(bank.run[2].system())));

  bank.jump(2, -2h);
  bank.run.advance(3s);
  CHECK(bank.suspects() == "000");
  for (std::size_t i = 0; i < 3; ++i)
    CHECK(detail::clock_monitor::of(detail::core_of(bank.run[i].system())).warnings().empty());
}

TEST_CASE("a node that starts with a clock that is behind stops expiry until it is corrected") {
  testing::memory_store store;
  clocked_cluster<ref<top_up>> bank{store, wallets, {0s, -2h, 0s}};
  CHECK(bank.suspects() == "111");
  bank.jump(1, 2h);
  bank.run.advance(5s);
  CHECK(bank.suspects() == "000");
}

TEST_CASE("a node with a wrong clock stays suspect when it is cut off") {
  testing::memory_store store;
  clocked_cluster<ref<top_up>> bank{store, wallets, {0s, 2h}};
  bank.run.cut(0, 1);
  bank.run.cut(1, 0);
  bank.run.advance(1min);
  CHECK(bank.suspects() == "11");
}

TEST_CASE("small differences, pauses, partitions and restarts cause no clock warning") {
  testing::memory_store store;
  clocked_cluster<ref<top_up>> bank{store, wallets, {0s, 2s, -2s}};
  for (const milliseconds pause : {3s, 20s}) {
    bank.run.stall(1, pause);
    bank.run.advance(pause + 3s);
  }
  bank.run.cut(0, 2);
  bank.run.advance(8s);
  bank.run.mend();
  bank.run.end(0, testing::crash::killed);
  bank.run.start(0);
  bank.run.advance(8s);
  CHECK(bank.log.empty());
  CHECK(metrics::value(bank.run[1].system(), "coppice_clock_difference_seconds") > 3.9);
}

TEST_CASE("a node without peers keeps idempotency keys for an hour after its clock has jumped") {
  testing::memory_store store;
  lone_node<ref<top_up>> bank{&store, wallets};
  bank.run.ask(bank.to, top_up{"ann", "first"}).value();
  bank.run.advance(300'999ms);  // the next sweep begins before the next periodic check
  bank.jump(2h);
  bank.run.advance(55min);
  CHECK(replies_in::count(store.records()) == 1);
  CHECK(has_clock_warning(bank.run.logged(), "clock of this node has jumped 7200 s forward"));
  CHECK(metrics::value(bank.run.system(), "coppice_clock_jumps_total") == 1);
  bank.run.advance(11min);
  CHECK(replies_in::count(store.records()) == 0);
}

TEST_CASE("terms rise as a cluster grows, shrinks and renames its singleton, whatever the clocks") {
  testing::memory_store store;
  std::uint64_t last = 0;
  milliseconds wrong_by = 24h * 3'650;
  for (const char* const id : {"nightly", "renamed", "nightly"})
    for (const std::size_t nodes : {1U, 1U, 2U, 2U}) {
      const std::uint64_t term = term_of(store, nodes, wrong_by -= 24h * 365, id);
      CHECK(term > last);
      last = term;
    }
  CHECK(term_of(store, 2, wrong_by, "moved") > last);
}

TEST_CASE("a term exceeds that of any lease in the store, however many there are") {
  testing::memory_store store;
  constexpr std::uint64_t highest = std::uint64_t{1} << 60;
  for (int i = 0; i < 1'100; ++i)
    store.records().write({"c/app/" + std::to_string(i), 0, detail::encode_lease({.term = 1})});
  store.records().write({"c/zoo/last", 0, detail::encode_lease({.term = highest})});
  CHECK(term_of(store, 1, 0s) == highest + 1);
}

TEST_CASE("two processes of a one-node service that start together get different terms") {
  testing::memory_store store{{.max_latency = 5ms}};
  lone_node<ref<get_token>> first{&store, job_named("nightly")},
      second{&store, job_named("nightly")};
  for (int i = 0; i < 500; ++i) {
    first.run.advance(1ms);
    second.run.advance(1ms);
  }
  CHECK(first.run.ask(first.to, get_token{}).value().term !=
        second.run.ask(second.to, get_token{}).value().term);
}

TEST_CASE("terms rise across an upgrade from and a rollback to time-based or counted terms") {
  testing::memory_store store;
  testing::executor old_release;
  const std::uint64_t time_based = wall_microseconds(old_release);
  const std::uint64_t upgraded = term_of(store, 2, 1s);
  CHECK(upgraded > time_based);
  const std::uint64_t alone = term_of(store, 1, 1min);
  CHECK(alone > upgraded);
  // An earlier release takes the time on one node, and the next number of the lease on several.
  old_release.advance(2min);
  CHECK(wall_microseconds(old_release) > alone);
  const auto leases = store.records().read({{}, 2, detail::first_lease_key, detail::end_lease_key});
  REQUIRE(leases.rows.size() == 1);
  CHECK(detail::decode_lease(leases.rows[0].value).term == alone);
}

TEST_CASE("without a store, terms follow the wall clock and rise within the process") {
  lone_node<ref<get_token>> one{nullptr, job_named("nightly")};
  const std::uint64_t first = one.run.ask(one.to, get_token{}).value().term;
  CHECK(first == wall_microseconds(one.run));
  one.tree->request_stop();
  one.run.advance(30s);
  one.jump(-1h);
  one.tree.emplace(one.run.system(), "app",
                   [&one](children& top) { one.to = job_named("nightly")(top); });
  one.run.run_until_idle();
  CHECK(one.run.ask(one.to, get_token{}).value().term > first);
}

TEST_CASE("an actor whose keys have expired still drops its cached replies when it is passivated") {
  testing::memory_store store;
  const auto group = [](children& top) -> ref<top_up> {
    return top.keyed<wallet>({.id = "wallets", .passivate_after = 100s, .idempotency_ttl = 10s});
  };
  clocked_cluster<ref<top_up>> bank{store, group, {0s, 0s, 0s}};
  for (std::size_t i = 0; i < 3; ++i) bank.ask(top_up{"ann", std::to_string(i)}, i);

  bank.run.advance(200s);

  detail::dedup_table table;
  REQUIRE(parse_record(store.records().all().at("s/wallets/ann").value, table));
  CHECK_FALSE(table.has_answers());
  CHECK(table.replies.all.empty());
}
