// SPDX-License-Identifier: BSD-3-Clause
// Hand-overs beside a full link, a broken link between callers, and a subtree that cannot start.
#include "changing_cluster.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/actor_key.hpp>
#include <coppice/supervision/spawn_subtree.hpp>

#include <map>
#include <set>
#include <stdexcept>

using namespace changing;

namespace {

// ---- one instance of each key -------------------------------------------------------------------

struct errand {
  static constexpr std::string_view name = "stressed.errand";
  std::string id;
  millis takes{0};
  std::string padding{};
  static constexpr auto key = &errand::id;
};

struct census {
  std::map<std::string, int> alive;
  std::set<std::string> doubled;
  int starts = 0;
};

class counted_key : public actor<errand> {
 public:
  explicit counted_key(census* all) : all_(*all) {
    ++all_.starts;
    if (++all_.alive[key_] > 1) all_.doubled.insert(key_);
  }
  ~counted_key() { --all_.alive[key_]; }
  task<> on(const errand& e) {
    auto working = pause(e.takes);
    co_await working;
  }

 private:
  census& all_;
  const std::string key_ = actor_key(*this);
};

/// The nodes 0 and 1 call, and the nodes 2 and 3 are hosts.
struct busy_keys : cluster_with<ref<errand>, census> {
  static constexpr int count = 40;

  busy_keys(std::uint64_t seed, std::size_t bytes_per_ms)
      : cluster_with(
            {.seed = seed, .callers = 2, .bytes_per_ms = bytes_per_ms, .has_relays = false},
            [this](children& top, std::size_t) {
              census* const all = this;
              return top.keyed<counted_key>({.id = "keys", .role = "host"}, all);
            }) {
    start();
  }
  /// Node 1 gives each key a job, and keeps sending to all keys while the cluster changes.
  std::size_t doubled_keys_in(change what, millis job) {
    for (int k = 0; k < count; ++k) send(1, errand{key_number(k), job});
    repeat(10ms, [this] { send(1, errand{key_number(static_cast<int>(run.any(count)))}); });
    run.advance(millis{20 + run.any(100)});
    make(what, *this, 2);
    run.advance(job + 3s);
    CHECK(starts > count + 1);  // some keys have moved
    return doubled.size();
  }
};

/// The burst occupies a link of 10 Mbit/s for that long.
void check_join_beside_burst(millis burst) {
  constexpr std::size_t bytes_per_ms = 1'250;
  for (std::uint64_t seed = 1; seed <= 3; ++seed) {
    CAPTURE(seed);
    busy_keys c{seed, bytes_per_ms};
    const errand large{.id = "bulk", .padding = std::string(40 * bytes_per_ms, 'x')};
    for (millis filled{0}; filled < burst; filled += 40ms) c.send(0, large);
    CHECK(c.doubled_keys_in(change::join, 8s) == 0);
  }
}

void check_stop_of_host(bool are_callers_cut) {
  for (std::uint64_t seed = 1; seed <= 6; ++seed) {
    CAPTURE(seed);
    busy_keys c{seed, layout{}.bytes_per_ms};
    if (are_callers_cut) {
      c.run.cut(0, 1);
      c.run.cut(1, 0);
      c.run.advance(40s);
    }
    CHECK(c.doubled_keys_in(change::stop, 3s) == 0);
  }
}

// ---- a singleton whose subtree cannot start -----------------------------------------------------

struct page {
  std::size_t node = 0;
};
struct visit {
  static constexpr std::string_view name = "stressed.visit";
  using reply = page;
};

struct site_record {
  std::set<std::size_t> without_database;
  int visits = 0;
};

class database : public actor<> {
 public:
  database(site_record* record, std::size_t node) {
    if (record->without_database.contains(node)) throw std::runtime_error{"connection refused"};
  }
};

class front_end : public actor<visit> {
 public:
  front_end(site_record* record, std::size_t node) : record_(*record), node_(node) {}
  page on(const visit&) {
    ++record_.visits;
    return {node_};
  }

