// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/supervision/spawn_child.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <optional>

using namespace coppice;
using namespace puppets;

namespace {

struct stranger : actor<echo> {
  number on(const echo&) { return {}; }
};

/// The supervised actor `/app/p`.
struct family : supervision_observer {
  explicit family(hooks own = {}, child_options spec = {}) {
    own.journal = &journal;
    spec.id = "p";
    tree.emplace(
        run.system(), "app", [=, this](children& top) { parent = top.add<puppet>(spec, own); },
        this);
    run.run_until_idle();
  }
  void on_report(const supervisor_report& r) noexcept override {
    if (r.about != report_context::progress)
      reports += std::string{name(r.about)} + ' ' + r.child() + ' ' + r.reason.text() + '\n';
  }

  puppet::address spawn(const puppet::address& by, const spawn_child_options& options,
                        hooks own = {}) {
    own.journal = &journal;
    puppet::address made;
    run.in(by, [&](puppet& me) { made = spawn_child<puppet>(me, options, own).value(); });
    return made;
  }
  lines ids() {
    lines all;
    run.in(parent, [&](puppet& me) {
      for (const auto& [id, child] : children_of<puppet>(me)) all.push_back(id);
    });
    return all;
  }
  void crash(const puppet::address& actor) {
    run.send(actor, act{boom});
    run.run_until_idle();
  }
  std::string state_of(const puppet::address& actor) { return code_of(run.ask(actor, echo{})); }
  lines news() { return std::exchange(journal, {}); }
  detail::failure_account& failures() { return *detail::core_of(run.system()).failures; }

  lines journal;
  std::string reports;
  theatre run;
  puppet::address parent;
  std::optional<supervised_tree> tree;
};

}  // namespace

TEST_CASE("owned children have unique ids, are found by class, and disappear when they end") {
  family f;
  const auto two = f.spawn(f.parent, {.id = "2"});
  CHECK(f.spawn(f.parent, {}).path() == "/app/p/1");
  CHECK(f.spawn(f.parent, {}).path() == "/app/p/3");
  f.run.in(f.parent, [&](puppet& me) {
    CHECK(spawn_child<stranger>(me, {.id = "other"}));
    CHECK(find_child<puppet>(me, "2") == two);
    CHECK_FALSE(find_child<puppet>(me, "none"));
    CHECK_FALSE(stop_child(me, "none"));
    CHECK_THROWS_AS(find_child<puppet>(me, "other"), bad_result);
    CHECK(code_of(spawn_child<puppet>(me, {.id = "other"})) == "already_started");
    for (const spawn_child_options& bad : std::vector<spawn_child_options>{
             {.id = ""}, {.id = "a/b"}, {.capacity = 0}, {.backoff = {}}, {.park = true}})
      CHECK(code_of(spawn_child<puppet>(me, bad)) == "invalid");
  });
  CHECK(f.ids() == lines{"1", "2", "3"});
  SUBCASE("a stop") {
    f.run.in(two, [](puppet& me) { me.stop(); });
  }
  SUBCASE("a crash") { f.crash(two); }
  SUBCASE("a kill") { f.run.kill(two); }
  CHECK(f.ids() == lines{"1", "3"});
  CHECK(f.state_of(two) == "gone");
}

TEST_CASE("a child that is spawned in a constructor can ask its parent while it starts") {
  std::string got;
  family f{{.constructor = [&](puppet& parent) {
    const script greet = [&got, to = parent.self()](puppet& me) -> task<> {
      auto asked = me.ask(to, echo{}, 1s);
      const auto reply = co_await asked;
      got = code_of(reply);
    };
    spawn_child<puppet>(parent, {}, hooks{.started = greet}).value();
  }}};
  CHECK(got == "ok");
}

TEST_CASE("children end between their parent's stopping and its destructor") {
  family f{{.stopping = [](puppet& me) -> task<> {
    CHECK(code_of(spawn_child<puppet>(me, {})) == "stopped");
    co_return;
  }}};
  const auto child = f.spawn(f.parent, {.id = "c", .restart = permanent});
  f.spawn(child, {.id = "g"}, {.stopping = pausing(1s)});
  f.news();
  lines expected{"stopping p", "stopping c", "stopping g", "-g", "-c", "-p", "+p"};
  SUBCASE("its own stop") {
    f.run.in(f.parent, [](puppet& me) { me.stop(); });
  }
  SUBCASE("a crash") { f.crash(f.parent); }
  SUBCASE("its supervisor's stop") {
    f.tree->request_stop();
    expected.pop_back();
  }
  SUBCASE("a kill") {
    f.run.kill(f.parent);
    expected = {"-g", "-c", "-p", "+p"};
  }
  f.run.advance(2s);
  CHECK(f.news() == expected);
  CHECK(f.state_of(child) == "gone");
}

