// SPDX-License-Identifier: BSD-3-Clause
// Creates, backs up, restores and moves shards in memory, with a fault at every step.
#include <coppice/runtime/store/shards/backup_private.hpp>
#include <coppice/runtime/store/shards/creation_private.hpp>
#include <coppice/runtime/store/shards/location_private.hpp>
#include <coppice/runtime/store/shards/move_private.hpp>
#include <coppice/runtime/store/shards/restore_private.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "memory_servers.hpp"
#include "support/golden_rows.hpp"
#include "support/shard_bank.hpp"

using namespace coppice::store;
using coppice::errc;
using coppice::result;
using memory_servers::client;
using shard_bank::row_map;

namespace {

using url_list = std::vector<std::string>;
using step_hook = std::function<bool(int)>;

const step_hook no_fault = [](int) { return true; };

/// Fails all requests from this step on.
step_hook crash_at(int step) {
  return [step](int now) { return now < step; };
}
step_hook pause_at(int step, const std::function<void()>& meanwhile) {
  return [=](int now) {
    if (now == step) meanwhile();
    return true;
  };
}

template <class T>
void check_refused(const result<T>& outcome, const char* words, errc code = errc::invalid) {
  REQUIRE_FALSE(outcome);
  CHECK(outcome.error().code() == code);
  CHECK_MESSAGE(outcome.error().message().find(words) != std::string::npos,
                outcome.error().message());
}

struct deployment {
  memory_servers::network servers;
  url_list urls{"pg://a", "pg://b", "etcd://c"};

  std::shared_ptr<client> process(const step_hook& hook = no_fault) {
    auto made = std::make_shared<client>(servers);
    made->on_step = hook;
    return made;
  }
  shard_bank::node node(unsigned seed = 1) {
    return {urls, seed, [this] { return process(); }};
  }
  result<shard_list> start(const url_list& with, const step_hook& hook = no_fault) {
    return create_or_check_shards(*process(hook), with);
  }
  result<move_outcome> move(const move_request& what, const step_hook& hook = no_fault) {
    return move_shard(*process(hook), urls, what);
  }
  result<row_map> back_up(const step_hook& hook = no_fault) {
    const auto snapshot = read_shards(process(hook), urls);
    if (!snapshot) return snapshot.error();
    return shard_bank::rows_of(**snapshot);
  }
  result<void> restore(const row_map& rows, const step_hook& hook = no_fault) {
    const auto command = process(hook);
    const auto to = write_shards(*command, urls);
    if (!to) return to.error();
    std::vector<piece> all;
    for (const auto& [key, value] : rows) all.push_back({key, value});
    if (auto added = (*to)->add(all); !added) return added;
    return (*to)->commit(77);
  }
  /// Cancels the shard's move, or else finishes it at one of the targets.
  bool settles(std::size_t shard, const url_list& targets) {
    if (move({shard})) return true;
    for (const std::string& target : targets)
      if (move({shard, target})) return true;
    return false;
  }
  std::string stored_list() { return servers[urls[0]].records.read({shard_list_key}).value; }
  void store_list(const std::string& value) {
    servers[urls[0]].records.write({"none", 0, {}, false, {{shard_list_key, value}}});
  }
  /// Leaves the list as release 0.5 writes it.
  void forget_former_addresses() {
    shard_list list = read_shard_list(*process(), urls).value();
    for (shard_entry& entry : list.shards) entry.former_addresses.clear();
    store_list(list.value());
  }
  /// Moves shard 1, and returns the lists that the home had before its last commit, oldest first.
  std::vector<std::string> lists_during_move(const std::string& target) {
    std::vector<std::string> lists;
    REQUIRE(move({1, target}, [&](int) {
      if (lists.empty() || lists.back() != stored_list()) lists.push_back(stored_list());
      return true;
    }));
    lists.pop_back();
    return lists;
  }
};

/// A node writes between any two steps of a command.
struct busy_deployment : deployment {
  explicit busy_deployment(unsigned seed) : writer(node(seed)) { REQUIRE(writer.reaches_all()); }

  step_hook under_load(const step_hook& hook = no_fault) {
    return [this, hook](int step) {
      writer.step();
      return hook(step);
    };
  }
  void check_intact() {
    REQUIRE(writer.reaches_all());
    REQUIRE_FALSE(writer.has_lost_a_commit);
    REQUIRE(shard_bank::sum_of(back_up().value()) == 0);
  }

