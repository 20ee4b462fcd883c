// SPDX-License-Identifier: BSD-3-Clause
// Activities on one node, in virtual time. topology/activities.hpp runs them in faulty clusters.
#include "golden_rows.hpp"
#include "shop.hpp"

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/runtime/catalog/record_editor_private.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/inspection/pending_work_private.hpp>
#include <coppice/runtime/single/singleton.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>
#include <coppice/supervision/options.hpp>

#include <algorithm>
#include <stdexcept>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;
using doctest::Contains;
using shop::verb;

namespace {

struct receipt {
  std::string text{};
};
struct charge {
  static constexpr std::string_view name = "test.charge";
  std::string card{}, request{};
  static constexpr auto key = &charge::card;
  static constexpr auto idempotency_key = &charge::request;
  using reply = receipt;
};
/// The same event in a later build.
struct charge_v2 {
  static constexpr std::string_view name = charge::name;
  int cents = 0;
  std::string card{}, request{};
  using reply = receipt;

  static constexpr int schema_version = 2;
  using previous_version = charge;
  static charge_v2 upgrade(const charge& old) { return {1, "upgraded " + old.card, old.request}; }
};

struct order_log {
  std::string results{};
};
struct command {
  static constexpr std::string_view name = "test.command";
  std::string order{};
  std::vector<std::string> cards{};
  bool erases_first = false, throws = false;
  std::string request{};
  static constexpr auto key = &command::order;
  using reply = order_log;
};

struct audit_note {
  static constexpr std::string_view name = "test.audit_note";
  std::string order{};
  static constexpr auto key = &audit_note::order;
  using reply = done;
};

/// What the actors have seen and are to do. It survives their node.
struct world {
  std::vector<charge> attempts;
  std::vector<error> failures;
  std::string returned_key;
  std::chrono::milliseconds work{0};
  std::function<result<receipt>(const std::string&)> answer = [](const std::string& card) {
    return receipt{"paid " + card};
  };
  bool takes_results = true, restarts_failures = false;
  int notes_per_result = 0;  ///< that the result of the card "first" delivers to its own group
};

template <class E>
class order : public durable<order_log, command, audit_note, activity_result<E>> {
 public:
  explicit order(world* outside) : world_(*outside) {}

  order_log on(const command& c) {
    if (c.erases_first) this->erase();
    for (const std::string& card : c.cards)
      start_activity(*this, find_activity<E>(*this, "payments"),
                     {.card = card, .request = c.request});
    if (c.throws) throw std::runtime_error{"after the start"};
    return this->state();
  }
  done on(const audit_note&) { return {}; }
  result<done> on(const activity_result<E>& r) {
    world_.returned_key = r.request.request;
    if (!r.outcome) world_.failures.push_back(r.outcome.error());
    this->change().results +=
        r.request.card + ": " + (r.outcome ? r.outcome->text.substr(0, 20) : "failed") + ';';
    if (r.request.card == "first") {
      for (int i = 0; i < world_.notes_per_result; ++i)
        deliver(*this, own_group<audit_note>(*this), audit_note{"audit"});
      on(command{.cards = {"second"}});
    }
    if (!r.outcome && world_.restarts_failures)
      start_activity(*this, find_activity<E>(*this, "payments"), r.request);
    if (world_.takes_results) return done{};
    return retry_later("not yet");
  }

 private:
  world& world_;
};

template <class E>
class cashier : public actor<interleaved<E>> {
 public:
  explicit cashier(world* outside) : world_(*outside) {}

  task<result<receipt>> on(const E& c) {
    world_.attempts.push_back({c.card, c.request});
    auto working = this->pause(world_.work);
    co_await working;
    co_return world_.answer(c.card);
  }

