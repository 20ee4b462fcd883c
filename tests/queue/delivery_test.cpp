// SPDX-License-Identifier: BSD-3-Clause
// A queue together with each kind of consumer: every message arrives, a durable consumer applies it
// once, and waiting for the consumer is no attempt.
#include "queue_stage.hpp"

#include "folders.hpp"
#include "scratch.hpp"

#include <coppice/runtime/single/singleton.hpp>
#include <coppice/runtime/store/sqlite/sqlite_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <map>

using namespace groups_tools;
using namespace coppice;

namespace {

struct payment {
  static constexpr std::string_view name = "delivery.payment";
  int account = 0, id = 0;
  static constexpr auto key = &payment::account;
  using reply = done;
};
struct balance {
  int payments = 0;
};

/// What the consumers do, and what they have done.
struct script {
  std::chrono::milliseconds takes{0};
  bool erases = false;
  std::function<bool(const payment&)> postpones = [](const payment&) { return false; };
  std::map<int, int> applied;  ///< by id
  int started = 0;

  bool applied_once(std::size_t messages) const {
    return applied.size() == messages &&
           std::all_of(applied.begin(), applied.end(), [](const auto& a) { return a.second == 1; });
  }
};

template <class Base>
class consumer : public Base {
 public:
  explicit consumer(script* s) : script_(s) {}
  task<result<done>> on(const payment& p) {
    ++script_->started;
    if (script_->postpones(p)) co_return retry_later("busy");
    if (script_->takes > 0ms) {
      auto working = this->pause(script_->takes);
      co_await working;
    }
    if constexpr (requires { typename Base::durable_turns; }) {
      if (script_->erases) this->erase();
      else ++this->change().payments;
    }
    ++script_->applied[p.id];
    co_return done{};
  }

 private:
  script* script_;
};
using plain_consumer = consumer<actor<payment>>;
using durable_consumer = consumer<durable<balance, payment>>;

enum class target : std::uint8_t { plain, replicas, keyed, singleton, guarded, second_queue };

ref<payment> add_target(children& top, target kind, script* s) {
  switch (kind) {
    case target::plain: return top.add<plain_consumer>("to", s);
    case target::replicas: return top.replicas<plain_consumer>({.id = "to", .max_in_flight = 1}, s);
    case target::keyed: return top.keyed<durable_consumer>("to", s);
    case target::singleton: return top.singleton<durable_consumer>("to", s);
    case target::guarded:
      return top.guard({.id = "guard", .attempt_timeout = 5s},
                       add_target(top, target::singleton, s));
    case target::second_queue: break;
  }
  return top.queue("second", add_target(top, target::plain, s));
}

struct pipeline : script, service {
  void start(target kind, queue_options spec = {}) {
    spec.id = "jobs";
    plant([this, kind, spec](children& top) {
      queue = top.queue(spec, add_target(top, kind, this));
    });
  }
  /// Enqueues all of them before the first is delivered.
  void put(int messages, int per_key = 1) {
    command(verb::pause);
    for (int i = 0; i < messages; ++i) run.send(queue, payment{i / per_key, i});
    command(verb::resume);
  }
  ref<payment> queue;
};

constexpr retry_options one_attempt{1s, 1s, 1};

}  // namespace