  shard_bank::node writer;
};

/// More than any command in these tests takes.
constexpr int max_steps = 26;

}  // namespace

TEST_CASE("nodes that crash or pause while they create a sharded store agree on one store") {
  REQUIRE(deployment{}.start(deployment{}.urls, crash_at(max_steps)));
  for (int paused = 0; paused < max_steps; ++paused)
    for (int crash = 0; crash <= max_steps; ++crash) {
      INFO("paused at " << paused << ", crash at " << crash);
      deployment x;
      result<shard_list> other = coppice::fail("not run");
      const auto own =
          x.start(x.urls, pause_at(paused, [&] { other = x.start(x.urls, crash_at(crash)); }));
      REQUIRE(own);
      if (other) REQUIRE(other->value() == own->value());
      for (std::size_t i = 0; i < 3; ++i) REQUIRE(x.servers[x.urls[i]].id == own->shards[i].id);
    }
}

TEST_CASE("of two nodes that create a store with different shards, only one starts") {
  for (const url_list& other :
       {url_list{"pg://a", "pg://b", "pg://d"}, url_list{"pg://a", "etcd://c", "pg://b"},
        url_list{"pg://a", "pg://b"}})
    for (int paused = 0; paused < max_steps; ++paused) {
      deployment x;
      bool has_other_started = false;
      const auto own = x.start(
          x.urls, pause_at(paused, [&] { has_other_started = x.start(other).has_value(); }));
      REQUIRE(own.has_value() != has_other_started);
      REQUIRE(x.start(own ? x.urls : other));
    }
}

TEST_CASE("a new store needs all its shards, each in a database of its own") {
  deployment x;
  x.servers["pg://b"].is_down = true;
  check_refused(x.start(x.urls), "needs all its shards; shard 1", errc::unreachable);
  CHECK(x.servers.writes == 0);
  x.servers["pg://b"].is_down = false;
  check_refused(x.start({"pg://a", "pg://b", "pg://b?again"}), "same database as shard 1");
  CHECK(x.start({"pg://a", "etcd://c", "pg://b"}));
}

TEST_CASE("a missing, swapped or foreign shard is refused before anything is written") {
  deployment x;
  REQUIRE(x.start(x.urls));
  REQUIRE(x.start({"pg://x", "pg://y", "pg://z"}));
  x.servers["pg://plain"].id = "0123456789abcdef";
  const int writes = x.servers.writes;
  const auto refuses = [&](const url_list& urls, const char* words) {
    shard_directory node{urls};
    check_refused(node.open(*x.process(), 0), words, errc::unreachable);
    CHECK_FALSE(node.refusal().empty());
    CHECK_FALSE(node.open(*x.process(), 1));
    CHECK(x.servers.writes == writes);
  };
  refuses({"pg://a", "pg://b", "pg://new"}, "shard 2 at pg://new: it is empty");
  refuses({"pg://a", "etcd://c", "pg://b"}, "shard 1 at etcd://c: it holds shard 2");
  refuses({"pg://b", "pg://a", "etcd://c"}, "shard 0 at pg://b: it holds shard 1");
  refuses({"pg://a", "pg://y", "etcd://c"}, "another store");
  refuses({"pg://a", "pg://b", "pg://b?again"}, "it holds shard 1");
  refuses({"pg://a", "pg://b"}, "of 3 shards");
  refuses({"pg://a", "pg://b", "etcd://c", "pg://new"}, "of 3 shards");
  refuses({"pg://plain", "pg://new"}, "without shards");
  refuses({"pg://a", "pg://plain", "etcd://c"}, "without shards");
  refuses({"pg://new", "pg://plain"}, "the home (shard 0) is empty");
  refuses({"pg://new", "pg://b", "etcd://c"}, "the home (shard 0) is empty");
  x.servers["pg://a"].records.write({"none", 0, {}, false, {{shard_list_key, "\x91"}}});
  refuses(x.urls, "damaged");
}

TEST_CASE("a node needs only the home to start, and not even that to reconnect") {
  deployment x;
  REQUIRE(x.start(x.urls));
  x.servers["pg://b"].is_down = x.servers["etcd://c"].is_down = true;
  x.servers["pg://a"].number = 41;
  const auto servers = x.process();
  shard_directory node{x.urls};
  CHECK(node.open(*servers, 0).value()->take_number().value() == 42);

  x.servers["pg://a"].is_down = true;
  x.servers["pg://b"].is_down = false;
  x.servers["etcd://c"] = {};
  CHECK(node.open(*servers, 1).value()->take_number().value() == 42);
  check_refused(node.open(*servers, 2), "it is empty", errc::unreachable);
  check_refused(x.start(x.urls), "shard 0", errc::unreachable);
}

