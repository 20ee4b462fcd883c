// SPDX-License-Identifier: BSD-3-Clause
#include "puppet.hpp"

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/reentrant.hpp>
#include <coppice/supervision/spawn_subtree.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <memory>
#include <optional>

using namespace coppice;
using namespace puppets;

namespace {

struct two_actors {
  supervisor_ref top;
  puppet::address a, b;
};
struct open_branch {
  using reply = supervisor_ref;
};
struct visit {
  std::string id;
  static constexpr auto key = &visit::id;
  using reply = number;
};
struct page : actor<visit> {
  number on(const visit&) { return {}; }
};

/// The supervised actor `/app/p`.
struct subtree_owner {
  explicit subtree_owner(hooks own = {}, child_options spec = {}) {
    own.journal = &journal;
    spec.id = "p";
    tree.emplace(run.system(), "app",
                 [=, this](children& top) { parent = top.add<puppet>(spec, own); });
    run.run_until_idle();
    journal.clear();
  }

  /// The subtree `t`, in which `b` depends on `a`.
  two_actors spawn(hooks of_b = {}) {
    of_b.journal = &journal;
    return spawn_with([&](children& t) {
      t.strategy(rest_for_one);
      return two_actors{t.self(), t.add<puppet>("a", hooks{&journal}),
                        t.add<puppet>({.id = "b", .shutdown = 1h}, of_b)};
    });
  }
  template <class F>
  std::invoke_result_t<F&, children&> spawn_with(F build) {
    std::invoke_result_t<F&, children&> made;
    run.in(parent, [&](puppet& me) { made = spawn_subtree(me, "t", build).value(); });
    return made;
  }
  void crash(const puppet::address& actor) {
    run.send(actor, act{boom});
    run.run_until_idle();
  }
  void stop_subtree() {
    run.in(parent, [](puppet& me) { CHECK(stop_child(me, "t")); });
  }
  std::string state_of(const ref<echo>& actor) { return code_of(run.ask(actor, echo{})); }
  lines news() { return std::exchange(journal, {}); }

  lines journal;
  theatre run;
  puppet::address parent;
  std::optional<supervised_tree> tree;
};

std::string thrown_by(const std::function<void()>& call) {
  try {
    call();
  } catch (const bad_result& e) {
    return e.error().message();
  }
  return "nothing";
}

}  // namespace

TEST_CASE("a subtree starts in order, and its refs work at once and survive its restarts") {
  subtree_owner f;
  const two_actors t = f.spawn_with([&](children& tree) {
    tree.strategy(rest_for_one).intensity(1, 1min);
    const auto a = tree.add<puppet>("a", hooks{.journal = &f.journal, .started = pausing(1s)});
    const auto b = tree.add<puppet>("b", hooks{&f.journal});
    f.run.send(b, act{[&f](puppet&) { f.journal.emplace_back("early message"); }});
    return two_actors{tree.self(), a, b};
  });
  CHECK(t.b.path() == "/app/p/t/b");
  CHECK(f.news() == lines{"+a"});
  CHECK(f.state_of(t.b) == "ok");
  CHECK(f.news() == lines{"+b", "early message"});
  for (const unsigned restarts_of_subtree : {0U, 1U}) {
    f.crash(t.a);
    f.run.advance(2s);
    CHECK(f.state_of(t.b) == "ok");
    CHECK(f.news() == lines{"stopping a", "-a", "stopping b", "-b", "+a", "+b"});
    CHECK(f.run.ask(supervisor_at(f.parent).value(), which_child{"t"})->restarts ==
          restarts_of_subtree);
  }
}

TEST_CASE("a subtree's builder may return nothing, a reference or a value without copies") {
  subtree_owner f;
  f.run.in(f.parent, [](puppet& me) {
    int seven = 7;
    const result<void> none = spawn_subtree(me, "a", [](children& t) { t.add<puppet>("x"); });
    CHECK(none);
    CHECK(spawn_subtree(me, "b", [&](children&) -> int& { return seven; }).value() == 7);
    CHECK(*spawn_subtree(me, "c", [](children&) { return std::make_unique<int>(8); }).value() == 8);
  });
  CHECK(f.run.ask(supervisor_at(f.parent).value(), count_children{})->supervisors == 3);
}

