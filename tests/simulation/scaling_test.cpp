// SPDX-License-Identifier: BSD-3-Clause
// A range of 2 to 8 nodes that come and go under load.
#include "ledger.hpp"
#include "seeds.hpp"

#include <coppice/runtime/queue/queue.hpp>

#include <array>
#include <set>

using namespace simulated_ledger;

namespace {

constexpr std::size_t required = 2, range_size = 8;
constexpr int keys = 16;

struct job {
  static constexpr std::string_view name = "test.job";
  std::string in;
  int number = 0;
  static constexpr auto key = &job::in;
  using reply = done;
};
class worker : public durable<book, job, read_all> {
 public:
  done on(const job& j) {
    change().entries.push_back(j.number);
    return {};
  }
  book on(const read_all&) { return state(); }
};

struct elastic {
  struct node_refs {
    std::optional<supervised_tree> tree;
    ref<job, read_all> direct, behind_queue;
    ref<job> queue;
  };

  explicit elastic(std::uint64_t seed)
      : store{{.seed = seed, .max_latency = 2ms}}, run{options(seed)} {
    run.start();
    REQUIRE(settles());
  }
  testing::simulation_options options(std::uint64_t seed) {
    testing::simulation_options o{.seed = seed, .nodes = {}, .liveness = loopback_liveness};
    for (std::size_t n = 0; n < range_size; ++n) {
      o.nodes.push_back("w" + std::to_string(n));
      if (n >= required) o.optional.insert(o.nodes.back());
    }
    o.on_start = [this](testing::simulated_node& n) {
      node_refs& own = nodes[n.index()];
      store.connect(n);
      own.tree.emplace(n.system(), "work", [&own](children& top) {
        own.direct = top.keyed<worker>("direct");
        own.behind_queue = top.keyed<worker>("consumers");
        own.queue = top.queue<job>("jobs", own.behind_queue);
      });
      n.run().run_until_idle();
      n.plant(own.tree->root());
    };
    o.on_end = [this](testing::simulated_node& n) {
      node_refs& own = nodes[n.index()];
      own.direct = own.behind_queue = {};
      own.queue = {};
      own.tree.reset();
    };
    o.tell = [this](const std::string& line) {
      dials += line.find(" dials ") != line.npos ? 1 : 0;
    };
    o.network.has_relays = seeds::has_relays(o.seed);
    return o;
  }

  bool settles() {
    for (int tenths = 0; tenths < 100 && !run.all_up(); ++tenths) run.advance(100ms);
    return run.all_up();
  }
  void set_dials_between_optional_nodes(testing::dial_fate fate) {
    for (std::size_t a = required; a < range_size; ++a)
      for (std::size_t b = required; b < range_size; ++b)
        if (a != b) run.dials(a, b, fate);
  }
  std::multiset<int> entries(const ref<job, read_all>& group) {
    std::multiset<int> all;
    for (int key = 0; key < keys; ++key) {
      auto asked = run[0].run().begin_ask(group, read_all{std::to_string(key)}, 10s);
      REQUIRE(run.advance_until([&] { return asked.answered(); }, 11s));
      const book found = asked.take().value();
      all.insert(found.entries.begin(), found.entries.end());
    }
    return all;
  }
  member view(std::size_t of) { return run[0].cluster().members()[of]; }

  testing::memory_store store;
  deletion_checker deletions{store.records(), [this] { return run.now(); }};
  std::array<node_refs, range_size> nodes;
  int dials = 0;
  testing::simulation run;
};

}  // namespace