TEST_CASE("every restored backup conserves the sum of all transfers") {
  int restored = 0;
  for (unsigned seed = 0; seed < 100; ++seed) {
    INFO("seed " << seed);
    busy_deployment x{seed};
    std::mt19937 random{seed};
    const auto backup = x.back_up([&](int) {
      if (random() % 8 == 0) x.servers[x.urls[random() % 3]].holder = nullptr;
      if (random() % 30 == 0) static_cast<void>(x.move({1, "pg://d"}));
      for (int i = 0; i < 4; ++i) x.writer.step();
      return random() % 50 != 0;
    });
    if (!backup) continue;
    REQUIRE(shard_bank::sum_of(*backup) == 0);
    deployment copy;
    copy.urls.resize(2 + seed % (max_shards - 1));
    for (std::size_t i = 3; i < copy.urls.size(); ++i) copy.urls[i] = "pg://" + std::to_string(i);
    REQUIRE(copy.restore(*backup));
    for (const auto& [key, value] : *backup)
      REQUIRE(copy.servers[copy.urls[shard_of(key, value, copy.urls.size())]]
                  .records.read({key})
                  .value == value);
    REQUIRE((copy.back_up().value() == *backup));
    ++restored;
  }
  CHECK(restored > 50);
}

TEST_CASE("a backup fails after three attempts, and leaves no shard held") {
  busy_deployment x{1};
  const auto command = x.process([&](int) {
    x.servers["pg://b"].holder = nullptr;
    return true;
  });
  check_refused(read_shards(command, x.urls), "3 attempts; shard 1", errc::unreachable);
  CHECK(command->pauses == 2);
  x.check_intact();
  check_refused(deployment{}.back_up(), "no store", errc::not_found);
}

TEST_CASE("a backup merges the rows that several shards have") {
  deployment x;
  REQUIRE(x.start(x.urls));
  const auto put = [&](std::size_t shard, const char* key, const std::string& value) {
    x.servers[x.urls[shard]].records.write({key, 0, value});
  };
  for (const char* key :
       {"k/%epoch/catalog", "k/%indexes/g/status/i", "m:7", "store/commits/alpha"})
    put(1, key, "1");
  for (const char* key : {"k/g/removed", "k/%indexes/status/mark/1"})
    for (const std::size_t shard : {1U, 2U}) put(shard, key, std::to_string(shard));
  put(1, "w/g/1/1/g/a", "noted");
  put(1, "w/g/1/2/g/a", "waits");
  put(2, "q/g/0/n/1", coppice::detail::row_value(adoption_note{"w/g/1/", {"1/g/a", "3/g/a"}}));
  const row_map merged{
      {"k/%indexes/status/mark/1", "1"}, {"k/g/removed", "1"}, {"w/g/1/2/g/a", "waits"}};
  CHECK((x.back_up().value() == merged));

  deployment copy;
  REQUIRE(copy.restore(merged));
  for (const auto& [url, server] : copy.servers.all) {
    CHECK(server.records.all().contains("k/g/removed"));
    CHECK(server.records.all().contains("k/%indexes/status/mark/1") == (url == "pg://a"));
  }
  CHECK(read_shards(copy.process(), copy.urls).value()->last_number() == 77);

  put(2, "q/g/0/n/2", "\x92");
  CHECK_THROWS_AS(static_cast<void>(x.back_up()), coppice::bad_result);
}

TEST_CASE("an interrupted restore leaves no mixture that nodes accept, and can be repeated") {
  const row_map before{{"s/g/0", "1"}, {"s/g/1", "1"}, {"s/g/2", "1"}},
      after{{"s/g/0", "2"}, {"s/g/1", "2"}, {"s/g/2", "2"}};
  for (int crash = 0; crash <= max_steps; ++crash) {
    INFO("crash at " << crash);
    deployment x{{}, {"pg://a", "pg://b", "pg://c"}};
    REQUIRE(x.restore(before));
    REQUIRE((x.restore(after, crash_at(crash)) || crash < max_steps));
    x.servers["pg://b"].is_down = x.servers["pg://c"].is_down = true;  // the home must tell
    const bool starts = x.start(x.urls).has_value();
    x.servers["pg://b"].is_down = x.servers["pg://c"].is_down = false;
    if (starts) CHECK((x.back_up().value() == before || x.back_up().value() == after));
    REQUIRE(x.restore(after));
    CHECK((x.back_up().value() == after));

    deployment y{{}, {"etcd://a", "pg://b", "etcd://c"}};
    for (const int step : {crash, 4, max_steps})
      static_cast<void>(y.restore(after, crash_at(step)));
    check_refused(y.restore(before), "Nothing was changed");
    CHECK((y.back_up().value() == after));
  }
}