TEST_CASE("spawn_subtree fails as spawn_child does, without running the builder") {
  const auto unused = [](children&) { FAIL_CHECK("the builder has run"); };
  std::string in_stopping;
  subtree_owner f{{.stopping = [&](puppet& me) -> task<> {
    in_stopping = code_of(spawn_subtree(me, "late", unused));
    co_return;
  }}};
  f.spawn();
  f.run.in(f.parent, [&](puppet& me) {
    CHECK(code_of(spawn_subtree(me, "t", unused)) == "already_started");
    CHECK(code_of(spawn_child<puppet>(me, {.id = "t"})) == "already_started");
    for (const std::string& id : lines{"", "a/b", std::string(65, 'x')})
      CHECK(code_of(spawn_subtree(me, id, unused)) == "invalid");
    CHECK(code_of(spawn_subtree(me, "empty", children::builder{})) == "invalid");
  });
  f.crash(f.parent);
  CHECK(in_stopping == "stopped");
}

TEST_CASE("nothing of a subtree starts if its builder throws, or takes the subtree's id") {
  subtree_owner f;
  puppet::address nested;
  const auto add_nested = [&](children& t) {
    t.subtree("s", [&](children& s) { nested = s.add<puppet>("a", hooks{&f.journal}); });
  };
  f.run.in(f.parent, [&](puppet& me) {
    const auto throwing = [&](children& t) { add_nested(t), boom(me); };
    CHECK_THROWS_WITH_AS((void)spawn_subtree(me, "t", throwing), "boom", std::runtime_error);
  });
  CHECK(f.state_of(nested) == "gone");
  f.run.in(f.parent, [&](puppet& me) {
    const auto taking = [&](children& t) {
      add_nested(t);
      CHECK(spawn_child<puppet>(me, {.id = "t"}));
    };
    CHECK(code_of(spawn_subtree(me, "t", taking)) == "already_started");
  });
  CHECK(f.state_of(nested) == "gone");
  CHECK(f.news().empty());
}

TEST_CASE("a builder that runs later must not refer to the variables of a subtree's builder") {
  subtree_owner f;
  f.run.in(f.parent, [](puppet& me) {
    const auto dangling = [](children& t) {
      std::string id = "a";
      t.supervise("later", [&id](children& later) { later.add<puppet>(id); });
    };
    CHECK(mentions(thrown_by([&] { (void)spawn_subtree(me, "t", dangling); }), "by reference"));
  });
}

TEST_CASE("a subtree stops in reverse order, between its parent's stopping and destructor") {
  subtree_owner f;
  const two_actors t = f.spawn({.stopping = pausing(1s)});
  f.news();
  lines expected{"stopping p", "stopping b", "-b", "stopping a", "-a", "-p", "+p"};
  SUBCASE("a crash") { f.crash(f.parent); }
  SUBCASE("its supervisor's stop") {
    f.tree->request_stop();
    expected.pop_back();
  }
  SUBCASE("a kill") {
    f.run.kill(f.parent);
    expected = {"-b", "-a", "-p", "+p"};
  }
  f.run.advance(2s);
  CHECK(f.news() == expected);
  CHECK(f.state_of(t.a) == "gone");
  CHECK(code_of(f.run.ask(t.top, count_children{})) == "gone");
}

