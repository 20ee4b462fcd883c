// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/postpone.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <optional>
#include <stdexcept>
#include <string_view>

using namespace coppice;
using namespace puppets;

namespace {

struct letter {
  std::string text;
};
struct slow_letter {
  std::string text;
};
class desk;
struct command {
  std::function<void(desk&)> body;
  using reply = done;
};

class desk : public actor<letter, interleaved<slow_letter>, echo, interleaved<command>, ended> {
 public:
  using actor::cancel, actor::send_after, actor::stop, actor::watch;
  explicit desk(lines* seen) : seen_(*seen) {}

  void on(const letter& l) { seen_.push_back(l.text.substr(0, 8)); }
  task<> on(const slow_letter& l) {
    seen_.push_back(l.text);
    auto working = pause(1s);
    co_await working;
  }
  number on(const echo& e) {
    seen_.push_back(std::to_string(e.n));
    return {e.n};
  }
  done on(const command& c) {
    c.body(*this);
    return {};
  }
  void on(const ended&) { seen_.emplace_back("ended"); }

 private:
  lines& seen_;
};

/// A supervised actor that postpones letters and echoes.
struct office {
  explicit office(child_options spec = {}) {
    spec.id = "desk";
    tree.emplace(run.system(), "app",
                 [this, spec](children& top) { at = top.add<desk>(spec, &seen); });
    run.run_until_idle();
    set<letter, echo>(true);
  }
  void in(std::function<void(desk&)> body) { run.ask(at, command{std::move(body)}).value(); }
  template <class... Es>
  void set(bool on) {
    in([on](desk& d) { postpone<Es...>(d, on); });
  }
  void send(std::string text) {
    run.send(at, letter{std::move(text)});
    run.run_until_idle();
  }
  theatre::question<echo> ask(int n, std::chrono::milliseconds deadline = 1min) {
    auto asked = run.begin_ask(at, echo{n}, deadline);
    run.run_until_idle();
    return asked;
  }
  std::uint32_t waiting() { return run.ask(tree->root(), which_child{"desk"}).value().waiting; }

  lines seen;
  theatre run;
  desk::address at;
  std::optional<supervised_tree> tree;
};

}  // namespace

TEST_CASE("released messages run in their order of arrival, before newer ones") {
  office o;
  o.send("a");
  auto asked = o.ask(1);
  o.send("b");
  CHECK(o.seen.empty());
  CHECK(o.waiting() == 3);
  SUBCASE("all types") {
    o.run.send(o.at, command{[](desk& d) { postpone<echo, letter>(d, false); }});
    o.send("c");
    CHECK(o.seen == lines{"a", "1", "b", "c"});
    CHECK(o.waiting() == 0);
  }
  SUBCASE("one type") {
    o.set<echo>(false);
    CHECK(o.seen == lines{"1"});
  }
  CHECK(asked.take());
}

TEST_CASE("a released message passes an open turn only if it is interleaved") {
  office o;
  o.set<slow_letter>(true);
  o.run.send(o.at, slow_letter{"first"});
  o.send("ordinary");
  o.run.send(o.at, slow_letter{"second"});
  o.set<letter, slow_letter>(false);
  o.send("newer");
  CHECK(o.seen == lines{"first", "second"});
  o.run.advance(2s);
  CHECK(o.seen == lines{"first", "second", "ordinary", "newer"});
}

TEST_CASE("postponed requests expire, and start no load shedding") {
  office o;
  for (int i = 0; i < 200; ++i, o.run.advance(5ms)) o.ask(i, 100ms);
  o.run.advance(200ms);
  CHECK(o.waiting() == 0);
  for (int i = 0; i < 200; ++i) o.ask(i, 100ms);
  o.run.advance(99ms);
  o.set<echo>(false);
  CHECK(o.seen.size() == 200);
  CHECK(o.run.logged().empty());
}

TEST_CASE("postponed messages have their own capacity, and do not lock out the release") {
  office o{{.capacity = 2}};
  o.send("a");
  o.ask(1, 10ms);
  const result<number> refused = o.ask(2).take();
  CHECK(code_of(refused) == "overloaded");
  CHECK(refused.error().not_executed());
  o.send("lost");
  CHECK(o.run.dead(dead_letter_reason::overflow) == 1);
  o.run.advance(20ms);
  o.send("b");
  o.set<letter, echo>(false);
  CHECK(o.seen == lines{"a", "b"});
}