TEST_CASE("a move survives a crash or a lost request at any step") {
  for (const char* target : {"pg://d", "etcd://d"})
    for (int fault = 0; fault <= max_steps; ++fault)
      for (const bool crashes : {true, false}) {
        INFO(std::string{target} << ", fault at " << fault << ", crashes: " << crashes);
        busy_deployment x{static_cast<unsigned>(fault)};
        const auto first =
            x.move({1, target},
                   x.under_load([&](int step) { return crashes ? step < fault : step != fault; }));
        REQUIRE((first || fault < max_steps));
        REQUIRE(x.start(x.urls));
        REQUIRE(x.move({1, target}, x.under_load()));
        x.servers["pg://b"].is_down = true;
        x.check_intact();
        CHECK(x.writer.directory.location(1) == target);
        REQUIRE(x.node().reaches_all());
      }
}

TEST_CASE("a move whose target dies cancels itself") {
  busy_deployment x{1};
  const std::string serving = x.servers["pg://b"].id;
  const auto moved = x.move({1, "pg://d"}, [&](int) {
    x.servers["pg://d"].is_down = x.servers["pg://b"].id != serving;
    return true;
  });
  check_refused(moved, "The move is cancelled", errc::failed);
  x.check_intact();
}

TEST_CASE("paused and crashed moves and cancellations never lose a commit") {
  const std::vector<move_request> commands{{1, "etcd://d"}, {1, "etcd://d"}, {1, "pg://b"}, {1},
                                           {2, "etcd://d"}, {2, "pg://e"}};
  for (unsigned seed = 0; seed < 300; ++seed) {
    INFO("seed " << seed);
    busy_deployment x{seed};
    std::mt19937 random{seed};
    const std::function<void(int)> run = [&](int depth) {
      const int paused = static_cast<int>(random() % 22), crash = static_cast<int>(random() % 40);
      static_cast<void>(x.move(commands[random() % commands.size()], x.under_load([&](int step) {
        if (step != paused) return step < crash;
        for (int i = 0; i < depth; ++i) run(depth - 1);
        x.writer.reaches_all();
        return step < crash;
      })));
    };
    run(2);
    REQUIRE(x.settles(1, {"etcd://d", "pg://b"}));
    REQUIRE(x.settles(2, {"etcd://d", "pg://e"}));
    x.check_intact();
  }
}

TEST_CASE("no version matches across a move") {
  deployment x;
  shard_bank::node node = x.node();
  REQUIRE(node.read(0, {"probe"}));
  REQUIRE(node.write(1, {"a", 0, "first"}));
  std::vector<std::uint64_t> versions;
  for (int i = 0; i < 40; ++i) {
    versions.push_back(node.read(1, {"a"}).value().version);
    REQUIRE(node.write(1, {"a", versions.back(), std::to_string(i)}));
    const std::string target = i % 2 == 0 ? "pg://d" : "pg://b";
    REQUIRE(x.move({1, target}));
    REQUIRE(x.servers[target].records.read({"a"}).version == 1);  // versions restart at 1
    CHECK_FALSE(node.write(1, {"b", 0, "on the fenced copy"}));
    REQUIRE(node.reaches_all());
    for (const std::uint64_t old : versions) REQUIRE_FALSE(node.write(1, {"a", old, "stale"}));
  }
}

TEST_CASE("a move overwrites nothing but a former copy of its shard") {
  busy_deployment x{1};
  x.servers["pg://plain"].id = "0123456789abcdef";
  x.servers["pg://clone"] = x.servers["pg://b"];
  const int writes = x.servers.writes;
  check_refused(x.move({0, "pg://d"}), "is the home");
  check_refused(x.move({3, "pg://d"}), "there is no shard 3");
  for (const char* used : {"pg://a", "etcd://c", "pg://plain"})
    check_refused(x.move({1, used}), "already holds");
  check_refused(x.move({1, "pg://b?again"}), "--no-copy");
  check_refused(x.move({1, "pg://d", false}), "it is empty");
  CHECK_FALSE(x.move({1, "pg://b"}).value().has_changed);
  CHECK(x.servers.writes == writes);

  check_refused(x.move({1, "pg://clone", false}), "it is a clone", errc::failed);
  REQUIRE(x.move({1, "pg://b?again", false}));
  x.check_intact();
  CHECK(x.writer.directory.location(1) == "pg://b?again");
}

