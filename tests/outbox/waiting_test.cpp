// SPDX-License-Identifier: BSD-3-Clause
// What an operator sees of waiting messages, and their extra retries.
#include "bank.hpp"
#include "golden_rows.hpp"

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/runtime/durable/early_reminder_private.hpp>
#include <coppice/runtime/queue/failed_messages_private.hpp>
#include <coppice/runtime/queue/inspection/pending_work_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <set>

using namespace bank;
using namespace coppice;

namespace {

using listed = detail::listed_message;
using detail::message_query;

constexpr const char* inbox = "accounts.inbox";
constexpr retry_options hourly{1h, 1h, 3};

/// Texts that begin with "bad" fail until `is_fixed`. The queue "jobs" also leads to the accounts.
struct failing_site : site {
  explicit failing_site(retry_options retry = hourly) {
    spec.inbox.retry = retry;
    more = [this, retry](children& top) {
      jobs = top.queue<note>({.id = "jobs", .retry = retry, .report_after = 5s}, accounts);
    };
    how.before = [this](account&, const std::string& text) -> result<done> {
      ++runs[text];
      if (is_fixed || !text.starts_with("bad")) return done{};
      return failure();
    };
    set_build(1);
  }

  detail::core& core() { return detail::core_of(run.system()); }
  void set_build(std::uint64_t build) { detail::context_of(core()).builds.set_own(build, false); }
  void deploy(std::uint64_t build) {
    stop();
    set_build(build);
    start();
  }
  void enqueue(const std::string& to, const std::string& text) {
    REQUIRE(run.ask(jobs, note{to, text}));
  }

  detail::inspection_access access() {
    return {.home = core(),
            .read =
                [this](const coppice::store::look& question) {
                  ++reads;
                  return store.records().read(question);
                },
            .ask = [this](queue_question question) { return ask_queue(std::move(question)); },
            .is_out_of_time = [this] { return is_out_of_time; },
            .wall_now = wall_ms()};
  }
  std::int64_t wall_ms() { return run.wall_time().time_since_epoch() / 1ms; }
  detail::message_page page(const message_query& query) {
    return list_messages(access(), query).value();
  }
  listed only(const message_query& query) {
    const std::vector<listed> all = page(query).messages;
    REQUIRE(all.size() == 1);
    return all.front();
  }
  detail::pending_work pending(const std::string& key) {
    return find_pending_work(access(), "accounts", key).value();
  }
  std::uint64_t retry_now(const message_query& query) {
    const std::uint64_t count = ask_queue(query.question(verb::retry_waiting)).value().changed;
    run.advance(200ms);
    return count;
  }
  std::vector<detail::failing_message> problems(const std::string& id) {
    return detail::queue_registry::of(core()).failing()[id];
  }
  double counted_failures(const std::string& id) {
    return metrics::value(run.system(), "coppice_queue_failures_total", {{"queue", id}})
        .value_or(-1);
  }
  std::vector<bool> overtaken() {
    std::vector<bool> all;
    for (const auto& letter : queue(inbox, verb::letters).letters)
      all.push_back(letter.is_overtaken);
    return all;
  }

  ref<note> jobs;
  std::function<error()> failure = [] { return fail("it is broken"); };
  std::map<std::string, int> runs;
  bool is_fixed = false, is_out_of_time = false;
  std::string fixed_text;
  int reads = 0;
};

error throw_boom() { throw std::runtime_error{"boom"}; }

class plain_consumer : public actor<note> {
 public:
  explicit plain_consumer(failing_site* site) : site_(*site) {}
  result<done> on(const note& n) {
    ++site_.runs[n.text];
    if (site_.is_fixed || n.text == site_.fixed_text) return done{};
    return site_.failure();
  }

 private:
  failing_site& site_;
};

/// Turns the crash of the actor that it asks into an error.
class asking_consumer : public actor<note> {
 public:
  explicit asking_consumer(ref<note> next) : next_(std::move(next)) {}
  task<result<done>> on(const note& n) {
    auto asked = ask(next_, n, 1s);
    const auto outcome = co_await asked;
    if (!outcome) co_return fail("the next actor has failed");
    co_return done{};
  }

