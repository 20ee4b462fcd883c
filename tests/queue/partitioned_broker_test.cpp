// SPDX-License-Identifier: BSD-3-Clause
// A queue on a simulated partitioned broker, on one node.
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/single/singleton.hpp>

#include <algorithm>
#include <cstdlib>
#include <fstream>
#include <map>

#include "folders.hpp"
#include "memory_topic.hpp"
#include "queue_stage.hpp"
#include "trace/spans.hpp"

using namespace groups_tools;

namespace {

struct entry {
  static constexpr std::string_view name = "partitioned.entry";
  static constexpr bool bare = true;
  std::string text, account;
  static constexpr auto key = &entry::account;
  using reply = coppice::done;
};
struct chore {
  static constexpr std::string_view name = "partitioned.chore";
  std::string text;
  using reply = coppice::done;
};

using texts = std::vector<std::string>;

struct script {
  texts started, handled;
  std::map<std::string, int> failures;  ///< left, by text
  std::map<std::string, std::chrono::milliseconds> work;  ///< of the first run, by text
  std::chrono::milliseconds usual_work{0};

  bool fails(const std::string& text) { return failures[text] > 0 && failures[text]-- > 0; }
  std::chrono::milliseconds begin(const std::string& text) {
    started.push_back(text);
    const auto special = work.extract(text);
    return special ? special.mapped() : usual_work;
  }
};

template <class Base>
class scripted : public Base {
 public:
  explicit scripted(script* with) : script_(*with) {}
  coppice::task<coppice::result<coppice::done>> on(const entry& e) { return apply(e.text); }
  coppice::task<coppice::result<coppice::done>> on(const chore& c) { return apply(c.text); }

 private:
  coppice::task<coppice::result<coppice::done>> apply(std::string text) {
    if (const auto time = script_.begin(text); time > 0ms) {
      auto working = this->pause(time);
      co_await working;
    }
    if (script_.fails(text)) co_return coppice::fail("not this time");
    if constexpr (requires { this->state(); }) ++this->change().applied;
    script_.handled.push_back(text);
    co_return coppice::done{};
  }

  script& script_;
};
struct counter {
  int applied = 0;
};
using worker = scripted<coppice::actor<entry, chore>>;
using account = scripted<coppice::durable<counter, entry>>;

/// The topic is a base, because it must outlive the actor system.
struct topic_holder {
  std::function<std::chrono::milliseconds()> clock;
  memory_topic topic;
  script plan{};
  explicit topic_holder(std::size_t partitions) : topic(partitions, [this] { return clock(); }) {}
};

struct topic_stage : topic_holder, service {
  coppice::ref<entry> entries;
  coppice::ref<chore> chores;

