// SPDX-License-Identifier: BSD-3-Clause
// Registries converge after random changes and faults.
#include "registry_site.hpp"
#include "seeds.hpp"

#include <array>
#include <map>
#include <memory>

using namespace simulated_trees;

namespace {

constexpr std::array rooms{"hall", "attic", "cellar"};
constexpr std::size_t agents_per_node = 12;

/// What the live incarnation of one agent has registered and follows.
struct agent_record {
  std::map<std::string, std::string> users{};  ///< by room
  std::set<std::string> followed{};
  const mirror* seen = nullptr;
};
struct chaos_records {
  std::array<std::array<agent_record, agents_per_node>, 3> records;
  std::array<std::array<ref<act>, agents_per_node>, 3> agents;
  int contradictions = 0;
};

class registry_chaos : chaos_records {
 public:
  explicit registry_chaos(std::uint64_t seed)
      : s_{{.seed = seed,
            .limits = {.message_bytes = seed % 2 ? 1'024U : 1U << 24},
            .network = {.has_relays = seeds::has_relays(seed)}}} {
    s_.more = [this](children& top, site_refs&, std::size_t node) {
      for (std::size_t i = 0; i < agents_per_node; ++i)
        agents.at(node).at(i) =
            top.add<agent>("agent" + std::to_string(i),
                           std::function{[this, &own = records.at(node).at(i)](agent& a) {
                             own = {.seen = &a.seen};
                             a.seen.on_notice = [this, &a](const auto&) {
                               contradictions += a.seen.contradictions;
                             };
                           }});
    };
    s_.start();
  }
  ~registry_chaos() { agents = {}; }

  void play() {
    for (int step = 0; step < 400; ++step) {
      const std::size_t node = any(3);
      if (any(25) == 0) inject_fault(node);
      else if (s_.run[node].running() && !s_.run[node].stalled())
        for (std::size_t n = any(10) == 0 ? 40 : 1; n > 0; --n) change(node);
      s_.run.advance(std::chrono::microseconds{any(8) == 0 ? any(1'000'000) : any(2'000)});
    }
  }
  void settle() {
    s_.run.mend();
    s_.run.advance(26s);  // for stops and pauses
    s_.run.start();
    REQUIRE(s_.run.advance_until([this] { return s_.run.all_up(); }, 30s));
    for (std::size_t node = 0; node < 3; ++node) {
      std::ignore = s_.ask(node, s_.at.at(node).hub, restart_child{.id = "people"});
      for (const ref<act>& each : agents.at(node))
        s_.send(node, each, act{[](agent& a) { a.postpone_notices(false); }});
    }
    s_.run.advance(2s);
  }
  /// Returns the number of live entries.
  std::size_t check() {
    std::size_t total = 0;
    for (const char* const room : rooms) {
      const names listed = users_in(s_.at[0].people, room);
      CHECK(std::multiset(listed.begin(), listed.end()) == live_users(room));
      total += listed.size();
      for (std::size_t node = 0; node < 3; ++node) {
        CHECK(users_in(s_.at.at(node).people, room) == listed);
        for (const agent_record& each : records.at(node))
          if (each.followed.contains(room)) CHECK(each.seen->users_in(room) == listed);
      }
    }
    CHECK(contradictions == 0);
    return total;
  }

 private:
  std::size_t any(std::size_t below) { return s_.run.any(below); }

  std::multiset<std::string> live_users(const std::string& room) {
    std::multiset<std::string> all;
    for (std::size_t node = 0; node < 3; ++node)
      for (const agent_record& each : records.at(node))
        if (const auto found = each.users.find(room); found != each.users.end())
          all.insert(s_.run[node].name() + ':' + found->second);
    return all;
  }

  void change(std::size_t node) {
    const std::size_t which = any(agents_per_node), what = any(20);
    const std::string room = rooms.at(any(rooms.size()));
    const std::string user = std::to_string(++changes_) + std::string(any(200), '.');
    s_.send(node, agents.at(node).at(which),
            act{[=, &people = s_.at.at(node).people, &own = records.at(node).at(which)](agent& a) {
              if (what < 10) {
                register_entry(a, people, {room, user});
                own.users[room] = user;
              } else if (what < 14) {
                unregister_entry(a, people, room);
                own.users.erase(room);
              } else if (what < 17) {
                follow_entries(a, people, room);
                own.followed.insert(room);
              } else if (what == 17) {
                unfollow_entries(a, people, room);
                own.followed.erase(room);
                a.seen.rooms.erase(room);
              } else if (what == 18) {
                a.postpone_notices(user.size() % 2 == 0);
              } else {
                throw std::runtime_error{"on purpose"};
              }
            }});
  }

  void inject_fault(std::size_t node) {
    testing::simulation& run = s_.run;
    if (!run[node].running()) return run.start(node);
    if (run[node].stalled()) return;
    const std::size_t other = (node + 1 + any(2)) % 3;
    const site_refs& own = s_.at.at(node);
    switch (any(13)) {
      case 0: return run.end(node, testing::crash::killed);
      case 1: return run.end(node, testing::crash::powered_off);
      case 2: run.end(node, testing::crash::powered_off); return run.start(node);
      case 3: return run.shut_down(node);
      case 4: return run.stall(node, std::chrono::milliseconds{any(12'000)});
      case 5: return run.cut(node, other);
      case 6: return s_.isolate(node);
      case 7: return run.reset(node, other);
      case 8: return s_.crash(node, any(2) == 0 ? ref<>{own.people} : ref<>{own.hub});
      case 9: std::ignore = s_.begin(node, own.hub, terminate_child{.id = "people"}); return;
      case 10: std::ignore = s_.begin(node, own.hub, restart_child{.id = "people"}); return;
      default: return run.mend();
    }
  }

  registry_site s_;
  int changes_ = 0;
};

}  // namespace

TEST_CASE("after random changes and faults each node and follower lists exactly the live entries" *
          seeds::suite()) {
  const seeds played{12, 2'000};
  std::size_t entries = 0;
  for (std::uint64_t seed = played.first; seed < played.end; ++seed) {
    INFO("COPPICE_SEED=", seed);
    registry_chaos chaos{seed};
    for (int round = 0; round < 2; ++round) {
      chaos.play();
      chaos.settle();
      entries += chaos.check();
    }
  }
  if (!seeds::replaying()) CHECK(entries > played.count());
}