 private:
  ref<note> next_;
};

/// Has the name of `note`, and cannot read it.
struct changed_note {
  static constexpr std::string_view name = "test.note";
  int to = 0;
  using reply = done;
};
class changed_reader : public actor<changed_note> {
 public:
  done on(const changed_note&) { return {}; }
};

}  // namespace

TEST_CASE("a listing shows the failed message first, and then those behind it") {
  failing_site s;
  s.start();
  REQUIRE(s.tell("ann", "bob", {"bad", "second"}));
  s.run.advance(1s);

  const std::vector<listed> all = s.page({inbox}).messages;
  REQUIRE(all.size() == 2);
  CHECK(all[0].is == listed::stage::awaiting_retry);
  CHECK(all[0].content.key == "bob");
  CHECK(all[0].content.sender == "accounts/ann");
  CHECK(all[0].content.event == "test.note");
  CHECK(all[0].attempts == 1);
  CHECK(all[0].causes.at(0).why.starts_with("it is broken"));
  CHECK(all[0].next_attempt > s.wall_ms() + 29min / 1ms);
  CHECK(all[0].payload.empty());
  CHECK(all[1].is == listed::stage::queued);
  CHECK(
      s.only({.queue = inbox, .number = all[1].number}).payload.ends_with(R"(["bob","second"]})"));
  CHECK(s.page({inbox, "ann"}).messages.empty());
}

TEST_CASE("pages list each message once, with one read for each partition and section") {
  failing_site s;
  s.start();
  for (const std::string& key : numbered(40)) s.enqueue(key, "bad");
  s.run.advance(1s);
  s.queue("jobs", site::verb::pause);
  for (const std::string& key : numbered(500)) s.enqueue(key, "good");
  s.crash_and_start();

  std::set<std::uint64_t> numbers;
  for (message_query query{"jobs"};;) {
    s.reads = 0;
    const detail::message_page page = s.page(query);
    CHECK(page.is_paused);
    CHECK(s.reads <= 2 * detail::queue_lanes);
    for (const listed& each : page.messages) {
      CHECK((each.is == listed::stage::awaiting_retry) == (numbers.size() < 40));
      REQUIRE(numbers.insert(each.number).second);
    }
    if (!page.next) break;
    query.after = *page.next;
  }
  CHECK(numbers.size() == 540);
  CHECK(s.only({"jobs", "499"}).content.key == "499");

  s.is_out_of_time = true;
  CHECK(s.page({"jobs"}).next.value_or(detail::message_position{}).number ==
        s.only({"jobs"}).number);
}

TEST_CASE("partitions that are silent are named") {
  CHECK(missing_partitions(message_query{"q"}, {.lanes = 32}).empty());
  CHECK(missing_partitions(message_query{"q"}, {.lanes = 30}).starts_with("2 of"));
}

TEST_CASE("an operator's retry uses no attempt, keeps the due time, and delivers in order") {
  failing_site s;
  SUBCASE("an error") {}
  SUBCASE("an exception") { s.failure = &throw_boom; }
  s.start();
  REQUIRE(s.tell("ann", "bob", {"bad", "second"}));
  REQUIRE(s.tell("ann", "eve", {"bad too"}));
  s.run.advance(1s);
  const listed before = s.page({inbox, "bob"}).messages.at(0);

  for (int i = 0; i < 5; ++i) CHECK(s.retry_now({inbox, "bob"}) == 1);
  const listed after = s.page({inbox, "bob"}).messages.at(0);
  CHECK(s.runs == std::map<std::string, int>{{"bad", 6}, {"bad too", 1}});
  CHECK(after.attempts == 1);
  CHECK(std::abs(after.next_attempt - before.next_attempt) < 20);
  CHECK(s.counted_failures(inbox) == 2);

  s.is_fixed = true;
  CHECK(s.retry_now({inbox}) == 2);
  CHECK(s.seen_by("bob") == texts{"bad", "second"});
  CHECK(s.retry_now({inbox}) == 0);
}