TEST_CASE("a move that has nothing to do first finds the shard at its URL") {
  for (const bool has_moved : {false, true}) {
    busy_deployment x{1};
    if (has_moved) REQUIRE(x.move({1, "pg://d"}));
    const int writes = x.servers.writes;
    x.urls[1] = "pg://new";
    for (const move_request& what : {move_request{1, "pg://new"}, {1, "pg://new", false}, {1}})
      check_refused(x.move(what), "put the old URL back");
    x.servers["pg://new"].is_down = true;
    check_refused(x.move({1, "pg://new"}), "no answer", errc::unreachable);
    CHECK(x.servers.writes == writes);
  }
}

TEST_CASE("a move or a restore fails if a server loses the copy that it has acknowledged") {
  deployment x;
  const step_hook loses_copy = [&](int) {
    if (!x.servers["pg://d"].id.empty()) x.servers["pg://d"] = {};
    return true;
  };
  REQUIRE(x.start(x.urls));
  check_refused(x.move({1, "pg://d"}, loses_copy), "has lost the copy", errc::failed);
  CHECK(x.node().reaches_all());
  x.urls = {"pg://e", "pg://d"};
  check_refused(x.restore({}, loses_copy), "it is empty", errc::failed);
}

TEST_CASE("a copy of the store never uses the original's moved shard") {
  // The second is the database that the original has left.
  for (const std::string url : {"pg://copy-b", "pg://b"})
    for (const bool is_from_older_release : {false, true}) {
      INFO(url << ", moved by an older release: " << is_from_older_release);
      busy_deployment x{1};
      REQUIRE(x.move({1, "pg://d"}));
      if (is_from_older_release) x.forget_former_addresses();
      const memory_servers::server original = x.servers["pg://d"], fenced = x.servers["pg://b"];
      x.urls = {"pg://copy-a", url, "pg://copy-c"};
      x.servers["pg://copy-a"] = x.servers["pg://a"];
      x.servers["pg://copy-c"] = x.servers["etcd://c"];

      shard_bank::node staging = x.node();
      std::vector<memory_servers::server> unusable{{.is_down = true}, {}};
      if (!is_from_older_release) unusable.push_back(fenced);
      for (const memory_servers::server& state : unusable) {
        x.servers[url] = state;
        CHECK_FALSE(staging.reaches_all());
        CHECK_FALSE(x.back_up());
        CHECK_FALSE(x.move({1, "pg://e"}));
      }
      x.servers[url] = original;
      CHECK(staging.reaches_all());
      CHECK(x.servers["pg://d"].requests == original.requests);

      check_refused(x.move({1, "pg://d"}), "a clone");
      check_refused(x.move({1, "pg://d", false}), "a clone", errc::failed);
      x.servers[url].is_down = true;
      CHECK_FALSE(staging.reaches_all());
      x.servers[url].is_down = false;
      REQUIRE(x.move({1, "pg://e"}));
      check_refused(x.move({1, "pg://d"}), "a complete copy");
      CHECK(staging.reaches_all());
      CHECK(x.restore(x.back_up().value()));
      CHECK(x.servers["pg://d"].id == original.id);
      CHECK(x.servers["pg://d"].records.all().size() == original.records.all().size());
    }
}

TEST_CASE("a cluster file from before several moves leads to the shard without its old servers") {
  busy_deployment x{1};
  for (const char* target : {"pg://d", "pg://e"}) {
    REQUIRE(x.move({1, target}));
    x.urls[1] = target;
  }
  x.servers["pg://b"].is_down = true;
  x.servers["pg://d"] = {};
  for (const char* url : {"pg://b", "pg://d", "pg://e?edited"}) {
    x.urls[1] = url;
    x.check_intact();
    shard_bank::node started = x.node();
    CHECK(started.reaches_all());
    CHECK(started.directory.location(1) == (x.urls[1].ends_with("edited") ? url : "pg://e"));
  }
}

TEST_CASE("a node follows a move that has not recorded its URL, if it finds the fence") {
  busy_deployment x{1};
  x.urls[0] += "?as-the-operator";
  REQUIRE(x.move({1, "pg://d"}));
  x.check_intact();
  x.forget_former_addresses();
  CHECK(x.node().reaches_all());
  x.servers["pg://b"] = {};
  check_refused(x.start(x.urls), "Its last move went to pg://d");
}