TEST_CASE("children end with a parent whose start fails") {
  family f;
  f.news();
  const step fails = [&](puppet& me) {
    spawn_child<puppet>(me, {.id = "g"}, hooks{&f.journal}).value();
    boom(me);
  };
  f.spawn(f.parent, {.id = "c"}, {.constructor = fails});
  CHECK(f.news() == lines{"+c", "+g", "stopping g", "-g"});
  CHECK(f.reports.starts_with("start_error /app/p/c start_failed"));
  CHECK(f.ids().empty());
}

TEST_CASE("children stop concurrently, even if one is linked to the parent") {
  family f;
  for (int i = 0; i < 1'500; ++i) f.spawn(f.parent, {}, {.stopping = pausing(1s)});
  f.run.in(f.spawn(f.parent, {}), [&](puppet& me) { me.link(f.parent); });
  f.tree->request_stop();
  f.run.advance(900ms);
  CHECK_FALSE(f.tree->ended());
  f.run.advance(200ms);
  CHECK(f.tree->ended());
  CHECK(f.reports.empty());
}

TEST_CASE("the parent's shutdown time covers all its descendants") {
  family f{{}, {.shutdown = 2s}};
  f.spawn(f.spawn(f.parent, {.id = "c", .shutdown = 1h}), {.id = "g", .shutdown = 1h},
          {.stopping = pausing(1h)});
  SUBCASE("after a crash") { f.crash(f.parent); }
  SUBCASE("in a stop") { f.tree->request_stop(); }
  f.run.advance(1'900ms);
  CHECK(f.news().back() == "stopping g");
  f.run.advance(200ms);
  f.journal.resize(3);
  CHECK(f.news() == lines{"-g", "-c", "-p"});
}

TEST_CASE("children that wait for their ending parent do not delay its restart") {
  family f;
  lines got;
  const auto asking = [&](const step& body) -> script {
    return [&, body](puppet& me) -> task<> {
      auto asked = me.ask(f.parent, act{body}, 1min);
      const auto reply = co_await asked;
      got.push_back(code_of(reply));
    };
  };
  const auto fatal = f.spawn(f.parent, {}), queued = f.spawn(f.parent, {}),
             paced = f.spawn(fatal, {});
  f.spawn(fatal, {}, {.stopping = asking(boom)});
  f.run.begin(f.parent, pausing(10ms));
  f.run.begin(fatal, asking(boom));
  f.run.begin(queued, asking(boom));
  f.run.begin(paced, [&](puppet& me) -> task<> {
    auto waiting = me.room(f.parent, 1min);
    const auto free = co_await waiting;
    got.push_back(code_of(free));
  });
  CHECK(f.run.ask(f.parent, echo{}, 20ms));
  std::sort(got.begin(), got.end());
  CHECK(got == lines{"crashed", "cycle", "cycle", "cycle"});
}

TEST_CASE("each child has its own intensity, beyond which its parent exits with exhausted") {
  family f;
  const auto a = f.spawn(f.parent, {.id = "a", .restart = permanent});
  const auto b = f.spawn(f.parent, {.id = "b", .restart = transient});
  f.run.begin(f.parent, pausing(1h));
  for (int i = 0; i < 3; ++i) f.crash(a), f.crash(b);
  CHECK(f.state_of(a) == "ok");
  f.news();
  f.crash(a);
  CHECK(f.news() == lines{"stopping a", "-a", "stopping p", "stopping b", "-b", "-p", "+p"});
  const std::string reason = f.run.ask(f.tree->root(), which_child{"p"})->last_reason;
  CHECK(reason.starts_with("exhausted: child a needed more than 3 restarts"));
  CHECK(mentions(reason, "boom"));
  CHECK_FALSE(mentions(reason, "temporary"));
  CHECK(f.failures().count(detail::failure_type::crash) == 8);
}

TEST_CASE("the report suggests temporary when normal stops exhaust a supervisor") {
  family f;
  for (int i = 0; i < 4; ++i) f.run.in(f.parent, [](puppet& me) { me.stop(); });
  CHECK(mentions(f.tree->ended().value().text(), "coppice::temporary"));
}

TEST_CASE("the report of a child that has used up its backoff suggests park") {
  family f;
  f.spawn(f.parent, {.restart = permanent, .backoff = {10ms, 10ms, 2}}, {.constructor = boom});
  f.run.advance(1s);
  CHECK(mentions(f.reports, "its backoff allows 2 tries; set `.park = true`"));
  CHECK(mentions(f.run.ask(f.tree->root(), which_child{"p"})->last_reason, "`.park = true`"));
}

TEST_CASE("an owned child has its own overflow policy and limit of bytes") {
  struct reading {
    std::string text;
  };
  struct display : actor<reading> {
    explicit display(lines* into) : shown(*into) {}
    void on(const reading& r) { shown.push_back(r.text.substr(0, 1)); }
    lines& shown;
  };
  lines shown;
  family f;
  const auto send_three = [&](const spawn_child_options& options) {
    f.run.in(f.parent, [&](puppet& me) {
      const ref<reading> child = spawn_child<display>(me, options, &shown).value();
      for (const char c : {'a', 'b', 'c'}) me.send(child, reading{std::string(100'000, c)});
    });
    f.run.run_until_idle();
    return std::exchange(shown, {});
  };
  CHECK(send_three({.capacity = 2}) == lines{"a", "b"});
  CHECK(send_three({.capacity = 2, .overflow = overflow::drop_oldest}) == lines{"b", "c"});
  CHECK(send_three({.mailbox_bytes = 250'000}) == lines{"a", "b"});
}

TEST_CASE("a failed or late start counts as a crash of the child") {
  hooks failing;
  SUBCASE("it throws") { failing.constructor = boom; }
  SUBCASE("it hangs") { failing.started = pausing(1h); }
  family f;
  CHECK(f.state_of(f.spawn(f.parent, {.start_deadline = 10ms}, failing)) == "gone");
  CHECK(f.failures().count(detail::failure_type::start) == 1);
  CHECK(f.failures().count(detail::failure_type::crash) == 1);  // which a deployment watches
  CHECK_FALSE(mentions(f.reports, "exhausted"));
  f.spawn(f.parent, {.restart = transient, .start_deadline = 10ms}, failing);
  f.run.advance(1s);
  CHECK(f.failures().count(detail::failure_type::start) == 5);
  CHECK(mentions(f.reports, "child_terminated /app/p exhausted"));
}

TEST_CASE("a failed start is logged although the parent is in no tree") {
  theatre run;
  run.in(run.spawn(),
         [](puppet& me) { spawn_child<puppet>(me, {}, hooks{.constructor = boom}).value(); });
  CHECK(run.records_with("start error") == 1);
}

TEST_CASE("an owned child backs off, is parked, and is missing until it runs or ends") {
  family f;
  bool fails = true;
  const auto child = f.spawn(f.parent,
                             {.id = "c",
                              .restart = permanent,
                              .backoff = {.max_delay = 1s, .max_attempts = 2},
                              .park = true},
                             {.constructor = [&](puppet& me) {
                               if (fails) boom(me);
                             }});
  f.run.advance(5s);
  CHECK(f.state_of(child) == "parked");
  CHECK(f.tree->missing().at(0).path == "/app/p/c");
  SUBCASE("it recovers") { fails = false; }
  SUBCASE("it is stopped") {
    f.run.in(f.parent, [](puppet& me) { CHECK(stop_child(me, "c")); });
  }
  SUBCASE("its parent ends") { f.crash(f.parent); }
  f.run.advance(2s);
  CHECK(f.state_of(child) == (fails ? "gone" : "ok"));
  CHECK(f.tree->missing().empty());
}

TEST_CASE("stop_child frees the id at once, and a successor starts after its predecessor") {
  family f;
  f.spawn(f.parent, {.id = "c", .restart = permanent, .shutdown = 1s}, {.stopping = pausing(1h)});
  f.news();
  const step stop_it = [](puppet& me) {
    CHECK(stop_child(me, "c"));
    CHECK_FALSE(find_child<puppet>(me, "c"));
  };
  f.run.in(f.parent, stop_it);
  const auto skipped = f.spawn(f.parent, {.id = "c"});
  f.run.in(f.parent, stop_it);
  const auto successor = f.spawn(f.parent, {.id = "c"});
  CHECK(f.state_of(skipped) == "gone");
  CHECK(f.run.ask(supervisor_at(f.parent).value(), which_children{})->children.size() == 1);
  SUBCASE("it starts") {
    CHECK(f.state_of(successor) == "ok");
    CHECK(f.news() == lines{"stopping c", "-c", "+c"});
  }
  SUBCASE("the parent ends first") {
    f.run.kill(f.parent);
    CHECK(f.state_of(successor) == "gone");
    CHECK(f.news() == lines{"stopping c", "-c", "-p", "+p"});
  }
}

TEST_CASE("links and signals to a successor wait for its start") {
  family f;
  f.spawn(f.parent, {.id = "c"}, {.stopping = pausing(1s)});
  f.run.in(f.parent, [](puppet& me) { stop_child(me, "c"); });
  const auto successor = f.spawn(f.parent, {.id = "c"});
  f.run.in(f.parent, [&](puppet& me) { me.link(successor); });
  f.run.kill(successor);
  CHECK(f.news().back() == "stopping c");
  f.run.advance(2s);
  CHECK(f.news() == lines{"-c", "+c", "-c", "-p", "+p"});
}

TEST_CASE("a stop that crosses a child's ignore does not wait for it") {
  family f;
  f.run.in(f.parent, [](puppet& me) {
    spawn_child<puppet>(me, {}, hooks{.constructor = [](puppet& c) { c.ignore(); }}).value();
    me.stop();
  });
  CHECK(f.journal.back() == "+p");
}

TEST_CASE("supervisor_at answers calls about owned children while their parent waits") {
  family f;
  CHECK(code_of(supervisor_at(f.parent)) == "invalid");
  const auto child = f.spawn(f.parent, {.id = "c", .capacity = 7}, {.stopping = pausing(1s)});
  f.run.begin(f.parent, pausing(1h));
  const supervisor_ref calls = supervisor_at(f.parent).value();
  CHECK(calls.path() == "/app/p");
  CHECK(f.run.ask(f.tree->root(), which_child{"p"})->type == "puppets::puppet");
  CHECK(f.run.ask(calls, which_children{})->children.at(0).address.number() == child.number());
  CHECK(f.run.ask(calls, get_childspec{.child = child})->capacity == 7);
  CHECK(f.run.ask(calls, count_children{})->active == 1);
  CHECK(code_of(f.run.ask(calls, start_child<puppet>({.id = "x"}))) == "simple_one_for_one");
  CHECK(f.run.ask(calls, terminate_child{"c"}));
  CHECK(f.journal.back() == "-c");
  CHECK(code_of(f.run.ask(calls, which_child{"c"})) == "not_found");
  f.run.kill(f.parent);
  CHECK(code_of(f.run.ask(calls, count_children{})) == "gone");
}

TEST_CASE("the tree's feed has owned children, also those of a constructor") {
  family f;
  tree_feed feed = f.tree->follow();
  tree_view view;
  view.reset({.path = "/app", .kind = "", .state = ""});
  const auto parent_in_view = [&] {
    for (const tree_change& change : feed.take(0ms).changes) view.apply(change);
    return view.tree().children.at(0);
  };
  CHECK(f.run.ask(f.tree->root(), which_children{}));
  f.crash(f.parent);
  f.spawn(f.parent, {.id = "c"},
          {.constructor = [](puppet& me) { spawn_child<puppet>(me, {.id = "g"}).value(); },
           .started = pausing(10ms)});
  f.run.advance(1s);
  CHECK(parent_in_view().children.at(0).children.at(0).path == "/app/p/c/g");
  f.run.in(f.parent, [](puppet& me) { stop_child(me, "c"); });
  CHECK(parent_in_view().children.empty());
}

TEST_CASE("the failures and overloads of owned children count under their topmost owner") {
  family f;
  const auto middle = f.spawn(f.parent, {.id = "m"});
  for (const char* const id : {"a", "b", "c"}) {
    f.spawn(middle, {.id = id}, {.constructor = boom});
    const auto slow = f.spawn(middle, {.id = id});
    for (int i = 0; i < 300; ++i, f.run.advance(2ms))
      f.run.begin_ask(slow, play{pausing(10ms)}, 50ms);
  }
  REQUIRE(f.failures().latest(detail::failure_type::start).size() == 1);
  CHECK(f.failures().latest(detail::failure_type::start).at(0).group == "/app/p");
  lines groups;
  for (const auto& metric : detail::core_of(f.run.system()).metrics.read())
    for (const auto& sample : metric.samples)
      if (metric.name == "coppice_overloaded") groups.push_back(sample.labels.at(0).second);
  CHECK(groups == lines{"/app/p"});
}

TEST_CASE("depth and path length are limited, and freeing a deep tree does not recurse") {
  std::string id = "x", limit = "1000 levels";
  std::size_t levels = 1'000;
  SUBCASE("depth") {}
  SUBCASE("path") { id.assign(64, 'x'), limit = "4096 bytes", levels = 62; }
  std::vector<std::uintptr_t> frames;
  {
    family f;
    result<puppet::address> last = f.parent;
    puppet::address leaf;
    while (last) {
      // A child that can restart keeps its arguments until its cell is freed.
      const std::shared_ptr<void> witness{
          nullptr, [&](void*) {
            frames.push_back(reinterpret_cast<std::uintptr_t>(__builtin_frame_address(0)));
          }};
      f.run.in(leaf = *last, [&](puppet& me) {
        last = spawn_child<puppet>(me, {.id = id, .restart = transient},
                                   hooks{.constructor = [witness](puppet&) {}});
      });
    }
    CHECK(code_of(last) == "limit");
    CHECK(mentions(last.error().message(), limit));
    f.run.kill(f.parent);
    CHECK(f.state_of(leaf) == "gone");
    f.run.advance(1min);
  }
  REQUIRE(frames.size() == levels + 1);
  CHECK(std::ranges::max(frames) - std::ranges::min(frames) < 10'000);
}