TEST_CASE("a durable consumer of many keys gets each message once, in whatever order they come") {
  for (const target kind : {target::singleton, target::guarded, target::second_queue}) {
    CAPTURE(kind);
    pipeline p;
    p.postpones = [&p](const payment&) { return p.started % 10 == 0; };
    p.start(kind);
    p.put(1'000, 10);
    p.run.advance(10min);
    CHECK(p.applied_once(1'000));
  }
}

TEST_CASE("messages that keep failing do not make a singleton's record grow") {
  pipeline p;
  p.postpones = [](const payment& x) { return x.id % 2 == 0; };
  p.start(target::singleton, {.retry = {1h, 1h, 20}});
  for (int i = 0; i < 4'000; ++i) REQUIRE(p.run.ask(p.queue, payment{i, i}));
  p.run.run_until_idle();
  CHECK(p.applied_once(2'000));
  // Without forgetting it would hold some 1,000 ranges of 3 bytes, beside 32 entries of 25.
  CHECK(p.store.all.all().at("s/to/0").value.size() < 2'000);
}

TEST_CASE("a dead letter that was applied after its timeout is not applied again by a retry") {
  for (const target kind : {target::keyed, target::singleton, target::guarded})
    for (const bool erases : {false, true}) {
      CAPTURE(kind);
      CAPTURE(erases);
      const queue_options spec{.retry = one_attempt, .attempt_timeout = 1s};
      pipeline p;
      p.erases = erases;
      p.takes = 2s;
      p.start(kind, spec);
      p.put(1);
      p.run.advance(1'500ms);
      p.stop();  // the queue stops first, and misses the late success
      p.start(kind, spec);
      REQUIRE(p.applied_once(1));
      REQUIRE(p.metric("dead") == 1);
      CHECK(p.store.all.all().at("s/to/0").value[0] != store::tombstone_format);
      p.takes = 0s;
      for (int id = 1; id <= 3; ++id) REQUIRE(p.run.ask(p.queue, payment{0, id}));
      p.run.advance(30min);  // a keyed actor is passivated
      CHECK(p.store.all.all().at("s/to/0").value[0] !=
            store::tombstone_format);  // which would expire
      p.stop();
      p.start(kind, spec);
      p.command(service::verb::retry);
      CHECK(p.metric("dead") == 0);
      CHECK(p.metric("waiting") == 0);
      CHECK(p.applied_once(4));
    }
}

// The file has field names, a delivery log, the origin of a dead letter, sizes and a release note.
TEST_CASE("what the first build with delivery logs has stored is understood") {
  const std::string golden = source_path("tests/store/golden/store-4.db");
  const queue_options spec{.retry = one_attempt, .capacity = 64, .attempt_timeout = 1s};
  const tools::scratch folder;
  std::filesystem::copy_file(golden, folder.path / "copy.db");
  const auto file = store::sqlite_file::open(folder.path / "copy.db", 0ms).value();
  const store::record all = file->read({{}, 1'000, "a", "z"}).value();
  pipeline p;
  for (const store::piece& row : all.rows) p.store.all.write({row.key, 0, row.value});
  p.join_cluster();
  detail::context_of(detail::core_of(p.run.system())).last_request_id = 1'000'000;
  p.start(target::singleton, spec);
  CHECK(p.command(service::verb::letters).size() == 1);
  p.command(service::verb::retry);
  CHECK(p.applied == std::map<int, int>{{2, 1}});  // 0 is the dead letter, and had been applied
  for (const auto& row : p.store.all.all())
    CHECK((row.first.starts_with("s/") || row.first.starts_with("k/")));
}

TEST_CASE("a dead letter that was never applied is applied by a retry, after later messages") {
  for (const target kind : {target::keyed, target::singleton}) {
    pipeline p;
    p.postpones = [](const payment& x) { return x.id == 0; };
    p.start(kind, {.time_to_live = 1h});
    p.put(1);
    p.run.advance(61min);
    REQUIRE(p.metric("dead") == 1);
    REQUIRE(p.run.ask(p.queue, payment{0, 1}));
    p.postpones = [](const payment&) { return false; };
    p.command(service::verb::retry);
    CHECK(p.applied_once(2));
  }
}

TEST_CASE("a key that an acknowledged message has erased leaves only a tombstone") {
  pipeline p;
  p.erases = true;
  p.start(target::keyed);
  p.put(3, 3);
  CHECK(p.store.all.all().at("s/to/0").value[0] == store::tombstone_format);
}

TEST_CASE("a backlog of slow jobs runs each job once with default options") {
  for (const target kind : {target::plain, target::replicas, target::singleton, target::guarded})
    for (const auto takes : {2'100ms, kind == target::guarded ? 4'900ms : 59'000ms}) {
      CAPTURE(kind);
      CAPTURE(takes.count());
      pipeline p;
      p.takes = takes;
      p.start(kind);
      const int jobs = takes < 5s ? 200 : 24;  // the slowest wait longer than a delivery may
      p.put(jobs);
      p.run.advance(jobs * takes + 10s);
      CHECK(p.started == jobs);
      CHECK(p.metric("handled_total") == jobs);
      CHECK(p.metric("failures_total") == 0);
    }
}

TEST_CASE("the attempt timeout runs from the start of the handler") {
  pipeline p;
  p.takes = 3s;
  p.start(target::plain, {.retry = one_attempt, .attempt_timeout = 2s});
  p.put(2);
  p.run.advance(4'900ms);
  CHECK(p.metric("failures_total") == 1);
  p.run.advance(200ms);
  CHECK(p.metric("failures_total") == 2);
}

TEST_CASE("if waiting in the mailbox counted, a handler within its timeout would use an attempt") {
  for (const bool is_planted : {false, true}) {
    const planted_fault fault{is_planted ? &detail::fault_switches::waiting_is_no_attempt
                                         : nullptr};
    pipeline p;
    p.takes = 1'500ms;
    p.start(target::plain, {.attempt_timeout = 2s});
    p.put(2);
    p.run.advance(5s);
    CHECK(p.metric("failures_total") == (is_planted ? 1 : 0));
  }
}

TEST_CASE("a queue that stops withdraws the deliveries that have not started") {
  pipeline p;
  p.takes = 2s;
  p.start(target::plain, {.retry = one_attempt});
  p.put(20);
  p.stop();
  CHECK(p.started == 1);
  p.start(target::plain, {.retry = one_attempt});
  p.run.advance(1min);
  CHECK(p.applied_once(20));
}

TEST_CASE("while a node that stops waits for a long job, its other queues deliver") {
  script quick;
  pipeline p;
  ref<payment> other;
  p.takes = 10s;
  p.plant([&](children& top) {
    p.queue = top.queue("jobs", add_target(top, target::plain, &p));
    other = top.queue("other", top.add<plain_consumer>("quick", &quick));
  });
  p.put(2);
  detail::attempt_gate& gate = detail::core_of(p.run.system()).attempts;
  const auto drained = [&] { return gate.drain(p.run.now().count()); };
  REQUIRE_FALSE(drained());
  REQUIRE(p.run.ask(other, payment{}));
  CHECK_FALSE(p.until(drained, 500ms));
  CHECK(quick.applied_once(1));
  SUBCASE("its partition runs") {}
  SUBCASE("its partition has ended") { detail_ref::get(p.queue)->kill(exit_reason::killed()); }
  CHECK(p.until(drained, 11s));
  CHECK(p.started == 1);
  CHECK(p.applied_once(1));
}

TEST_CASE("a job that orderly stops interrupt is not suspected of killing its process") {
  pipeline p;
  p.takes = 50s;
  p.start(target::plain, {.retry = one_attempt});
  p.put(1);
  for (int restarts = 0; restarts < 5; ++restarts) {
    p.stop();
    p.start(target::plain, {.retry = one_attempt});
  }
  p.run.advance(1min);
  CHECK(p.metric("dead") == 0);
  CHECK(p.applied_once(1));
}

TEST_CASE("a retry delay survives a clock that is set back") {
  pipeline ahead;
  ahead.postpones = [](const payment&) { return true; };
  ahead.run.advance(24h);
  ahead.start(target::plain);
  ahead.put(1);
  REQUIRE(ahead.metric("aside") == 1);
  ahead.stop();
  pipeline corrected;
  corrected.store.all = ahead.store.all;
  corrected.start(target::plain);
  corrected.run.advance(1'100ms);
  CHECK(corrected.applied_once(1));
}

TEST_CASE("in a cluster `most` bounds the whole queue within an eighth, and room comes back") {
  for (const int per_key : {1, 5'000}) {
    CAPTURE(per_key);
    pipeline p;
    p.join_cluster();
    p.start(target::plain, {.capacity = 2'000});
    p.command(service::verb::pause);
    for (int i = 0; i < 3'000; ++i) p.run.send(p.queue, payment{i / per_key, i});
    p.run.advance(1s);
    CHECK(p.metric("put_total") >= 2'000);
    CHECK(p.metric("put_total") <= 2'250);
    CHECK(p.metric("put_total") + p.metric("refused_total") == 3'000);
    p.command(service::verb::resume);
    p.run.advance(1s);
    for (int i = 0; i < 100; ++i) CHECK(p.run.ask(p.queue, payment{i, i}));
  }
}