TEST_CASE("a move that the home has forgotten is listed again, with a crash at any step") {
  for (const char* target : {"pg://d", "etcd://d"})
    for (const std::size_t kept_commits : {0U, 1U})
      for (const bool is_file_updated : {false, true})
        for (int crash = 0; crash <= max_steps; ++crash) {
          INFO(std::string{target} << ", " << kept_commits << " commits kept, file updated: "
                                   << is_file_updated << ", crash at " << crash);
          busy_deployment x{static_cast<unsigned>(crash)};
          const std::vector<std::string> lists = x.lists_during_move(target);
          REQUIRE(x.writer.reaches_all());
          x.store_list(lists.at(kept_commits));
          if (is_file_updated) x.urls[1] = target;
          if (crash % 2 == 1) x.servers["pg://b"] = {};

          const int writes = x.servers.writes;
          for (const move_request& what :
               {move_request{1}, {1, "pg://b"}, {1, "pg://e"}, {1, "pg://b?again", false}})
            REQUIRE_FALSE(x.move(what));
          REQUIRE(x.servers.writes == writes);
          static_cast<void>(x.move({1, target}, x.under_load(crash_at(crash))));
          REQUIRE(x.move({1, target}, x.under_load()));
          x.check_intact();
          REQUIRE(x.node().reaches_all());
        }
}

TEST_CASE("after several forgotten moves, only the last target is accepted") {
  for (const char* last : {"pg://e", "pg://b"}) {
    busy_deployment x{1};
    const std::string before = x.stored_list();
    for (const char* target : {"pg://d", last}) {
      REQUIRE(x.move({1, target}));
      REQUIRE(x.writer.reaches_all());
    }
    x.store_list(before);
    check_refused(x.move({1, "pg://d"}), "has moved on");
    REQUIRE(x.move({1, last}));
    x.check_intact();
  }
}

TEST_CASE("a move does not choose between two copies that may both have served") {
  busy_deployment x{1};
  const memory_servers::server unfenced = x.servers["pg://b"];
  x.store_list(x.lists_during_move("pg://d").back());
  x.servers["pg://b"] = unfenced;
  check_refused(x.move({1, "pg://d"}), "a complete copy");
  check_refused(x.move({1}), "a complete copy");
}

TEST_CASE("a cancellation needs consent if it cannot check the target") {
  for (const std::size_t kept_commits : {0U, 1U}) {
    busy_deployment x{1};
    x.store_list(x.lists_during_move("pg://d").at(kept_commits));
    x.servers["pg://d"].is_down = true;
    check_refused(x.move({1}), "--cancel --yes");
    const std::string before = x.stored_list();
    CHECK(x.move({.shard = 1, .accepts_loss = true}).value().is_cancelled);
    x.check_intact();

    // The abandoned copy stays unused even if the home also forgets the cancellation.
    x.servers["pg://d"].is_down = false;
    x.store_list(before);
    check_refused(x.move({1, "pg://d"}), "a complete copy");
    CHECK(x.move({1}).value().is_cancelled);
    x.check_intact();
  }
}

TEST_CASE("the shard list and the labels keep their format") {
  const shard_label home{7, 0, 2, 11, 1}, moved{7, 1, 2, 13, 2};
  shard_list list{{{home.id(), {}, 1}, {moved.id(), "etcd://b:1", 3, "etcd://c:1"}}};
  table golden;
  ::golden_rows::load(golden, "shard-list.txt");
  const std::string stored = golden.read({shard_list_key}).value;
  CHECK((list_in({"shard 7 0 2 11 1 0", stored}, 2).value().shards == list.shards));
  check_refused(list_in({"shard 7 0 2 11 1 1", stored}, 2), "no store", errc::not_found);
  check_refused(list_in({"shard 7 0 2 11 1 2", stored}, 2), "a restore");
  CHECK(moved.with(shard_label::phase::fenced).id() == "shard 7 1 2 13 2 3");
  for (std::size_t size = 0; size < stored.size(); ++size)
    CHECK_FALSE(shard_list::in(stored.substr(0, size)));

  add_former_address(list.shards[1], {"etcd://a:1", "etcd://d:1"});
  ::golden_rows::load(golden, "shard-list-addresses.txt");
  CHECK(list.value() == golden.read({shard_list_key}).value);
}