TEST_CASE("a message has all its attempts after an extra retry, which waits for a paused queue") {
  failing_site s;
  s.start();
  s.enqueue("bob", "bad");
  s.run.advance(1s);
  s.queue("jobs", site::verb::pause);
  CHECK(s.retry_now({"jobs"}) == 1);
  CHECK(s.runs["bad"] == 1);
  s.queue("jobs", site::verb::resume);
  s.run.advance(1s);
  CHECK(s.runs["bad"] == 2);
  s.run.advance(3h);
  CHECK(s.runs["bad"] == 4);
  CHECK(s.queue("jobs").dead == 1);
}

TEST_CASE("a key goes on when an operator drops the hopeless message before it") {
  failing_site s;
  std::string id = "jobs";
  SUBCASE("in a queue") {}
  SUBCASE("in an inbox") { id = inbox; }
  s.start();
  if (id == inbox) REQUIRE(s.tell("ann", "bob", {"bad", "second"}));
  else
    for (const char* const text : {"bad", "second"}) s.enqueue("bob", text);
  s.run.advance(1s);
  REQUIRE(s.seen_by("bob").empty());

  const std::uint64_t number = s.page({id}).messages.at(0).number;
  CHECK(s.queue(id, site::verb::drop_waiting, number).changed == 1);
  s.run.advance(100ms);
  CHECK(s.seen_by("bob") == texts{"second"});
  CHECK(s.queue(id, site::verb::drop_waiting, number).changed == 0);

  s.crash_and_start();
  s.run.advance(1s);
  const detail::queue_letter letter = s.queue(id, site::verb::letters).letters.at(0);
  CHECK(letter.number == number);
  CHECK(letter.causes.at(0).why.starts_with("it is broken"));
  s.is_fixed = true;
  s.queue(id, site::verb::retry, number);
  s.run.advance(1s);
  CHECK(s.seen_by("bob") == texts{"second", "bad"});
}

TEST_CASE("a message can be dropped at any place in its key's order, also while paused") {
  for (const std::string id : {"jobs", inbox})
    for (std::ptrdiff_t place = 0; place < 3; ++place) {
      CAPTURE(id);
      CAPTURE(place);
      failing_site s;
      s.start();
      REQUIRE(s.tell("ann", "eve", {"opens the inbox"}));
      s.run.advance(1s);
      s.queue(id, site::verb::pause);
      const auto add = [&](const std::string& text) {
        if (id == inbox) REQUIRE(s.tell("ann", "bob", {text}));
        else s.enqueue("bob", text);
        s.run.advance(100ms);
      };
      for (const std::string& text : numbered(3)) add(text);
      const std::uint64_t number = s.page({id}).messages.at(static_cast<std::size_t>(place)).number;
      CHECK(s.queue(id, site::verb::drop_waiting, number).changed == 1);
      add("3");
      s.queue(id, site::verb::resume);
      s.run.advance(1s);
      s.queue(id, site::verb::retry);
      s.run.advance(1s);

      texts expected = numbered(4);
      std::rotate(expected.begin() + place, expected.begin() + place + 1, expected.end());
      CHECK(s.seen_by("bob") == expected);
      CHECK(s.rows("q/" + id + '/') == 0);
    }
}