 private:
  world& world_;
};

struct checkout : shop::site, world {
  template <class E = charge>
  void start() {
    deploy([this](children& top) {
      world* const outside = this;
      const auto worker = top.add<cashier<E>>({.id = "cashier", .backoff = {}}, outside);
      top.activity<E>(options, worker);
      if (is_singleton) orders = top.singleton<order<E>>(callers, outside);
      else orders = top.keyed<order<E>>(callers, outside);
    });
  }
  void crash_and_start() {
    store.crash(run, *tree);
    tree.reset();
    start();
  }
  detail::core& core() { return detail::core_of(run.system()); }
  void set_build(std::uint64_t build) { detail::context_of(core()).builds.set_own(build, false); }
  void stop_cashier() { REQUIRE(run.ask(tree->root(), terminate_child{"cashier"})); }
  void pay(const std::string& who, std::vector<std::string> cards) {
    REQUIRE(run.ask(orders, command{who, std::move(cards)}));
  }
  doctest::String results_after(std::chrono::milliseconds time, const std::string& who = "ann") {
    run.advance(time);
    return run.ask(orders, command{who}).value().results.c_str();
  }
  const error& only_failure() const {
    REQUIRE(failures.size() == 1);
    return failures.front();
  }

  queue_options options{.id = "payments",
                        .retry = {.initial_delay = 1s, .max_delay = 1s, .max_attempts = 3},
                        .attempt_timeout = 10s,
                        .time_to_live = 10min};
  group_options callers{.id = "orders"};
  bool is_singleton = false;
  ref<command> orders;
};

}  // namespace

TEST_CASE_FIXTURE(checkout, "a caller serves requests during its activity, and gets the reply") {
  SUBCASE("a keyed actor") {}
  SUBCASE("a singleton") { is_singleton = true; }
  work = 8s;
  start();
  pay("a/b%", {"visa"});
  CHECK(results_after(1s, "a/b%") == "");
  CHECK(attempts.size() == 1);
  CHECK(results_after(8s, "a/b%") == "visa: paid visa;");
  CHECK(queue("payments").waiting == 0);
}

TEST_CASE_FIXTURE(checkout, "an activity of a turn that throws never starts") {
  start();
  CHECK(!run.ask(orders, command{.order = "ann", .cards = {"visa"}, .throws = true}));
  CHECK(results_after(1min) == "");
  CHECK(attempts.empty());
}

TEST_CASE_FIXTURE(checkout, "all attempts share an idempotency key, even after a crash") {
  answer = [this](const std::string&) {
    return attempts.size() < 3 ? fail("busy") : result<receipt>{receipt{"paid"}};
  };
  start();
  pay("ann", {"visa", "visa"});
  run.advance(100ms);
  crash_and_start();
  CHECK(results_after(10s) == "visa: paid;visa: paid;");
  REQUIRE(attempts.size() == 4);
  CHECK(attempts[0].request.size() == 32);
  CHECK(attempts[2].request == attempts[0].request);
  CHECK(attempts[3].request != attempts[0].request);
  CHECK(returned_key == attempts[3].request);

  REQUIRE(run.ask(orders, command{.order = "ann", .cards = {"visa"}, .request = "mine"}));
  run.advance(1s);
  CHECK(attempts.back().request == "mine");
}

TEST_CASE_FIXTURE(checkout, "a failing activity delays only the later ones of its own caller") {
  answer = [](const std::string& card) {
    return card == "bad" ? fail(failure_kind::conflict, "it is locked")
                         : result<receipt>{receipt{"paid"}};
  };
  start();
  pay("ann", {"bad", "visa"});
  pay("bo", {"visa"});
  CHECK(results_after(400ms, "bo") == "visa: paid;");
  CHECK(attempts.size() == 2);

  CHECK(results_after(5s) == "bad: failed;visa: paid;");
  CHECK(failure_kind_of(only_failure()) == failure_kind::conflict);
  CHECK(only_failure().message().c_str() == Contains("it is locked"));
  CHECK(std::ranges::count(attempts, "bad", &charge::card) == 3);
}