  explicit topic_stage(std::size_t partitions = 1) : topic_holder(partitions) {
    coppice::detail::core& home = coppice::detail::core_of(run.system());
    clock = [&home] { return std::chrono::milliseconds{home.clock.now()}; };
    coppice::detail::queue_registry::of(home).open_broker = [this](const std::string&) {
      return topic.connect();
    };
  }
  void start(coppice::queue_options spec = {}, coppice::child_options consumer = {.id = "worker"}) {
    spec.id = "jobs";
    plant([this, spec, consumer](coppice::children& top) {
      entries = top.queue<entry>(spec, top.add<worker>(consumer, &plan));
    });
    run.advance(1s);
  }
  void start_durable(coppice::queue_options spec, bool keyed) {
    spec.id = "jobs";
    plant([this, spec, keyed](coppice::children& top) {
      const coppice::ref<entry> to =
          keyed ? coppice::ref<entry>{top.keyed<account>("all", &plan)}
                : coppice::ref<entry>{top.singleton<account>("one", &plan)};
      entries = top.queue<entry>(spec, to);
    });
    run.advance(1s);
  }
  void start_keyless() {
    plant([this](coppice::children& top) {
      chores = top.queue<chore>("jobs", top.add<worker>("worker", &plan));
    });
    run.advance(1s);
  }
  /// As another program: the first letter of each text is its key.
  void produce(const texts& all, std::int32_t partition = 0) {
    for (const std::string& text : all)
      topic.append({partition, 0, text, {}, {{}, 1'000 + clock().count(), text.substr(0, 1)}});
  }
  std::optional<std::int64_t> committed() const { return topic.partitions[0].committed; }
};

texts numbered(int count, std::size_t padding = 0) {
  texts all;
  all.reserve(count);
  for (int i = 0; i < count; ++i)
    all.push_back(static_cast<char>('0' + i % 75) + std::to_string(i) + std::string(padding, ' '));
  return all;
}

void load_golden(topic_stage& s, const std::string& path) {
  std::ifstream in{path};
  for (std::string key, hex; in >> key >> hex;) {
    std::string value;
    for (std::size_t i = 0; i < hex.size(); i += 2)
      value += static_cast<char>(coppice::detail::hex_in<unsigned>(hex.substr(i, 2)));
    s.store.all.write({key, 0, value});
  }
}

}  // namespace

TEST_CASE("a bare event's key is the record key, and null keys and values arrive as empty text") {
  topic_stage s;
  s.start();
  REQUIRE(s.run.ask(s.entries, entry{"hello", "ann"}, 5s));
  const auto& published = s.topic.partitions[0].records.at(0);
  CHECK(published.value == "hello");
  CHECK(published.with.key == "ann");
  s.topic.append({});
  s.run.advance(1s);
  CHECK(s.plan.handled == texts{"hello", ""});
  CHECK(s.committed() == 2);
  CHECK(s.metric("lag") == 0);
  CHECK(s.metric("assigned_partitions") == 1);
}

TEST_CASE("later records of a key wait behind a failed one, also for the next owner") {
  topic_stage s;
  s.start({.retry = {5s, 5s, 20}});
  s.plan.failures["a1"] = 3;
  s.produce({"a1", "b1", "a2"});
  s.run.advance(1s);
  CHECK(s.committed() == 3);
  SUBCASE("the same owner") {}
  SUBCASE("after a rebalance") { s.topic.rebalance(); }
  SUBCASE("after a restart") {
    s.stop();
    s.start({.retry = {5s, 5s, 20}});
  }
  s.produce({"a3", "b2"});
  s.run.advance(1s);
  CHECK(s.plan.handled == texts{"b1", "b2"});
  s.run.advance(20s);
  CHECK(s.plan.handled == texts{"b1", "b2", "a1", "a2", "a3"});

  s.produce({"b3"});  // its progress brings the news that the key is free again
  s.run.advance(6s);
  const double stored = s.metric("put_total");
  s.produce({"a4"});
  s.run.advance(1s);
  CHECK(s.plan.handled.back() == "a4");
  CHECK(s.metric("put_total") == stored);
}

TEST_CASE("no offset is committed beyond a failed record until the store has it") {
  topic_stage s;
  s.start();
  s.store.holds = true;
  s.plan.failures["b1"] = 1;
  s.produce({"a1", "b1", "c1"});
  s.run.advance(1min);
  CHECK(s.committed() == 1);
  CHECK(s.metric("lag") == 2);
  s.store.write_always();
  s.run.advance(5s);
  CHECK(s.committed() == 3);
  CHECK(s.plan.handled == texts{"a1", "c1", "b1"});
}

TEST_CASE("a full queue leaves records on the broker, and takes them when it has room") {
  topic_stage s;
  s.start({.retry = {100ms, 100ms, 1'000}, .capacity = 32});
  s.plan.failures["a"] = 100;
  s.produce({"a"});
  s.produce(texts(99, "ab"));
  s.run.advance(3s);
  CHECK(s.committed() == 32);
  s.run.advance(30s);
  CHECK(s.committed() == 100);
  CHECK(s.plan.handled.size() == 100);
  CHECK(s.plan.handled.front() == "a");
}

TEST_CASE("a durable consumer applies a record once") {
  bool keyed = true;
  for (int round = 0; round < 2; ++round, keyed = false) {
    CAPTURE(keyed);
    topic_stage s;
    const coppice::queue_options spec{.retry = {100ms, 100ms, 1}, .attempt_timeout = 1s};
    s.start_durable(spec, keyed);
    // Two are applied after their timeouts: one from the broker, and one from the store.
    s.plan.work = {{"a1", 1'500ms}, {"a2", 1'500ms}};
    s.plan.failures["a3"] = 1;
    s.topic.drops_commits = true;
    s.produce({"a1", "a2", "a3"});
    REQUIRE(s.until([&s] { return s.metric("dead") == 1; }));
    s.stop();  // the queue stops first, and misses the late success
    s.start_durable(spec, keyed);
    s.run.advance(5s);
    s.produce({"a4", "b1"});
    s.run.advance(1s);
    s.topic.expel_all();
    s.run.advance(5s);
    CHECK(s.metric("dead") == 2);
    s.command(service::verb::retry);
    s.run.advance(5s);
    std::sort(s.plan.handled.begin(), s.plan.handled.end());
    CHECK(s.plan.handled == texts{"a1", "a2", "a3", "a4", "b1"});
    for (const auto& [key, row] : s.store.all.all()) CHECK(key.find("/p/") == std::string::npos);
  }
}

TEST_CASE("a recreated topic stops its partition until the generation is raised") {
  topic_stage s;
  s.start_durable({}, true);
  s.produce({"a1", "a2", "a3"});
  s.run.advance(1s);
  SUBCASE("while the node runs") {
    s.topic.partitions[0] = {};
    s.run.advance(1s);
    s.produce({"a4", "a5", "a6", "a7"});
    s.run.advance(1s);
    s.topic.rebalance();
    s.run.advance(2s);
  }
  SUBCASE("while it is stopped") {
    s.stop();
    s.topic.partitions[0] = {};
    s.run.advance(1s);
    s.produce({"a4", "a5", "a6", "a7"});
    s.start_durable({}, true);
  }
  CHECK(s.topic.stalled.find("raise `generation`") != std::string::npos);
  CHECK(s.plan.handled.size() == 3);
  CHECK(s.committed().value_or(0) == 0);
  s.stop();
  ++s.topic.generation;
  s.start_durable({}, true);
  CHECK(s.topic.stalled.empty());
  CHECK(s.plan.handled == texts{"a1", "a2", "a3", "a4", "a5", "a6", "a7"});
}

TEST_CASE("the broker is not logged as back while a partition is stopped") {
  topic_stage s;
  s.start();
  s.produce({"a1", "a2"});
  s.run.advance(1s);
  bool is_recreated = false;
  SUBCASE("an outage") {}
  SUBCASE("a recreated topic") {
    is_recreated = true;
    s.topic.partitions[0] = {};
    s.run.advance(1s);
    s.produce({"a3", "a4", "a5"});
    s.run.advance(1s);
  }
  s.topic.is_down = true;
  s.run.advance(1s);
  s.topic.is_down = false;
  REQUIRE(s.topic.stalled.empty() != is_recreated);
  REQUIRE(s.run.ask(s.entries, entry{"b1", "b"}, 2s));
  const texts lines = s.run.logged();
  CHECK(std::count_if(lines.begin(), lines.end(), [](const std::string& line) {
          return line.find("the broker is back") != std::string::npos;
        }) == (is_recreated ? 0 : 1));
}

TEST_CASE("records that are read again are skipped and counted, as are those lost to retention") {
  topic_stage s;
  s.start();
  s.produce({"a1", "a2"});
  s.run.advance(1s);
  s.stop();
  s.produce({"a3", "a4", "a5"});
  SUBCASE("the offset was reset") {
    s.topic.partitions[0].committed.reset();
    s.start();
    CHECK(s.metric("skipped_total") == 2);
    CHECK(s.plan.handled == texts{"a1", "a2", "a3", "a4", "a5"});
  }
  SUBCASE("retention") {
    SUBCASE("with the offset") {}
    SUBCASE("after the offset has expired") { s.topic.partitions[0].committed.reset(); }
    s.topic.partitions[0].start = 4;
    s.start();
    CHECK(s.metric("lost_total") == 2);
    CHECK(s.plan.handled == texts{"a1", "a2", "a5"});
  }
  SUBCASE("retention has left nothing") {
    s.topic.partitions[0].start = 5;
    s.start();
    s.topic.rebalance();
    s.run.advance(2s);
    CHECK(s.metric("lost_total") == 3);
  }
  CHECK(s.committed() == 5);
}

TEST_CASE("after a restore, the records that were waiting at the backup are delivered") {
  topic_stage s;
  s.produce({"a0"});
  texts before_backup{"a1"};
  SUBCASE("the partition has made progress") { s.topic.partitions[0].committed = 1; }
  SUBCASE("it has made none since an operator chose its offset") {
    s.topic.partitions[0].committed = 1;
    before_backup.clear();
  }
  SUBCASE("it has made none, and the group has no offset") {
    s.topic.partitions[0] = {};
    before_backup.clear();
  }
  s.produce(before_backup);
  s.start_durable({}, true);
  s.stop();
  REQUIRE(s.plan.handled == before_backup);
  s.produce({"a2", "a3", "a4"});
  const coppice::store::table backup = s.store.all;
  s.start_durable({}, true);
  s.stop();
  REQUIRE(s.committed() == s.topic.partitions[0].end());

  s.store.all = backup;
  s.plan.handled.clear();
  s.produce({"a5"});
  s.start_durable({}, true);
  CHECK(s.plan.handled == texts{"a2", "a3", "a4", "a5"});
  CHECK(s.committed() == s.topic.partitions[0].end());
  CHECK(s.metric("lost_total") == 0);
}

TEST_CASE("a stored row that has only a stream's first offset makes the next owner begin there") {
  topic_stage s;
  load_golden(s, source_path("tests/store/golden/stream-start-row.txt"));
  s.produce({"a0", "a1", "a2"});
  s.topic.partitions[0].committed = 3;
  s.start();
  CHECK(s.plan.handled == texts{"a1", "a2"});
}

TEST_CASE("while the broker is down, a keyed put waits and fails by its deadline, unsent") {
  topic_stage s;
  s.start();
  s.topic.is_down = true;
  auto hasty = s.run.begin_ask(s.entries, entry{"a1", "a"}, 2s);
  auto patient = s.run.begin_ask(s.entries, entry{"a2", "a"}, 20s);
  s.run.advance(2s);
  REQUIRE(hasty.answered());
  const coppice::error why = hasty.take().error();
  CHECK(why.not_executed());
  CHECK(why.message().find("no broker answers") != std::string::npos);
  s.topic.is_down = false;
  s.run.advance(3s);
  REQUIRE(patient.answered());
  CHECK(patient.take());
  CHECK(s.plan.handled == texts{"a2"});
}

TEST_CASE("a put that waits behind unconfirmed ones fails as not executed") {
  topic_stage s;
  s.start();
  s.topic.is_leaderless = true;
  for (std::size_t i = 0; i < coppice::detail::broker_window::max_in_flight; ++i)
    s.run.send(s.entries, entry{"a1", "a"});
  const auto put = s.run.ask(s.entries, entry{"b1", "b"}, 3s);
  REQUIRE_FALSE(put);
  CHECK(put.error().not_executed());
}

TEST_CASE("a large record that follows a failed one arrives whole") {
  topic_stage s;
  s.start({.retry = {100ms, 100ms, 5}});
  s.plan.failures["a1"] = 2;
  const texts all{"a1", std::string(std::size_t{3} << 20, 'a')};
  s.produce(all);
  s.run.advance(2s);
  CHECK(s.plan.handled == all);
}

TEST_CASE("while the broker is down, a keyless put goes to the store") {
  topic_stage s;
  s.start_keyless();
  s.topic.is_down = true;
  CHECK(s.run.ask(s.chores, chore{"one"}, 2s));
  s.run.advance(1s);
  CHECK(s.plan.handled == texts{"one"});
  CHECK(s.topic.partitions[0].records.empty());
}

TEST_CASE("a record that the broker finds too large is refused with its reason") {
  topic_stage s;
  s.topic.most_bytes = 100;
  const std::string large(200, 'x');
  const auto put = [&s](const std::string& text) {
    return s.chores ? s.run.ask(s.chores, chore{text}, 2s)
                    : s.run.ask(s.entries, entry{text, "a"}, 2s);
  };
  SUBCASE("keyed") { s.start(); }
  SUBCASE("keyless") { s.start_keyless(); }
  const auto refused = put(large);
  REQUIRE_FALSE(refused);
  CHECK(refused.error().code() == coppice::errc::limit);
  CHECK(refused.error().message().find("too large") != std::string::npos);
  CHECK(put("small"));
  CHECK(s.topic.partitions[0].records.size() == 1);
}

TEST_CASE("undecodable, null and huge records become dead letters") {
  topic_stage s;
  s.start_keyless();
  s.produce({"no event", std::string(std::size_t{9} << 20, 'x')});
  s.topic.append({});
  s.run.advance(2s);
  CHECK(s.metric("dead") == 3);
  CHECK(s.committed() == 3);
}

TEST_CASE("slow handlers cause no rebalance, and a backlog stays on the broker") {
  topic_stage s{4};
  s.start({.attempt_timeout = 1h});
  s.plan.usual_work = 20min;
  for (std::int32_t partition = 0; partition < 4; ++partition)
    s.produce(numbered(200, 100'000), partition);
  s.run.advance(200s);
  CHECK(s.topic.assignments == 1);
  CHECK(s.metric("in_hand") == 64);
  CHECK(s.topic.fetched_bytes < std::size_t{48} << 20);
}

TEST_CASE("a revocation waits for running handlers, withdraws the others, and then gives up") {
  topic_stage s;
  s.start();
  std::chrono::milliseconds work = 3s;
  SUBCASE("the handler ends in time") {}
  SUBCASE("it does not") { work = 30s; }
  s.plan.work["a1"] = work;
  s.produce({"a1", "b1", "a2"});
  s.run.advance(500ms);
  s.topic.rebalance();
  s.run.advance(2s);
  CHECK(s.topic.assignments == 1);
  s.run.advance(11s);
  CHECK(s.topic.assignments == 2);
  s.run.advance(30s);
  CHECK(s.plan.handled == (work == 3s ? texts{"a1", "b1", "a2"} : texts{"a1", "a1", "b1", "a2"}));
}

TEST_CASE("a paused queue leaves the group, and a small mailbox moves nothing to the store") {
  topic_stage s;
  s.start({}, {.id = "worker", .capacity = 4});
  s.plan.usual_work = 5ms;
  s.command(service::verb::pause);
  s.run.advance(1s);
  s.produce(numbered(300));
  s.run.advance(1s);
  CHECK(s.metric("assigned_partitions") == 0);
  CHECK(s.metric("lag") == 300);
  s.command(service::verb::resume);
  s.run.advance(10s);
  CHECK(s.plan.handled.size() == 300);
  CHECK(s.metric("put_total") == 0);
}

TEST_CASE("a trace continues through a partitioned broker and the store") {
  topic_stage s;
  const auto seen = traced::record(s.run.system(), 0);
  s.start();
  s.plan.failures["a1"] = 1;
  {
    const auto scope = traced::caller(s.run.system(), traced::sampled_header);
    s.run.begin_ask(s.entries, entry{"a1", "a"});
  }
  s.run.advance(5s);
  CHECK(std::count_if(seen->all.begin(), seen->all.end(),
                      [](const auto& x) { return x.actor == "/site/worker"; }) == 2);
  for (const traced::span_record& x : seen->all)
    CHECK(coppice::detail::hex_of(x.trace) == traced::header_trace_id);
}

TEST_CASE("the stored rows of a stream keep their format and their meaning") {
  const std::string golden = source_path("tests/store/golden/stream-rows.txt");
  topic_stage s;
  if (const char* const again = ::secure_getenv("COPPICE_REGENERATE"); again && *again == '1') {
    s.start({.retry = {100ms, 100ms, 1}});
    s.plan.failures["a1"] = 2;
    s.produce({"a1", "b1"});
    s.run.advance(2s);
    s.stop();
    std::ofstream out{golden};
    for (const auto& [key, row] : s.store.all.all()) {
      if (!key.starts_with("q/jobs/0/") && key != "s/jobs/0") continue;
      std::string hex;
      for (const unsigned char c : row.value) coppice::detail::append_hex(hex, c, 2);
      out << key << ' ' << hex << '\n';
    }
    return;
  }
  load_golden(s, golden);
  s.produce({"a1", "b1"});
  s.start();
  CHECK(s.metric("skipped_total") == 2);
  s.produce({"a2"});
  s.run.advance(1s);
  CHECK(s.metric("put_total") == 1);  // its key has a dead letter
  s.command(service::verb::retry);
  s.run.advance(1s);
  CHECK(s.plan.handled == texts{"a2", "a1"});
}