TEST_CASE("a message in flight and a periodic reminder are not dropped") {
  failing_site s;
  std::string why = "being delivered";
  s.start();
  SUBCASE("in flight") {
    REQUIRE(s.in_turn("ann", [&s](account& self) {
      deliver(self, s.accounts, slow_note{"bob", "slow", 5'000});
    }));
  }
  SUBCASE("periodic") {
    why = "periodic reminder";
    REQUIRE(s.in_turn("ann", [](account& self) { remind_every(self, "fee", 2s, ring{"bad"}); }));
  }
  s.run.advance(3s);
  const detail::queue_report report =
      s.queue(inbox, site::verb::drop_waiting, s.only({inbox}).number);
  CHECK(report.changed == 0);
  CHECK(report.refusal.contains(why));
  CHECK(s.queue(inbox).dead == 0);
}

TEST_CASE("a new build retries each waiting message once, at a bounded rate") {
  failing_site s;
  s.start();
  for (const std::string& key : numbered(120)) s.enqueue(key, "bad");
  s.run.advance(1s);
  s.deploy(1);
  s.run.advance(5s);
  CHECK(s.runs["bad"] == 120);

  s.deploy(2);
  s.run.advance(2s);
  CHECK(s.runs["bad"] > 120 + 40);
  CHECK(s.runs["bad"] <= 120 + 100);
  s.deploy(2);  // continues with the other messages
  s.run.advance(1min);
  CHECK(s.runs["bad"] == 240);
  CHECK(s.only({"jobs", "7"}).attempts == 1);
  CHECK(s.counted_failures("jobs") == 120);

  s.is_fixed = true;
  s.deploy(3);
  s.run.advance(5s);
  CHECK(s.queue("jobs").waiting == 0);
}

TEST_CASE("a new build that cannot read a waiting message leaves it to the rollback") {
  failing_site s;
  s.start();
  s.enqueue("bob", "bad");
  s.enqueue("bob", "second");
  s.run.advance(1s);
  const auto old_tree = std::exchange(s.more, [](children& top) {
    top.queue<changed_note>({.id = "jobs", .retry = hourly}, top.add<changed_reader>("reader"));
  });
  s.deploy(2);
  s.run.advance(5s);
  CHECK(s.page({"jobs", "bob"}).messages.at(0).causes.back().why.starts_with("it cannot be read"));

  s.more = old_tree;
  s.is_fixed = true;
  s.deploy(1);
  s.run.advance(5s);
  CHECK(s.seen_by("bob") == texts{"bad", "second"});
}

TEST_CASE("the extra retries of several queues do not use up a supervisor's restarts") {
  failing_site s;
  bool is_nested = false, is_for_operator = false;
  SUBCASE("for a new build") {}
  SUBCASE("for an operator") { is_for_operator = true; }
  SUBCASE("if the messages have thrown before") { s.failure = &throw_boom; }
  SUBCASE("if an actor behind the consumer throws") { is_nested = true; }
  std::map<std::string, ref<note>> queues;
  s.more = [&](children& top) {
    ref<note> consumer = top.add<plain_consumer>("consumer", &s);
    if (is_nested) consumer = top.add<asking_consumer>("asker", consumer);
    for (const std::string& id : numbered(4, "q"))
      queues[id] = top.queue<note>({.id = id, .retry = hourly}, consumer);
  };
  s.start();
  for (const auto& queue : queues)
    for (const std::string& key : numbered(3)) {
      REQUIRE(s.run.ask(queue.second, note{key, "bad"}));
      s.run.advance(10s);
    }
  const auto retry_all = [&] {
    for (const auto& queue : queues) s.retry_now({queue.first});
  };

  s.failure = &throw_boom;
  if (is_for_operator) retry_all();
  else s.deploy(2);
  s.run.advance(90s);
  CHECK(s.tree->up());
  CHECK(s.runs["bad"] == 24);
  CHECK(s.core().failures->crashed_requests() == (is_nested ? 12 : 0));

  s.is_fixed = true;
  retry_all();
  s.run.advance(1s);
  CHECK(s.runs["bad"] == 36);
}

TEST_CASE("an operator's retry goes before those of a new build") {
  failing_site s;
  s.more = [&s](children& top) {
    s.jobs =
        top.queue<note>({.id = "jobs", .retry = hourly}, top.add<plain_consumer>("consumer", &s));
  };
  s.start();
  for (const std::string& key : numbered(500)) s.enqueue(key, "bad");
  s.enqueue("urgent", "urgent");
  s.run.advance(1s);
  s.failure = &throw_boom;
  s.fixed_text = "urgent";
  s.deploy(2);
  for (int i = 0; i < 3'000 && s.runs["bad"] == 500; ++i) s.run.advance(1ms);
  REQUIRE(s.runs["bad"] > 500);

  CHECK(s.retry_now({"jobs", "urgent"}) == 1);
  CHECK(s.runs["urgent"] == 2);
  CHECK(s.runs["bad"] < 500 + 250);
}

TEST_CASE("an operator's retries speed up while they succeed") {
  detail::extra_retry_pace pace;
  for (const int expected : {1, 2, 4, 8}) {
    int begun = 0;
    while (pace.try_begin(true, 1)) ++begun;
    CHECK(begun == expected);
    for (; begun > 0; --begun) pace.on_answered(true, 1);
  }
}

TEST_CASE("a new build does not retry a periodic reminder that has killed processes") {
  detail::retry_record poison;
  schedule_retry({}, poison, {.kills_process = true}, {}, 0, 0);
  detail::failed_messages failed;
  failed.record(1, poison, 0, 0);
  failed.record(2, {}, 0, 0);
  failed.on_settled_builds(7);
  CHECK_FALSE(failed.is_requested(1));
  CHECK(failed.is_requested(2));
}

TEST_CASE("a handler's error with one of the runtime's texts is an ordinary failure") {
  failing_site s;
  SUBCASE("of an erased caller") {
    s.failure = [] {
      return error{errc::invalid, "the actor that started this activity has been erased since"};
    };
  }
  SUBCASE("of an early reminder") {
    s.failure = [] { return retry_later(detail::early_reminder_text(5, "alpha")); };
  }
  s.start();
  REQUIRE(s.tell("ann", "bob", {"bad"}));
  s.run.advance(70s);
  CHECK(s.runs["bad"] == 1);
  CHECK(s.problems(inbox).size() == 1);
}

TEST_CASE("the first failure ignores mere waiting, and survives a clock that was ahead") {
  const auto cause = [](std::int64_t at, errc code) {
    return detail::queue_cause{at, 1, static_cast<std::uint8_t>(code), false,
                               detail::early_reminder_text(5, "alpha")};
  };
  detail::retry_record record;
  add_cause(record, cause(100, errc::overloaded));
  add_cause(record, cause(200, errc::later));
  CHECK(failing_since(record) == 0);
  add_cause(record, cause(9'000, errc::failed));
  CHECK(failing_since(record) == 9'000);
  add_cause(record, cause(300, errc::failed));
  add_cause(record, cause(400, errc::failed));
  CHECK(failing_since(record) == 300);
}

TEST_CASE("a message that keeps failing is a problem, unless its queue is paused") {
  failing_site s{{1s, 2s, 1'000}};
  SUBCASE("an error") {}
  SUBCASE("retry_later") {
    s.failure = [] { return retry_later("it is broken"); };
  }
  s.start();
  REQUIRE(s.tell("ann", "bob", {"bad"}));
  s.enqueue("eve", "bad");
  s.run.advance(30s);
  CHECK(s.problems("jobs").at(0).key == "eve");
  s.crash_and_start();
  s.run.advance(29s);
  CHECK(s.problems(inbox).empty());
  REQUIRE(s.tell("eve", "bob", {"good"}));
  s.run.advance(2s);
  CHECK(s.problems(inbox).at(0).key == "bob");
  CHECK(s.problems(inbox).at(0).cause.starts_with("it is broken"));

  CHECK(s.logged("a message keeps failing") > 0);
  s.queue(inbox, site::verb::pause);
  CHECK(s.problems(inbox).empty());
  s.queue(inbox, site::verb::resume);
  s.failure = [] { return fail("another cause"); };
  s.run.advance(4s);
  CHECK(s.problems(inbox).at(0).cause.starts_with("another cause"));
  s.is_fixed = true;
  s.retry_now({inbox});
  CHECK(s.problems(inbox).empty());
}

TEST_CASE("a dead letter knows that later messages of its sender have overtaken it") {
  failing_site s{{1s, 1s, 1}};
  s.start();
  REQUIRE(s.tell("ann", "bob", {"bad 1", "bad 2"}));
  REQUIRE(s.tell("eve", "bob", {"from another sender"}));
  s.run.advance(1s);
  CHECK(s.overtaken() == std::vector{false, false});

  s.queue(inbox, site::verb::pause);
  REQUIRE(s.tell("ann", "bob", {"later", "bad 3"}));
  s.run.advance(1s);
  CHECK(s.overtaken() == std::vector{true, true});
  s.queue(inbox, site::verb::resume);
  s.run.advance(1s);
  s.crash_and_start();
  s.run.advance(1s);
  CHECK(s.overtaken() == std::vector{true, true, false});

  s.queue(inbox, site::verb::drop, s.queue(inbox, site::verb::letters).letters.at(1).number);
  CHECK(s.overtaken() == std::vector{true, false});
  CHECK(s.queue(inbox, site::verb::retry).overtaken == 1);
}

TEST_CASE("an actor's pending work has its reminders, and its messages in and out") {
  failing_site s;
  s.start();
  REQUIRE(s.in_turn("a/1", [&s](account& self) {
    remind_after(self, "overdue", 10ms, ring{"bad ring"});
    remind_after(self, "tomorrow", 24h, ring{"good"});
    deliver(self, s.accounts, note{"bob", "bad"});
    deliver(self, s.jobs, note{"eve", "bad"});
    deliver(self, s.jobs, note{"eve", "behind it"});
  }));
  s.enqueue("eve", "from a caller");
  REQUIRE(s.tell("a/2", "bob", {"bad"}));
  s.run.advance(1s);
  s.crash_and_start();
  s.run.advance(1s);

  const detail::pending_work work = s.pending("a/1");
  REQUIRE(work.reminders.size() == 2);
  CHECK(work.reminders[0].content.reminder == "overdue");
  CHECK(work.reminders[0].attempts == 1);
  CHECK(work.reminders[1].is == listed::stage::scheduled);
  CHECK(work.reminders[1].content.event == "test.ring");
  CHECK(work.incoming.empty());
  texts outgoing;
  for (const listed& each : work.outgoing) outgoing.push_back(each.queue + ' ' + each.content.key);
  CHECK(outgoing == texts{"accounts.inbox bob", "jobs eve", "jobs eve"});
  CHECK(work.gaps.empty());
  CHECK(s.pending("bob").incoming.size() == 2);

  s.run.advance(3h);
  CHECK(s.pending("a/1").outgoing.size() == 2);
  CHECK(s.pending("eve").incoming.at(0).is == listed::stage::dead_letter);
}

TEST_CASE("pending work includes the outbox, and says when it is incomplete") {
  failing_site s;
  s.start();
  REQUIRE(s.in_turn("ann", [&s](account& self) {
    for (const std::string& text : numbered(101)) deliver(self, s.jobs, note{"bob", text});
  }));
  const detail::pending_work work = s.pending("ann");
  REQUIRE(work.outgoing.size() == 100);
  CHECK(work.outgoing[0].is == listed::stage::in_outbox);
  CHECK(work.outgoing[0].content.key == "bob");
  CHECK(work.gaps == texts{"only 100 of the outgoing messages are listed"});
  s.is_out_of_time = true;
  CHECK(s.pending("ann").gaps.back() == "no time was left to search the queue 'jobs'");
}

TEST_CASE(
    "every later build reads the sender, the failure history and the overtaking of a message") {
  if (golden_rows::is_regenerating()) {
    failing_site writer;
    writer.start();
    REQUIRE(writer.tell("eve", "bob", {"bad", "later"}));
    writer.run.advance(3h);
    REQUIRE(writer.in_turn("ann", [&writer](account& self) {
      for (const char* const text : {"bad", "behind it"})
        deliver(self, writer.jobs, note{"bob", text});
    }));
    writer.run.advance(10s);
    writer.retry_now({"jobs"});
    writer.stop();
    golden_rows::save(writer.store.records(), "waiting-rows.txt",
                      {"q/", "s/jobs/", "s/accounts.inbox/"});
  }
  failing_site s;
  s.run.advance(3h + 1min);
  golden_rows::load(s.store.records(), "waiting-rows.txt");
  s.start();
  s.run.advance(2s);

  CHECK(s.runs.empty());  // it has failed under this build
  CHECK(s.overtaken() == std::vector{true});
  const std::vector<listed> outgoing = s.pending("ann").outgoing;
  REQUIRE(outgoing.size() == 2);
  CHECK(outgoing[0].causes.back().at - outgoing[0].failing_since > 9'000);
}

TEST_CASE("the dead letters of an inbox count towards its backlog until they are dropped") {
  failing_site s{{1s, 1s, 1}};
  s.spec.inbox.capacity = 32;
  s.start();
  for (int i = 0; i < 40; ++i, s.run.advance(1s)) (void)s.tell("ann", "bob", {"bad"});
  CHECK(s.queue(inbox).dead < 40);
  CHECK(mentions(s.tell("ann", "bob", {"good"}), "has reached its `capacity`"));

  s.queue(inbox, site::verb::drop);
  s.run.advance(5s);
  CHECK(s.tell("ann", "bob", {"good"}));
}
