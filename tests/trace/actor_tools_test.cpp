// SPDX-License-Identifier: BSD-3-Clause
// Labels and tails in virtual time. tests/command/tail_test.cpp has them on real nodes.
#include <coppice/actors/detail/actor_tail_private.hpp>
#include <coppice/actors/detail/label_private.hpp>
#include <coppice/actors/label.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/testing/executor.hpp>
#include <coppice/runtime/crash/raw_report_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/runtime/process/isolated.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <fstream>
#include <functional>
#include <iterator>
#include <memory>
#include <optional>
#include <random>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "folders.hpp"

namespace actor_tools {

using namespace coppice;
using namespace std::chrono_literals;
using coppice::detail::actor_tail;
using coppice::detail::sanitised_label;

struct reading {
  static constexpr std::string_view name = "reading";
  static constexpr bool idempotent = true;
  std::string action{};
  int ms = 0;
  std::string device = "a";
  static constexpr auto key = &reading::device;
  using reply = done;
};

result<done> outcome_of(const reading& r) {
  if (r.action == "throw") throw std::runtime_error{"secret"};
  if (r.action == "fail") return error{errc::invalid, "secret"};
  return done{};
}

struct sensor : actor<interleaved<reading>> {
  task<result<done>> on(const reading& r) {
    if (r.action == "label") set_label(*this, r.device);
    if (r.action == "timer") send_after(1ms, reading{.ms = 2});
    if (r.ms > 0) {
      auto waiting = pause(std::chrono::milliseconds{r.ms - 1});  // a pause adds a millisecond
      co_await waiting;
    }
    co_return outcome_of(r);
  }
};

struct puppet;
struct act {
  std::function<void(puppet&)> what = [](puppet&) {};
};
struct puppet : actor<act, ended> {
  using actor::watch;
  void on(const act& a) { a.what(*this); }
  task<> on(const ended& e) {
    auto waiting = pause(4ms);
    co_await waiting;
    if (e.incarnation == 2) throw std::runtime_error{"secret"};
  }
};

struct total {
  int readings = 0;
};
struct meter : durable<total, reading> {
  result<done> on(const reading& r) {
    ++change().readings;
    if (r.action == "deliver") deliver(*this, own_group<reading>(*this), reading{});
    return outcome_of(r);
  }
};

struct plant {
  plant() {
    records.connect(run);
    tree.emplace(run.system(), "plant", [this](children& top) {
      lone = top.add<sensor>({.id = "sensor", .backoff = {1ms, 1ms, 1'000}});
      scripted = top.add<puppet>({.id = "puppet", .backoff = {1ms, 1ms, 1'000}});
      meters = top.keyed<meter>({.id = "meters"});
      pool = top.replicas<sensor>({.id = "pool", .replicas = 1});
      remote = top.isolated<sensor>({.id = "isolated", .replicas = 1}, {});
    });
    run.advance(1s);
  }
  child_info first_in(const ref<>& parent) {
    return run.ask(supervisor_at(parent).value(), which_children{}).value().children.at(0);
  }
  std::string label_of(const char* id) {
    return run.ask(tree->root(), which_child{id}).value().label;
  }
  void follow(const ref<>& who) { tail = actor_tail::open(*detail_ref::get(who)).value(); }
  /// The records of the next 100 ms.
  std::string seen() {
    run.advance(100ms);
    const actor_tail::news news = tail->take();
    std::string text;
    for (const auto& r : news.records) {
      using kind = coppice::detail::tail_record::kind;
      text += '#' + std::to_string(r.incarnation) + ' ';
      if (r.what == kind::started) text += "started; ";
      else if (r.what == kind::exited) text += "exited " + std::string{r.outcome} + "; ";
      else
        text += r.event.substr(r.event.rfind(':') + 1) + ' ' + std::string{r.outcome} + ' ' +
                std::to_string(r.duration / 1ms) + "; ";
    }
    return news.has_ended ? text + "ended" : text;
  }

  testing::executor run;
  testing::memory_store records;
  ref<reading> lone, meters, pool, remote;
  ref<act> scripted;
  std::optional<supervised_tree> tree;
  std::shared_ptr<actor_tail> tail;
};

TEST_CASE_FIXTURE(plant, "a tail shows each turn's type, outcome and duration when it ends") {
  SUBCASE("without traces") {}
  SUBCASE("while the quarantine screens messages") {
    using registry = coppice::detail::crash_registry;
    coppice::detail::core& home = coppice::detail::core_of(run.system());
    home.screen = std::make_shared<registry>(run.system(), registry::identity{});
    home.is_screening = true;
  }
  SUBCASE("in sampled traces") {
    coppice::detail::core_of(run.system()).traces->configure(1, 1, nullptr);
  }
  follow(lone);
  run.send(lone, reading{"fail", 30});
  run.send(lone, reading{"fail"});
  CHECK(run.ask(lone, reading{"timer", 10}));
  CHECK_FALSE(run.ask(lone, reading{"fail", 5}));
  CHECK(seen() ==
        "#1 reading invalid 0; #1 reading ok 2; #1 reading ok 10; #1 reading invalid 5; #1 reading "
        "invalid 30; ");
}

TEST_CASE_FIXTURE(plant, "a tail follows an actor through restarts to its end") {
  follow(lone);
  run.send(lone, reading{"throw", 3});
  CHECK(seen() == "#1 reading crashed 3; #1 exited crashed; #2 started; ");
  CHECK(run.ask(lone, reading{}));
  CHECK(run.ask(tree->root(), terminate_child{"sensor"}));
  CHECK(run.ask(tree->root(), delete_child{"sensor"}));
  CHECK(seen() == "#2 reading ok 0; #2 exited shutdown; ended");
  follow(lone);
  CHECK(seen() == "ended");
}

TEST_CASE_FIXTURE(plant, "a tail shows exit notices, and envelopes with a record of their own") {
  static constexpr auto own_record = coppice::detail::event_node<act>::type_record;
  follow(scripted);
  auto* const x = new coppice::detail::event_node<act>{{[this](puppet& p) { p.watch(lone); }}};
  x->type = &own_record;
  detail_ref::get(scripted)->send(x);
  CHECK(seen() == "#1 act ok 0; ");
  run.send(lone, reading{"throw"});
  CHECK(seen() == "#1 ended ok 5; ");
  run.send(lone, reading{"throw"});
  CHECK(seen() == "#1 ended crashed 5; #1 exited crashed; #2 started; ");
}

TEST_CASE_FIXTURE(plant, "a durable turn lasts until its commit, and is retried after a rollback") {
  REQUIRE(run.ask(meters, reading{}));
  follow(first_in(meters).address);
  records.outage(true);
  run.send(meters, reading{"deliver"});
  auto asked = run.begin_ask(meters, reading{"fail"});
  CHECK(seen().empty());
  records.outage(false);
  run.advance(5s);
  const auto turns = tail->take().records;
  REQUIRE(turns.size() == 3);
  CHECK((turns[0].outcome == "ok" && turns[0].duration >= 100ms));
  CHECK((turns[1].outcome == "invalid" && turns[1].duration >= 100ms));
  CHECK(turns[2].event == "reading");  // from the inbox

  records.outage(true);
  for (const char* action : {"", "", "throw"}) run.send(meters, reading{action});
  run.run_until_idle();
  records.outage(false);
  run.advance(5s);
  const std::string text = seen();
  for (const char* part : {"#1 reading crashed", "#1 reading retried", "#2 reading ok"})
    CHECK(text.c_str() == doctest::Contains{part});
}

TEST_CASE_FIXTURE(plant, "replicas have labels and tails, also in a process of their own") {
  for (const ref<reading>& group : {pool, remote}) {
    CAPTURE(group.path());
    CHECK(actor_tail::open(*detail_ref::get(group)).error().code() == errc::invalid);
    follow(first_in(group).address);
    CHECK(run.ask(group, reading{"label", 7, "pump"}));
    CHECK(first_in(group).label == "pump");
    CHECK(seen() == "#1 reading ok 7; ");
    CHECK_FALSE(run.ask(group, reading{"throw"}));
    CHECK(seen().c_str() == doctest::Contains{"#1 reading crashed 0; #1 exited"});
    CHECK(first_in(group).label.empty());
  }
}

TEST_CASE_FIXTURE(plant,
                  "a tail counts what exceeds its rate or its buffer, and still shows a restart") {
  follow(lone);
  for (int i = 0; i < 1'000; ++i) run.send(lone, reading{i == 999 ? "throw" : ""});
  run.advance(1s);
  actor_tail::news news = tail->take();
  CHECK(news.records.size() == 102);
  CHECK(news.skipped == 900);
  for (int i = 0; i < 2'100; ++i) {
    run.send(lone, reading{});
    run.advance(20ms);
  }
  news = tail->take();
  CHECK(news.records.size() == 2'000);
  CHECK(news.skipped == 100);
}

TEST_CASE_FIXTURE(plant, "an actor stops measuring when its last tail has gone") {
  const auto is_measured = [this] {
    bool has_span = false;
    run.send(scripted, act{[&](puppet&) { has_span = coppice::detail::current_span != nullptr; }});
    run.run_until_idle();
    return has_span;
  };
  follow(scripted);
  auto first = tail;
  follow(scripted);
  CHECK(is_measured());
  CHECK(first->take().records.size() == 1);
  first.reset();
  CHECK(is_measured());
  CHECK(tail->take().records.size() == 2);
  tail.reset();
  CHECK_FALSE(is_measured());
}

TEST_CASE_FIXTURE(plant, "a label is in the tree and the log until its incarnation ends") {
  puppet* own = nullptr;
  run.send(scripted, act{[&own](puppet& p) {
             own = &p;
             set_label(p, R"(a" b\)");
             log(p, "hello");
           }});
  run.run_until_idle();
  CHECK(run.logged().back() == R"(info /plant/puppet#1 label="a\" b\\" hello)");
  CHECK(label_of("puppet") == R"(a" b\)");
  for (const char* text : {"", "from outside a handler"}) {
    set_label(*own, text);
    run.run_until_idle();
    CHECK(label_of("puppet") == text);
  }
  CHECK(run.ask(tree->root(), terminate_child{"puppet"}));
  CHECK(label_of("puppet").empty());
  CHECK(run.ask(tree->root(), restart_child{"puppet"}));
  CHECK(label_of("puppet").empty());
}

TEST_CASE("a label is short, valid UTF-8 without control characters") {
  CHECK(sanitised_label("Z\u00e4hler <7>") == "Z\u00e4hler <7>");
  for (const char* bad :
  // NOLINTNEXTLINE(misc-misleading-bidirectional): the label must lose that character
       {"\n", "\x1b", "\x7f", "\xc2\x9b", "\xff", "\xc3", "\u2028", "\xe2\x80\xae"})
    CHECK(sanitised_label(std::string{"a"} + bad + 'z') == "a\ufffdz");
  CHECK(sanitised_label(std::string(127, 'x') + "\u00e4") == std::string(127, 'x'));
  std::mt19937 random{1};
  for (int i = 0; i < 2'000; ++i) {
    std::string text(random() % 200, 0);
    for (char& c : text) c = static_cast<char>(random());
    const std::string label = sanitised_label(text);
    REQUIRE((label.size() <= 128 && http::is_utf8(label) && sanitised_label(label) == label));
  }
}

TEST_CASE_FIXTURE(
    plant, "the report of a fatal signal has the label, but the suspect and refusals do not") {
  std::vector<coppice::detail::death_report> reports;
  for (const char* text : {"pump", "valve"})
    run.send(scripted, act{[&reports, text](puppet& p) {
               set_label(p, text);
               coppice::detail::raw_report raw;
               raw.signal = "SIGSEGV";
               raw.who.identify_running();
               reports.push_back(
                   coppice::detail::parse_crash_file(raw.encoded({"alpha"}).view()).value().at(0));
             }});
  run.run_until_idle();
  REQUIRE(reports.size() == 2);
  CHECK(labelled_headline_of(reports[1]) == headline_of(reports[0]) + R"(, label="valve")");
  CHECK(reports[0].has_suspect());
  CHECK(reports[0].blamed == reports[1].blamed);
}

TEST_CASE("a label is appended to the crash file of release 0.5") {
  const auto golden = [](const std::string& name) {
    std::ifstream file{source_path("tests/store/golden/" + name), std::ios::binary};
    return std::string{std::istreambuf_iterator<char>{file}, {}};
  };
  auto reports = coppice::detail::parse_crash_file(golden("shop.alpha.crashes")).value();
  CHECK(std::exchange(reports.at(0).label, "pump").empty());
  CHECK(format_crash_file(reports) == golden("labelled.alpha.crashes"));
}

}  // namespace actor_tools