 private:
  site_record& record_;
  const std::size_t node_;
};

class web_site : public actor<visit> {
 public:
  web_site(site_record* record, std::size_t node) {
    front_ = spawn_subtree(*this, "parts", [&](children& parts) {
               parts.add<database>("database", record, node);
               return parts.add<front_end>("front", record, node);
             }).value();
  }
  void on(const visit& v, reply_slot<page> slot) { delegate(*this, front_, v, std::move(slot)); }

 private:
  ref<visit> front_;
};

/// Node 0 calls. The nodes 1 to 3 are hosts, and each has its number as its rank.
struct ranked_site : cluster_with<ref<visit>, site_record> {
  ranked_site()
      : cluster_with({.hosts = 3}, [this](children& top, std::size_t node) {
          site_record* const record = this;
          const auto rank = static_cast<std::uint32_t>(node);
          return top.singleton<web_site>({.id = "site", .role = "host", .rank = rank}, record,
                                         node);
        }) {
    start();
    run.advance(2s);  // the preferred host's probation
    REQUIRE(host() == 1);
    visits = 0;
  }
  std::size_t host() { return ask(0, visit{}).value().node; }

  /// Restarts the preferred host during an outage of 4 s. Returns how many messages were sent.
  int restart_during_outage(const std::set<std::size_t>& affected) {
    without_database = affected;
    run.after(4s, [this] { without_database.clear(); });
    stop(1);
    repeat(50ms, [this] {
      send(0, visit{});
      ++sent_;
    });
    run.advance(1s);
    run.start(1);
    run.advance(8s);
    end_load();
    run.advance(5s);
    return sent_;
  }

 private:
  int sent_ = 0;
};

/// The caller asks 80 times in 4 s, while the singleton leaves its host.
void check_attempts(const std::set<std::size_t>& affected) {
  ranked_site c;
  c.without_database = affected;
  c.run.shut_down(1);
  const std::uint64_t before = c.run[0].cluster().traffic().asks_sent;
  std::vector<testing::executor::question<visit>> asked;
  for (int i = 0; i < 80; ++i) {
    asked.push_back(c.begin(0, visit{}));
    c.run.advance(50ms);
  }
  // Each request once, ten attempts a second, and a margin for the nodes' own requests.
  CHECK(c.run[0].cluster().traffic().asks_sent - before <= 80 + 40 + 200);

  c.without_database.clear();
  c.run.advance_until([&asked] { return asked.back().answered(); }, 30s);
  int replies = 0;
  for (auto& each : asked) replies += each.answered() && each.take();
  CHECK(replies == 80);
}

void check_messages_survive(const std::set<std::size_t>& affected) {
  ranked_site c;
  const int sent = c.restart_during_outage(affected);
  CHECK(c.visits == sent);
}

void check_return_to_best_rank(const std::set<std::size_t>& affected) {
  ranked_site c;
  c.restart_during_outage(affected);
  while (c.now() < 10min && c.host() != 1) c.run.advance(10s);
  CHECK(c.host() == 1);
}

}  // namespace

TEST_CASE("a plain key has one instance while a host joins beside a burst of 5 s") {
  check_join_beside_burst(5s);
}

TEST_CASE("a plain key has one instance while a host joins beside a burst of 2 s") {
  check_join_beside_burst(2s);
}

TEST_CASE("a plain key has one instance while its host stops and two callers are cut apart") {
  check_stop_of_host(true);
}

TEST_CASE("a plain key has one instance while its host stops and all links work") {
  check_stop_of_host(false);
}

TEST_CASE("requests for a singleton that cannot start are tried ten times a second at most") {
  check_attempts({1, 2, 3});
}

TEST_CASE("requests for a singleton that moves at once are hardly repeated") { check_attempts({}); }

TEST_CASE("a singleton's messages reach the first subtree that starts after an outage") {
  check_messages_survive({1, 2, 3});
}

TEST_CASE("a singleton's messages pass one host on which its subtree cannot start") {
  check_messages_survive({2});
}

TEST_CASE("a singleton returns to the best rank after its subtree has failed on all hosts") {
  check_return_to_best_rank({1, 2, 3});
}

TEST_CASE("a singleton returns to the best rank after that host's restart") {
  check_return_to_best_rank({});
}
