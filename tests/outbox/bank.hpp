// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "stored_replies.hpp"

#include <coppice/actors/metrics.hpp>
#include <coppice/actors/testing/probe.hpp>
#include <coppice/runtime/queue/admin.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <functional>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

/// A durable actor whose handlers a test supplies, on a node that can crash, in virtual time.
namespace bank {

using namespace std::chrono_literals;
using coppice::done, coppice::ref, coppice::result;

using texts = std::vector<std::string>;
struct history {
  texts seen{};
};

struct note {
  static constexpr std::string_view name = "test.note";
  std::string to{}, text{};
  static constexpr auto key = &note::to;
  using reply = done;
};
/// The same for a handler that is a coroutine.
struct slow_note {
  static constexpr std::string_view name = "test.slow_note";
  std::string to{}, text{};
  int pause_ms = 0;
  static constexpr auto key = &slow_note::to;
  using reply = done;
};
struct ring {
  static constexpr std::string_view name = "test.ring";
  std::string text{};
};
struct get_history {
  static constexpr std::string_view name = "test.get_history";
  std::string of{};
  static constexpr auto key = &get_history::of;
  using reply = history;
};
/// Runs one of the test's scripts in a turn; then, if it is given, another after `commit`.
struct act {
  static constexpr std::string_view name = "test.act";
  std::string who{};
  std::size_t script = 0;
  std::optional<std::size_t> after_save{};
  static constexpr auto key = &act::who;
  using reply = done;
};

class account;
using script = std::function<void(account&)>;

struct behaviour {
  std::vector<script> scripts;
  script at_start = [](account&) {};
  /// Runs before a text is recorded, and may fail or throw.
  std::function<result<done>(account&, const std::string&)> before =
      [](account&, const std::string&) { return done{}; };
};

class account : public coppice::durable<history, note, slow_note, ring, get_history, act> {
 public:
  explicit account(behaviour* how) : how_(*how) {}
  using durable::change, durable::erase, durable::key, durable::self, durable::send;

  void started() { how_.at_start(*this); }
  result<done> on(const note& n) { return record(n.text); }
  coppice::task<result<done>> on(const slow_note& n) {
    auto waited = pause(std::chrono::milliseconds{n.pause_ms});
    co_await waited;
    co_return record(n.text);
  }
  void on(const ring& r) { record(r.text).value(); }
  history on(const get_history&) const { return state(); }
  coppice::task<done> on(const act& a) {
    how_.scripts.at(a.script)(*this);
    if (!a.after_save) co_return done{};
    auto saved = commit(*this);
    co_await saved;
    how_.scripts.at (*a.after_save)(*this);
    co_return done{};
  }

 private:
  result<done> record(const std::string& text) {
    result<done> outcome = how_.before(*this, text);
    if (outcome) change().seen.push_back(text);
    return outcome;
  }

  behaviour& how_;
};

/// A plain consumer.
class recorder : public coppice::actor<note> {
 public:
  recorder(texts* seen, const bool* works) : seen_(*seen), works_(*works) {}
  result<done> on(const note& n) {
    if (!works_) return coppice::fail("it is broken");
    seen_.push_back(n.text);
    return done{};
  }

 private:
  texts& seen_;
  const bool& works_;
};

inline texts numbered(int count, const std::string& prefix = {}) {
  texts all;
  all.reserve(static_cast<std::size_t>(count));
  for (int i = 0; i < count; ++i) all.push_back(prefix + std::to_string(i));
  return all;
}

struct site {
  using verb = coppice::detail::queue_call::verb;

  explicit site(coppice::testing::memory_store_options options = {.max_latency = 2ms})
      : store(options) {
    store.connect(run);
    office_ = run.system().spawn<coppice::queue_office>({.id = "office"});
  }
  /// A graceful stop would run handlers, whose hooks use the members of a derived site.
  ~site() {
    if (tree && !tree->ended())
      coppice::detail_ref::get(tree->root())->kill(coppice::exit_reason::killed());
    how.before = behaviour{}.before;
    how.at_start = behaviour{}.at_start;
    run.run_until_idle();
  }
  site(const site&) = delete;
  site& operator=(const site&) = delete;

  /// Builds the group `accounts`, and then whatever `more` adds.
  void start() {
    tree.emplace(run.system(), "bank", [this](coppice::children& top) {
      accounts = top.keyed<account>(spec, &how);
      more(top);
    });
    run.run_until_idle();
    REQUIRE_MESSAGE(tree->up(), (tree->ended() ? tree->ended()->text() : "it is still starting"));
  }
  void crash() { store.crash(run, *tree); }
  void crash_and_start() {
    crash();
    start();
  }
  void stop() {
    tree->request_stop();
    REQUIRE(until([this] { return tree->ended().has_value(); }));
  }

  std::size_t add_script(script f) {
    how.scripts.push_back(std::move(f));
    return how.scripts.size() - 1;
  }
  result<done> in_turn(const std::string& who, script f) {
    return run.ask(accounts, act{who, add_script(std::move(f))});
  }
  /// One turn of `from` delivers the texts to the account `to`.
  result<done> tell(const std::string& from, const std::string& to, const texts& all) {
    return in_turn(from, [this, to, all](account& self) {
      for (const std::string& text : all) deliver(self, accounts, note{to, text});
    });
  }
  texts seen_by(const std::string& who) { return run.ask(accounts, get_history{who}).value().seen; }

  bool until(const std::function<bool()>& holds, std::chrono::milliseconds limit = 20s) {
    for (const auto end = run.now() + limit; !holds() && run.now() < end;) run.advance(5ms);
    return holds();
  }
  coppice::detail::queue_report queue(const std::string& id, verb what = verb::look,
                                      std::uint64_t number = 0) {
    return run.ask(office_, coppice::queue_question{id, what, number}).value();
  }
  result<coppice::detail::queue_report> ask_queue(coppice::queue_question question) {
    return run.ask(office_, std::move(question));
  }
  std::size_t rows(std::string_view prefix) {
    const auto& all = store.records().all();
    return static_cast<std::size_t>(
        std::count_if(all.begin(), all.end(),
                      [prefix](const auto& row) { return row.first.starts_with(prefix); }));
  }
  std::size_t replies() { return replies_in::count(store.records()); }
  std::size_t logged(std::string_view part) const {
    const texts all = run.logged();
    return static_cast<std::size_t>(std::count_if(
        all.begin(), all.end(),
        [part](const std::string& line) { return line.find(part) != std::string::npos; }));
  }

  behaviour how;
  coppice::group_options spec{.id = "accounts"};
  std::function<void(coppice::children&)> more = [](coppice::children&) {};
  coppice::testing::executor run;
  coppice::testing::memory_store store;
  std::optional<coppice::supervised_tree> tree;
  coppice::keyed_ref<account> accounts;

 private:
  ref<coppice::queue_question> office_;
};

inline bool mentions(const result<done>& outcome, std::string_view part) {
  return !outcome && outcome.error().message().find(part) != std::string::npos;
}

}  // namespace bank

template <>
struct doctest::StringMaker<bank::texts> {
  static String convert(const bank::texts& all) {
    std::string line;
    for (const std::string& text : all) line += text.substr(0, 20) + ';';
    return line.substr(0, 400).c_str();
  }
};