TEST_CASE("postponed messages have their own mailbox_bytes") {
  office o{{.mailbox_bytes = 100'000}};
  for (const char c : {'a', 'b', 'c'}) o.send(std::string(40'000, c));
  o.set<letter>(false);
  CHECK(o.seen == lines{"aaaaaaaa", "bbbbbbbb"});
  CHECK(o.run.dead(dead_letter_reason::overflow) == 1);
}

TEST_CASE("postponed messages survive a crash at the head of the mailbox") {
  office o;
  o.send("a");
  auto asked = o.ask(1);
  o.run.send(o.at, command{[](desk&) { throw std::runtime_error{"boom"}; }});
  o.send("b");
  CHECK(o.seen == lines{"a", "1", "b"});
  CHECK(asked.take());
  CHECK(o.waiting() == 0);
}

TEST_CASE("postponed messages leave the mailbox's limits to new ones during a restart") {
  child_options spec{.capacity = 2, .backoff = {.initial_delay = 1s}};
  std::size_t size = 8;
  SUBCASE("capacity") {}
  SUBCASE("drop_newest") { spec.overflow = overflow::drop_newest; }
  SUBCASE("mailbox_bytes") {
    spec = {.mailbox_bytes = 100'000, .backoff = {.initial_delay = 1s}};
    size = 40'000;
  }
  office o{spec};
  const auto send_all = [&](std::string_view names) {
    for (const char c : names) o.send(std::string(size, c));
  };
  send_all("ab");
  CHECK_FALSE(o.run.ask(o.at, command{[](desk&) { throw std::runtime_error{"boom"}; }}));
  send_all("cd");
  CHECK(o.run.dead(dead_letter_reason::overflow) == 0);
  send_all("efg");
  o.run.advance(2s);
  CHECK(o.seen == lines{"aaaaaaaa", "bbbbbbbb", "cccccccc", "dddddddd"});
  CHECK(o.run.dead(dead_letter_reason::overflow) == 3);

  // Once they are handled, the mailbox has its own limits again.
  o.run.send(o.at, slow_letter{"blocks"});
  o.run.run_until_idle();
  send_all("hij");
  CHECK(o.run.dead(dead_letter_reason::overflow) == 4);
}

TEST_CASE("postponed messages delay no stop, and fail like the rest of the mailbox") {
  for (const bool ends : {false, true}) {
    office o{{.restart = ends ? temporary : permanent, .keep_mailbox = false}};
    o.send("a");
    auto asked = o.ask(1);
    o.in([](desk& d) { d.stop(); });
    const result<number> refused = asked.take();
    CHECK(code_of(refused) == (ends ? "gone" : "restarting"));
    CHECK(refused.error().not_executed());
    CHECK(o.run.dead(ends ? dead_letter_reason::gone : dead_letter_reason::restarting) == 1);
  }
}

TEST_CASE("a postponed timer waits, and can be cancelled or replaced") {
  office o{{.capacity = 1}};
  o.in([](desk& d) { d.send_after("cancelled", 1ms, letter{"never"}); });
  for (int i = 0; i < 300; ++i, o.run.advance(5ms))
    o.in([i](desk& d) { d.send_after("replaced", 1ms, letter{std::to_string(i)}); });
  o.in([](desk& d) { CHECK(d.cancel("cancelled")); });
  o.run.advance(5ms);
  CHECK(o.waiting() == 1);
  o.set<letter>(false);
  CHECK(o.seen == lines{"299"});
}

TEST_CASE("ended passes postponed messages unless it is postponed too") {
  for (const bool waits : {false, true}) {
    office o;
    const auto other = o.run.spawn();
    o.in([&](desk& d) { d.watch(other); });
    o.set<ended>(waits);
    o.send("a");
    o.run.kill(other);
    o.set<letter, ended>(false);
    CHECK(o.seen == (waits ? lines{"a", "ended"} : lines{"ended", "a"}));
  }
}