TEST_CASE_FIXTURE(checkout, "after an attempt that may have run, a failure is not `not_executed`") {
  errc expected = errc::expired;
  start();
  pay("ann", {"visa"});
  SUBCASE("the worker passes a refusal on") {
    expected = errc::unreachable;
    answer = [](const std::string&) { return error{errc::unreachable, "no connection"}; };
  }
  SUBCASE("it throws") {
    expected = errc::crashed;
    answer = [](const std::string&) -> receipt { throw std::runtime_error{"a bug"}; };
  }
  SUBCASE("it replies after the last attempt has timed out") {
    expected = errc::timeout;
    work = 1min;
  }
  SUBCASE("it asks for retries until the time to live has passed") {
    answer = [](const std::string&) { return retry_later("no response"); };
  }
  SUBCASE("its reply is too large") {
    expected = errc::unanswered;
    answer = [](const std::string&) { return receipt{std::string(600'000, 'x')}; };
  }
  SUBCASE("the node dies during the only attempt, and returns after the time to live") {
    work = 5s;
    run.advance(1s);
    store.crash(run, *tree);
    tree.reset();
    run.advance(11min);
    start();
  }
  CHECK(results_after(12min) == "visa: failed;");
  CHECK(only_failure().code() == expected);
  CHECK(!only_failure().not_executed());

  // It is finished: neither an operator nor a restart starts it again.
  const std::size_t before = attempts.size();
  CHECK(before > 0);
  CHECK(queue("payments", verb::retry).changed == 0);
  crash_and_start();
  CHECK(results_after(1min) == "visa: failed;");
  CHECK(attempts.size() == before);
}

TEST_CASE_FIXTURE(checkout, "a reply after the attempt timeout becomes the activity's result") {
  work = 15s;
  start();
  pay("ann", {"visa"});
  CHECK(results_after(1min) == "visa: paid visa;");
  CHECK(attempts.size() == 2);
}

TEST_CASE_FIXTURE(checkout, "the caller of an activity that an operator drops gets a failure") {
  answer = [](const std::string&) { return retry_later("no response"); };
  options.retry = {1h, 1h, 3};
  start();
  pay("ann", {"visa"});
  run.advance(1s);
  const auto waiting =
      run.ask(run.system().spawn<queue_office>({.id = "lister"}),
              queue_question{.queue = "payments", .what = verb::locate, .filter = {.limit = 1}});
  CHECK(queue("payments", verb::drop_waiting, waiting->located.at(0).at.number).changed == 1);
  CHECK(results_after(1s) == "visa: failed;");
  CHECK(only_failure().code() == errc::stopped);
  CHECK(!only_failure().not_executed());
}

TEST_CASE_FIXTURE(checkout, "an activity that has never reached its worker is `not_executed`") {
  start();
  stop_cashier();
  pay("ann", {"visa", "amex"});
  CHECK(results_after(9min) == "");
  CHECK(results_after(3min) == "visa: failed;amex: failed;");
  CHECK(std::ranges::all_of(failures, &error::not_executed));
  CHECK(failures.at(0).message().c_str() == Contains("time to live"));
}

TEST_CASE_FIXTURE(checkout, "a result's handler that returns an error commits and starts nothing") {
  takes_results = false;
  start();
  pay("ann", {"first"});
  CHECK(results_after(10s) == "");
  takes_results = true;
  CHECK(results_after(1min) == "first: paid first;second: paid second;");
  CHECK(attempts.size() == 2);
}

TEST_CASE("a crash at any moment leaves exactly one result") {
  for (auto moment = 0ms; moment < 30ms; moment += 2ms) {
    CAPTURE(moment.count());
    checkout s;
    s.start();
    s.pay("bo", {"visa"});  // adds the inbox
    s.run.advance(1s);
    s.pay("ann", {"visa", "amex"});
    s.run.advance(moment);
    s.crash_and_start();
    CHECK(s.results_after(5s) == "visa: paid visa;amex: paid amex;");
  }
}

TEST_CASE_FIXTURE(checkout,
                  "the result for an erased actor is a dead letter, and delays no other") {
  work = 5s;
  start();
  pay("ann", {"old"});
  SUBCASE("it erases itself, and starts another activity in the same turn") {
    REQUIRE(run.ask(orders, command{.order = "ann", .cards = {"new"}, .erases_first = true}));
  }
  SUBCASE("it exists again only after the result has arrived") {
    REQUIRE(run.ask(orders, command{.order = "ann", .erases_first = true}));
    run.advance(6s);
    pay("ann", {"new"});
  }
  SUBCASE("an operator erases it") {
    REQUIRE(
        run.ask(detail::start_record_editor(run.system()), detail::erase_record{"orders", "ann"}));
    pay("ann", {"new"});
  }
  CHECK(results_after(11s) == "new: paid new;");
  CHECK(letters_say("orders.inbox", "has been erased since"));
  const std::uint64_t letter = queue("orders.inbox", verb::letters).letters.at(0).number;
  const std::string shown = queue("orders.inbox", verb::letter, letter).letters.at(0).event;
  CHECK(shown.c_str() == Contains(R"({"request":["old",)"));
  CHECK(shown.c_str() == Contains(R"("reply":["paid old"]})"));
  CHECK(queue("orders.inbox", verb::retry).changed == 1);
  CHECK(results_after(1s) == "new: paid new;");
  CHECK(queue("orders.inbox").dead == 1);
}

TEST_CASE_FIXTURE(checkout,
                  "a caller that has never changed its state gets its result days later") {
  options.time_to_live = 100h;
  start();
  queue("payments", verb::pause);
  pay("ann", {"visa"});
  run.advance(50h);
  CHECK(!store.records().read({"s/orders/ann"}).value.starts_with(store::tombstone_format));
  queue("payments", verb::resume);
  CHECK(results_after(1s) == "visa: paid visa;");
}

TEST_CASE_FIXTURE(checkout, "a start is refused if its request or a backlog is too large") {
  std::string card = "visa";
  const char* expected = "256 KiB";
  SUBCASE("the request") { card.resize(300'000); }
  SUBCASE("the activities") {
    expected = "the backlog of 'payments'";
    options.capacity = 32;
    work = 9s;
  }
  SUBCASE("their results") {
    expected = "the backlog of 'orders'";
    callers.inbox.capacity = 32;
    takes_results = false;
  }
  start();
  pay("ann", std::vector<std::string>(39, "amex"));
  run.advance(1s);
  // The node learns a partition's size when it announces further rows.
  const std::size_t started = run.ask(orders, command{"ann", {"amex"}}) ? 40 : 39;
  run.advance(3s);
  const auto refused = run.ask(orders, command{"bo", {card}});
  REQUIRE(!refused);
  CHECK(refused.error().code() == errc::limit);
  CHECK(refused.error().message().c_str() == Contains(expected));

  takes_results = true;
  CHECK(results_after(9min).size() == started * std::string_view{"amex: paid amex;"}.size());
  CHECK(results_after(0s, "bo") == "");
}

TEST_CASE_FIXTURE(checkout, "large replies that fill several commits of one partition all arrive") {
  work = 1s;
  answer = [](const std::string&) { return receipt{std::string(400'000, 'x')}; };
  start();
  std::vector<std::string> all;
  for (int i = 0; all.size() < 24; ++i)
    if (detail::partition_for("orders/" + std::to_string(i)) == 0) all.push_back(std::to_string(i));
  for (const std::string& who : all) run.send(orders, command{who, {"visa"}});
  run.advance(3s);
  for (const std::string& who : all) CHECK(results_after(0s, who) == "visa: xxxxxxxxxxxxxxxxxxxx;");
}

TEST_CASE_FIXTURE(checkout, "an operator finds a waiting activity by its caller") {
  answer = [](const std::string&) { return retry_later("the provider is down"); };
  start();
  pay("a/b%", {"visa"});
  pay("bo", {"visa"});
  run.advance(61s);
  const auto office = run.system().spawn<queue_office>({.id = "inspector"});
  const detail::inspection_access access{
      .home = detail::core_of(run.system()),
      .read = [this](const store::look& question) { return store.records().read(question); },
      .ask = [&](queue_question question) { return run.ask(office, std::move(question)); },
      .is_out_of_time = [] { return false; }};

  const auto listed = list_messages(access, {.queue = "payments", .key = "orders/a/b%"}).value();
  const auto pending = find_pending_work(access, "orders", "a/b%").value();
  for (const auto& found : {listed.messages, pending.outgoing}) {
    REQUIRE(found.size() == 1);
    CHECK(found[0].content.key == "orders/a/b%");
    CHECK(found[0].content.event == "test.charge");
    CHECK(found[0].causes.back().why.c_str() == Contains("the provider is down"));
  }
  CHECK(detail::queue_registry::of(access.home).failing()["payments"].at(0).key.c_str() ==
        Contains("orders/"));
}

TEST_CASE_FIXTURE(checkout, "an activity that a build cannot read waits for one that can") {
  options.retry = {.initial_delay = 1h, .max_delay = 1h, .max_attempts = 1};
  work = 5s;
  start<charge_v2>();
  pay("ann", {"visa", "amex"});
  set_build(1);
  crash_and_start();
  CHECK(results_after(70s) == "");
  CHECK(detail::queue_registry::of(core()).failing()["payments"].size() == 1);
  CHECK(core().failures->count(detail::failure_type::delivery) == 1);
  CHECK(core().failures->unreadable_messages() == 1);

  SUBCASE("the next build runs it at once") {
    stop();
    set_build(2);
    start<charge_v2>();
    CHECK(results_after(15s) == "visa: paid visa;amex: paid amex;");
  }
  SUBCASE("its time to live ends the wait") {
    run.advance(10min);
    CHECK(queue("payments").aside == 0);
    start<charge_v2>();
    CHECK(results_after(5min) == "visa: failed;amex: failed;");
    CHECK(failures.at(0).code() == errc::expired);
    CHECK(failures.at(0).message().c_str() == Contains("it cannot be read"));
  }
}

TEST_CASE_FIXTURE(checkout, "an extra retry counts against the first build that cannot read it") {
  options.retry = {.initial_delay = 1h, .max_delay = 1h};
  answer = [](const std::string&) { return retry_later("the provider is down"); };
  start<charge_v2>();
  pay("ann", {"visa"});
  run.advance(1s);
  for (const std::uint64_t build : {1U, 2U}) {
    stop();
    set_build(build);
    start();
    run.advance(15s);
    CHECK(core().failures->count(detail::failure_type::extra_retry) == build);
    CHECK(core().failures->unreadable_messages() == 1);
  }
}

TEST_CASE_FIXTURE(checkout,
                  "a worker's node that cannot read an activity uses none of its attempts") {
  error refusal{errc::unknown_event, "the two nodes disagree about the event"};
  SUBCASE("the schemas differ") {}
  SUBCASE("it cannot be decoded") {
    refusal =
        error{errc::invalid, cause_of_kind(detail::cause_kind::unreadable_event, "no", "beta:/a")};
  }
  answer = [&](const std::string&) -> result<receipt> {
    if (attempts.size() > 10) return receipt{"paid"};
    return detail::error_access::refusal(refusal);
  };
  start();
  pay("ann", {"visa"});
  CHECK(results_after(15s) == "visa: paid;");
  CHECK(core().failures->unreadable_messages() == 0);
}

TEST_CASE_FIXTURE(checkout, "an expired activity is failed work, but no failed attempt") {
  start();
  stop_cashier();
  pay("ann", {"visa"});
  CHECK(results_after(12min) == "visa: failed;");
  CHECK(core().failures->count(detail::failure_type::delivery) == 1);
  CHECK(metrics::value(run.system(), "coppice_queue_failures_total", {{"queue", "payments"}}) == 0);
  CHECK(metrics::value(run.system(), "coppice_activities_failed_total", {{"queue", "payments"}}) ==
        1);
}

TEST_CASE_FIXTURE(checkout, "an inbox that results have overfilled drains") {
  SUBCASE("each result delivers one message before its next activity") { notes_per_result = 1; }
  SUBCASE("it delivers several") { notes_per_result = 3; }
  callers.inbox.capacity = 32;
  options.max_in_flight = 8;
  work = 200ms;  // the node learns the inbox's size while further results arrive
  takes_results = false;
  start();
  queue("payments", verb::pause);
  for (int i = 0; i < 150; ++i) pay(std::to_string(i), {"first"});
  queue("payments", verb::resume);
  run.advance(6s);
  REQUIRE(!run.ask(orders, command{"bo", {"visa"}}));
  takes_results = true;
  run.advance(1min);
  CHECK(std::ranges::count(attempts, "second", &charge::card) == 150);
  CHECK(run.ask(orders, command{"bo", {"visa"}}));
}

TEST_CASE_FIXTURE(checkout, "a failed activity that is started again waits for the retry delay") {
  options.retry = {.initial_delay = 10s, .max_delay = 1h, .max_attempts = 1};
  answer = [](const std::string&) { return fail("it is broken"); };
  restarts_failures = true;
  start();
  pay("ann", {"visa"});
  run.advance(25s);
  CHECK(failures.size() == 3);
  crash_and_start();
  run.advance(1s);
  CHECK(attempts.size() == 3);

  answer = [](const std::string&) { return receipt{"paid"}; };
  SUBCASE("it runs when it is due") { run.advance(5s); }
  SUBCASE("an operator ends the wait") {
    CHECK(queue("payments", verb::retry_waiting).changed == 1);
  }
  CHECK(results_after(500ms) == Contains("visa: paid;"));
}

TEST_CASE_FIXTURE(checkout, "a restarted activity is attempted within its time to live") {
  options.retry = {.initial_delay = 1h, .max_delay = 1h, .max_attempts = 1};
  options.time_to_live = 20s;
  answer = [](const std::string&) { return fail("it is broken"); };
  restarts_failures = true;
  start();
  pay("ann", {"visa"});
  run.advance(25s);
  CHECK(attempts.size() == 3);
}

TEST_CASE_FIXTURE(checkout, "a failed activity delays no other request of its caller") {
  options.retry = {.initial_delay = 1min, .max_delay = 1h, .max_attempts = 1};
  answer = [](const std::string&) { return fail("it is broken"); };
  start();
  pay("ann", {"first"});
  CHECK(results_after(1s) == "first: failed;second: failed;");
}

TEST_CASE_FIXTURE(checkout, "an error with the text of the memory refusal uses an attempt") {
  answer = [](const std::string&) { return error{errc::overloaded, detail::memory_refusal}; };
  start();
  pay("ann", {"visa"});
  CHECK(results_after(10s) == "visa: failed;");
  CHECK(attempts.size() == 3);
}

TEST_CASE("the stored activities and results of release 0.5 are finished") {
  if (golden_rows::is_regenerating()) {
    checkout writer;
    writer.takes_results = false;
    writer.answer = [](const std::string& card) -> result<receipt> {
      if (card == "a") return receipt{"stored"};
      return card == "b" ? fail("stored") : retry_later("not yet");
    };
    writer.start();
    writer.pay("ann", {"a", "b", "c", "d"});
    writer.run.advance(5s);
    REQUIRE(writer.run.ask(writer.tree->root(), terminate_child{"payments"}));
    writer.pay("ann", {"e"});  // stays in the outbox
    writer.stop();
    golden_rows::save(writer.store.records(), "activity-rows.txt", {"o/", "q/", "s/"});
  }
  checkout s;
  s.run.advance(1min);
  golden_rows::load(s.store.records(), "activity-rows.txt");
  SUBCASE("by the same build") {
    s.start();
    CHECK(s.results_after(1min) == "a: stored;b: failed;c: paid c;d: paid d;e: paid e;");
  }
  SUBCASE("by a build with a new version of the event") {
    s.start<charge_v2>();
    CHECK(s.results_after(1min) ==
          "upgraded a: stored;upgraded b: failed;upgraded c: paid upgraded c;"
          "upgraded d: paid upgraded d;upgraded e: paid upgraded e;");
  }
  CHECK(s.only_failure().message().c_str() == Contains("stored"));
}