TEST_CASE("the parent's shutdown time covers its subtree's stop, however long it is") {
  subtree_owner f{{}, {.shutdown = 20s}};
  f.spawn({.stopping = pausing(1h)});
  f.crash(f.parent);
  f.run.advance(19'900ms);
  CHECK(f.news().back() == "stopping b");
  f.run.advance(200ms);
  CHECK(f.news() == lines{"-a", "-b", "-p", "+p"});
}

TEST_CASE("a subtree's actor that asks its ending parent does not delay the restart") {
  subtree_owner f;
  std::string got;
  f.spawn({.stopping = [&](puppet& me) -> task<> {
    auto asked = me.ask(f.parent, echo{}, 1min);
    const auto reply = co_await asked;
    got = code_of(reply);
  }});
  f.crash(f.parent);
  CHECK(got == "cycle");
  CHECK(f.news().back() == "+p");
}

TEST_CASE("a parent exits with exhausted when its subtree gives up a fourth time") {
  subtree_owner f;
  const auto a = f.spawn_with([](children& t) { return t.intensity(0, 1s).add<puppet>("a"); });
  for (int i = 0; i < 3; ++i) f.crash(a);
  CHECK(f.state_of(a) == "ok");
  CHECK(f.news().empty());
  f.crash(a);
  CHECK(f.news() == lines{"stopping p", "-p", "+p"});
  const std::string reason = f.run.ask(f.tree->root(), which_child{"p"})->last_reason;
  CHECK(reason.starts_with("exhausted: child t needed more than 3 restarts"));
  CHECK(mentions(reason, "boom"));
  CHECK(f.state_of(a) == "gone");
}

TEST_CASE("a subtree that cannot start ends its parent, also outside a tree") {
  theatre run;
  const auto parent = run.spawn();
  puppet::address unreached;
  run.in(parent, [&](puppet& me) {
    const auto build = [](children& t) {
      t.add<puppet>("a", hooks{.constructor = boom});
      return t.add<puppet>("b");
    };
    unreached = spawn_subtree(me, "t", build).value();
  });
  run.advance(1s);
  CHECK(run.records_with("start error") == 4);
  CHECK(code_of(run.ask(parent, echo{})) == "gone");
  CHECK(code_of(run.ask(unreached, echo{})) == "gone");
}

TEST_CASE("stop_child frees a subtree's id, and the successor starts after the predecessor") {
  subtree_owner f;
  const two_actors first = f.spawn({.stopping = pausing(10s)});
  f.news();
  f.stop_subtree();
  const two_actors skipped = f.spawn();
  f.stop_subtree();
  const two_actors successor = f.spawn();
  CHECK(f.state_of(skipped.a) == "gone");
  const child_counts counts = f.run.ask(supervisor_at(f.parent).value(), count_children{}).value();
  CHECK(counts.supervisors == 1);
  CHECK(counts.workers == 0);
  SUBCASE("it starts") {
    f.run.advance(11s);
    CHECK(f.news() == lines{"stopping b", "-b", "stopping a", "-a", "+a", "+b"});
    CHECK(f.state_of(successor.b) == "ok");
  }
  SUBCASE("the parent ends first") {
    f.run.kill(f.parent);
    CHECK(f.state_of(successor.b) == "gone");
  }
  CHECK(f.state_of(first.a) == "gone");
}

TEST_CASE("a subtree's supervisor is found by its id, and answers supervisor requests") {
  subtree_owner f;
  const two_actors t = f.spawn();
  f.run.in(f.parent, [&](puppet& me) {
    CHECK(supervisor_ref{find_child<supervisor>(me, "t")} == t.top);
    CHECK_THROWS_AS(find_child<puppet>(me, "t"), bad_result);
    CHECK(children_of<puppet>(me).empty());
  });
  CHECK(f.run.ask(t.top, terminate_child{"b"}));
  CHECK(f.state_of(t.b) == "stopped");
  CHECK(f.run.ask(t.top, restart_child{"b"}));
  const auto added = f.run.ask(t.top, start_child<puppet>({.id = "c"})).value().as<puppet>();
  CHECK(f.state_of(added) == "ok");
  const supervisor_ref of_parent = supervisor_at(f.parent).value();
  CHECK(f.run.ask(of_parent, which_child{"t"})->kind == child_kind::supervisor);
  CHECK(f.run.ask(of_parent, terminate_child{"t"}));
  CHECK(f.state_of(t.b) == "gone");
  CHECK(f.state_of(added) == "gone");
}

TEST_CASE("the builders of a subtree refuse groups and modes, also nested and later ones") {
  std::function<void(children&)> add;
  SUBCASE("replicas") {
    add = [](children& to) { to.replicas<puppet>({.id = "x"}); };
  }
  SUBCASE("keys") {
    add = [](children& to) { to.keyed<page>("x"); };
  }
  SUBCASE("a mode") {
    add = [](children& to) { to.mode({.id = "x"}); };
  }
  lines errors;
  const children::builder attempt = [&](children& to) {
    errors.push_back(thrown_by([&] { add(to); }));
  };
  subtree_owner f;
  const auto branches = f.spawn_with([&](children& t) {
    attempt(t);
    t.subtree("nested", attempt);
    t.supervise("later", attempt);
    return t.dynamic<open_branch>("branches",
                                  [attempt](children& to, const open_branch&) { attempt(to); });
  });
  CHECK(f.run.ask(branches, open_branch{}));
  CHECK(errors.size() == 4);
  for (const std::string& each : errors) {
    CHECK(each.starts_with("invalid: "));
    CHECK(mentions(each, "\"x\": it must exist on every node, so it cannot be part of /app/p/t,"));
  }
}

TEST_CASE("a reentrant actor, an owned child and a subtree's actor can own subtrees") {
  struct reentrant_owner : reentrant_actor<echo> {
    explicit reentrant_owner(puppet::address* leaf) {
      *leaf = spawn_subtree(*this, "u", [](children& u) { return u.add<puppet>("a"); }).value();
    }
    number on(const echo&) { return {}; }
  };
  subtree_owner f;
  puppet::address in_child, in_subtree;
  f.run.in(f.parent,
           [&](puppet& me) { spawn_child<reentrant_owner>(me, {.id = "c"}, &in_child).value(); });
  f.spawn_with([&](children& t) { return t.add<reentrant_owner>("r", &in_subtree); });
  CHECK(in_child.path() == "/app/p/c/u/a");
  CHECK(in_subtree.path() == "/app/p/t/r/u/a");
  for (const auto& leaf : {in_child, in_subtree}) CHECK(f.state_of(leaf) == "ok");
  f.crash(f.parent);
  for (const auto& leaf : {in_child, in_subtree}) CHECK(f.state_of(leaf) == "gone");
}

TEST_CASE("a subtree's actor that waits for its restart is missing until the subtree ends") {
  subtree_owner f;
  const auto a = f.spawn_with([](children& t) {
    return t.add<puppet>(child_options{.id = "a", .backoff = {1min, 1min, 10}});
  });
  f.crash(a), f.crash(a);
  CHECK(f.tree->missing().at(0).path == "/app/p/t/a");
  f.stop_subtree();
  CHECK(f.tree->missing().empty());
}

TEST_CASE("the tree's feed shows a subtree below its parent") {
  subtree_owner f{{.constructor = [](puppet& me) {
    spawn_subtree(me, "t", [](children& t) { t.add<puppet>("a"); }).value();
  }}};
  tree_feed feed = f.tree->follow();
  tree_view view;
  view.reset({.path = "/app", .kind = "", .state = ""});
  const auto parent_in_view = [&] {
    for (const tree_change& change : feed.take(0ms).changes) view.apply(change);
    return view.tree().children.at(0);
  };
  CHECK(f.run.ask(f.tree->root(), which_children{}));
  f.crash(f.parent);
  const tree_node subtree = parent_in_view().children.at(0);
  CHECK(subtree.supervisor);
  CHECK(subtree.children.at(0).path == "/app/p/t/a");
  f.stop_subtree();
  CHECK(parent_in_view().children.empty());
}

TEST_CASE("subtrees add no failure groups, and their guards share metric series") {
  subtree_owner f;
  for (const char* const id : {"t", "u"}) {
    ref<act> guarded;
    f.run.in(f.parent, [&](puppet& me) {
      const auto build = [](children& t) -> ref<act> {
        return t.guard(guard_options{.id = "g", .max_in_flight = 1},
                       ref<act, play>{t.add<puppet>("a")});
      };
      guarded = spawn_subtree(me, id, build).value();
    });
    CHECK(code_of(f.run.ask(guarded, act{boom})) == "crashed");
    const auto slow = detail_ref::make<ref<play>>(detail_ref::get(guarded));
    for (int i = 0; i < 3; ++i) f.run.begin(slow, pausing(1s));
  }
  detail::core& core = detail::core_of(f.run.system());
  REQUIRE(core.failures->latest(detail::failure_type::crash).size() == 1);
  CHECK(core.failures->latest(detail::failure_type::crash).at(0).group == "/app/p");
  const auto waiting = [&core] {
    return core.metrics.value("coppice_guard_waiting", {{"guard", "/app/p/*/g"}});
  };
  CHECK(waiting() == 4);
  f.stop_subtree();
  CHECK(waiting() == 2);
}

TEST_CASE("the limits of depth and path length hold for the actors of subtrees") {
  std::string id = "x", limit = "1000 levels";
  int subtrees = 500;
  SUBCASE("depth") {}
  SUBCASE("path") { id.assign(64, 'x'), limit = "4096 bytes", subtrees = 31; }
  subtree_owner f;
  const auto build = [&id](children& t) { return t.add<puppet>(id); };
  puppet::address leaf = f.parent;
  for (int i = 0; i < subtrees - 1; ++i)
    f.run.in(leaf, [&](puppet& me) { leaf = spawn_subtree(me, id, build).value(); });
  f.run.in(leaf, [&](puppet& me) {
    const auto too_deep = [&](children& t) { t.subtree(id, build); };
    CHECK(mentions(thrown_by([&] { (void)spawn_subtree(me, id, too_deep); }), limit));
    leaf = spawn_subtree(me, id, build).value();
  });
  f.run.in(leaf, [&](puppet& me) {
    CHECK(code_of(spawn_subtree(me, id, build)) == "limit");
    CHECK(code_of(spawn_child<puppet>(me, {.id = id})) == "limit");
  });
  f.crash(f.parent);
  CHECK(f.state_of(leaf) == "gone");
}

TEST_CASE("a subtree's addresses and arguments are freed with it") {
  const auto witness = std::make_shared<int>();
  const hooks holding{.constructor = [witness](puppet&) {}};
  const long before = witness.use_count();
  subtree_owner f;
  bool declines = false;
  const auto build = [&](children& t) {
    t.add<puppet>({.id = "done", .restart = temporary},
                  hooks{.constructor = [witness](puppet& me) { me.stop(); }});
    t.subtree("nested", [&](children& s) { s.guard("g", s.add<puppet>("a", holding)); });
    t.supervise("later", [holding](children& s) { s.add<puppet>("a", holding); });
    if (declines) t.ignore();
    return t.self();
  };
  SUBCASE("at stop_child") {
    f.spawn_with(build);
    f.stop_subtree();
  }
  SUBCASE("with its parent, after a restart") {
    detail_ref::get(f.spawn_with(build))->kill(exit_reason::killed());
    f.run.run_until_idle();
    CHECK(witness.use_count() > before);
    f.run.kill(f.parent);
  }
  SUBCASE("before it has started") {
    f.run.in(f.parent, [&](puppet& me) {
      CHECK(spawn_subtree(me, "t", build));
      me.stop();
    });
  }
  SUBCASE("if it declines to run") {
    declines = true;
    f.spawn_with(build);
  }
  SUBCASE("if its builder throws") {
    f.run.in(f.parent, [&](puppet& me) {
      CHECK_THROWS((void)spawn_subtree(me, "t", [&](children& t) { build(t), boom(me); }));
    });
  }
  f.run.run_until_idle();
  CHECK(witness.use_count() == before);
}