TEST_CASE("nodes that start and stop under load fail no request and lose no message" *
          seeds::suite()) {
  const seeds all{3, 300};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    elastic e{seed};
    std::vector<testing::executor::question<job>> asked;
    std::multiset<int> sent;
    const auto load_for = [&](std::uint64_t ticks) {
      for (; ticks > 0; --ticks, e.run.advance(20ms)) {
        const job next{std::to_string(e.run.any(keys)), static_cast<int>(sent.size())};
        sent.insert(next.number);
        e.run.run_on(e.run.any(required), [&](testing::simulated_node& n) {
          asked.push_back(n.run().begin_ask(e.nodes[n.index()].direct, next, 10s));
          asked.push_back(n.run().begin_ask(e.nodes[n.index()].queue, next, 10s));
        });
      }
    };
    // One at a time as under `coppice scale`, or all at once as under Kubernetes.
    const std::uint64_t ticks_apart = e.run.any(2) * 5;
    for (std::size_t n = required; n < range_size; ++n, load_for(ticks_apart)) e.run.start(n);
    load_for(1 + e.run.any(40));
    for (std::size_t n = range_size; n-- > required; load_for(ticks_apart)) e.run.shut_down(n);
    load_for(20);
    e.run.advance(11s);

    for (auto& question : asked) {
      REQUIRE(question.answered());
      const result<done> reply = question.take();
      REQUIRE_MESSAGE(reply, reply.error().message());
    }
    CHECK(e.entries(e.nodes[0].direct) == sent);
    CHECK(e.entries(e.nodes[0].behind_queue) == sent);
    for (std::size_t n = required; n < range_size; ++n) CHECK(e.view(n).absent);
  }
}

TEST_CASE("absent nodes are dialled once, and one that has left not at all") {
  elastic e{1};
  e.run.advance(1min);
  CHECK(e.dials <= static_cast<int>(required * (range_size + 1)));
  e.run.start(5);
  REQUIRE(e.settles());
  CHECK_FALSE(e.view(5).absent);
  e.run.shut_down(5);
  e.run.advance(2s);
  e.dials = 0;
  e.run.advance(1min);
  CHECK(e.dials == 0);
}

TEST_CASE("a request to an absent node fails at once, wherever the only dial to it has failed") {
  for (std::chrono::microseconds alive{0}; alive < 3ms; alive += 100us) {
    CAPTURE(alive.count());
    elastic e{1};
    e.run.start(2);
    REQUIRE(e.settles());
    for (std::size_t n = 0; n < required; ++n) e.run.end(n, testing::crash::killed);
    e.run.start(0);
    e.run.advance(alive);
    e.run.end(2, testing::crash::killed);
    e.run.advance(10s);
    const ref<job> absent = e.run[0].cluster().at<job>("w2:/work/direct").value();
    auto asked = e.run[0].run().begin_ask(absent, job{"a"}, 2s);
    REQUIRE(e.run.advance_until([&] { return asked.answered(); }, 3s));
    CHECK(asked.take().error().code() == errc::unreachable);
  }
}

TEST_CASE("optional nodes whose first dials have failed find each other through their peers") {
  elastic e{3};  // without relays
  e.set_dials_between_optional_nodes(testing::dial_fate::fails);
  for (std::size_t n = required; n < range_size; ++n) e.run.start(n);
  e.run.advance(5s);
  REQUIRE_FALSE(e.run.all_up());
  e.set_dials_between_optional_nodes(testing::dial_fate::works);
  CHECK(e.settles());
}

TEST_CASE("an optional node that disappears is lost, and rejoins after a partition of any length") {
  elastic e{1};
  e.run.start(2);
  REQUIRE(e.settles());
  for (std::size_t n = 0; n < required; ++n) e.run.cut(n, 2), e.run.cut(2, n);
  e.run.advance(10s);
  CHECK(e.view(2).opinion == opinion::unreachable);
  CHECK_FALSE(e.view(2).absent);
  e.run.advance(15min);
  CHECK(e.view(2).absent);
  e.run.mend();
  CHECK(e.settles());
  CHECK_FALSE(e.view(2).absent);
}

TEST_CASE("an injected cut makes one node deaf to another, ends by itself and loses nothing") {
  elastic e{1};
  e.run.advance(2s);
  cluster_shell& deaf = cluster_shell_access::of(e.run[1].cluster());
  REQUIRE(deaf.cut_from("w0", 2s));
  std::vector<testing::executor::question<job>> asked;
  e.run.run_on(0, [&](testing::simulated_node& n) {
    for (int key = 0; key < keys; ++key)
      asked.push_back(n.run().begin_ask(e.nodes[0].direct, job{std::to_string(key), key}, 10s));
  });
  e.run.advance(1500ms);
  CHECK(e.run[1].opinion_of(0) == opinion::unreachable);
  CHECK(deaf.cut_peers() == std::vector<std::string>{"w0"});
  e.run.advance(600ms);
  CHECK(deaf.cut_peers().empty());
  CHECK(e.settles());
  e.run.advance(1s);
  for (auto& question : asked) CHECK((question.answered() && question.take()));
  CHECK(e.entries(e.nodes[0].direct).size() == keys);
}
