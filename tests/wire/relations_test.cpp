// SPDX-License-Identifier: BSD-3-Clause
#include "wire_shop.hpp"

#include <doctest/doctest.h>

#include <algorithm>

using namespace coppice;
using namespace std::chrono_literals;
using namespace wire_shop;
using two_nodes::stage;
using wire::message_kind;

namespace {

/// Watches and links on request, and keeps what it is told.
class observer_of_one : public actor<note, ended, exit_signal> {
 public:
  observer_of_one(std::vector<std::string>* told, ref<take, crash> whom, bool linked)
      : told_(told), whom_(whom), linked_(linked) {}
  void started() {
    watch(whom_);
    if (!linked_) return;
    trap_exits();
    link(whom_);
  }
  void on(const note& n) { told_->push_back(n.text); }
  void on(const ended& e) {
    told_->push_back(e.path + "#" + std::to_string(e.incarnation) + " " +
                     std::string{name(e.reason.what())} + (e.gone ? ", gone" : ""));
    CHECK(e.of(whom_));
  }
  void on(const exit_signal& s) {
    told_->push_back("signal from " + s.path + ": " + std::string{name(s.reason.what())} +
                     (s.linked ? ", linked" : ""));
  }

 private:
  std::vector<std::string>* told_;
  ref<take, crash> whom_;
  bool linked_;
};

struct watching : heard, shop {
  using shop::shop;
  auto watch(bool linked = false) {
    const auto x = alpha.run.system().spawn<observer_of_one>(
        {.id = "observer"}, &told, alpha.at<take, crash>("beta:/store"), linked);
    settle();
    return x;
  }
};

}  // namespace

TEST_CASE("the end of a watched actor elsewhere is told once, with its incarnation and reason") {
  watching s;
  s.open();
  s.connect();
  s.watch();
  CHECK(s.told.empty());
  (void)s.ask(s.far(), crash{});
  CHECK(s.told == std::vector<std::string>{"beta:/store#1 crashed, gone"});
}

// Nobody said anything, and both were believed to hold.
TEST_CASE("who may send an actor nothing is told that it does not watch it, nor is linked to it") {
  watching s;
  s.open();
  s.connect();
  s.beta.allowed = [](std::string_view, std::string_view) { return false; };
  s.watch(true);
  std::sort(s.told.begin(), s.told.end());
  CHECK(s.told == std::vector<std::string>{"beta:/store#0 unreachable",
                                           "signal from beta:/store: unreachable, linked"});
}

TEST_CASE("a watch made before the nodes have met holds once they have") {
  watching s;
  const auto here = s.open();
  s.watch();
  s.connect();
  s.beta.run.system().stop(here);
  s.settle();
  CHECK(s.told == std::vector<std::string>{"beta:/store#1 shutdown, gone"});
}

TEST_CASE("when the session ends a watcher is told unreachable, not ended, and watches on") {
  watching s;
  const auto here = s.open();
  s.connect();
  s.watch();
  s.cut();
  CHECK(s.told == std::vector<std::string>{"beta:/store#0 unreachable"});
  s.connect();
  s.told.clear();
  s.beta.run.system().stop(here);
  s.settle();
  CHECK(s.told == std::vector<std::string>{"beta:/store#1 shutdown, gone"});
}

TEST_CASE("a watch beyond the limit is told at once that nobody will tell it") {
  struct watcher : actor<ended> {
    watcher(std::vector<std::string>* told, std::vector<ref<take>> all) : told_(told), all_(all) {}
    void started() {
      for (const auto& each : all_) watch(each);
    }
    void on(const ended& e) { told_->push_back(e.path + " " + std::string{name(e.reason.what())}); }
    std::vector<std::string>* told_;
    std::vector<ref<take>> all_;
  };
  std::vector<std::string> first, second;
  shop s{1, {.remote_addresses = 3}};
  s.open();
  const auto other = s.beta.run.system().spawn<store>({.id = "other"}, &s.notes);
  s.connect();
  const std::vector<ref<take>> all{s.alpha.at<take>("beta:/store"),
                                   s.alpha.at<take>("beta:/other")};
  s.alpha.run.system().spawn<watcher>({.id = "first"}, &first, all);
  s.settle();
  s.alpha.run.system().spawn<watcher>({.id = "second"}, &second, all);
  s.settle();
  CHECK(first.empty());
  CHECK(second == std::vector<std::string>{"beta:/other unreachable"});
  s.beta.run.system().stop(other);
  s.settle();
  CHECK(first == std::vector<std::string>{"beta:/other shutdown"});
  CHECK(second == std::vector<std::string>{"beta:/other unreachable"});
}

TEST_CASE("a watch that was given up is not told") {
  struct fickle : actor<note, ended> {
    fickle(std::vector<std::string>* told, ref<take> whom) : told_(told), whom_(whom) {}
    void started() { watch(whom_); }
    void on(const note&) { unwatch(whom_); }
    void on(const ended&) { told_->push_back("ended"); }
    std::vector<std::string>* told_;
    ref<take> whom_;
  };
  watching s;
  const auto here = s.open();
  s.connect();
  const auto x = s.alpha.run.system().spawn<fickle>({.id = "fickle"}, &s.told,
                                                    s.alpha.at<take>("beta:/store"));
  s.settle();
  s.alpha.run.send(x, note{});
  s.settle();
  s.beta.run.system().stop(here);
  s.settle();
  CHECK(s.told.empty());
}

TEST_CASE("nothing of an actor elsewhere arrives behind its end notice") {
  struct last_words : actor<report_to, crash> {
    void on(const report_to& r) {
      for (int i = 0; i < 5; ++i) send(r.whom, note{r.text + std::to_string(i)});
      stop();
    }
    left on(const crash&) { return {}; }
  };
  for (std::uint64_t seed = 1; seed <= 30; ++seed) {
    stage s{seed};
    s.beta.run.system().spawn<last_words>({.id = "speaker"});
    struct ear : actor<note, ended> {
      ear(std::vector<std::string>* told, ref<report_to> whom) : told_(told), whom_(whom) {}
      void started() { watch(whom_); }
      void on(const note& n) { told_->push_back(n.text); }
      void on(const ended&) { told_->push_back("ended"); }
      std::vector<std::string>* told_;
      ref<report_to> whom_;
    };
    std::vector<std::string> told;
    s.connect();
    const auto far = s.alpha.at<report_to>("beta:/speaker");
    const auto here = s.alpha.run.system().spawn<ear>({.id = "ear"}, &told, far);
    s.settle();
    s.alpha.run.send(far, report_to{here, "w"});
    s.settle();
    CHECK(told == std::vector<std::string>{"w0", "w1", "w2", "w3", "w4", "ended"});
  }
}

TEST_CASE("a link to an actor elsewhere carries its crash, and one from here its own end") {
  watching s;
  s.open();
  s.connect();
  s.watch(true);
  (void)s.ask(s.far(), crash{});
  REQUIRE(s.told.size() == 2);
  CHECK((s.told[0] == "signal from beta:/store: crashed, linked" ||
         s.told[1] == "signal from beta:/store: crashed, linked"));
}

TEST_CASE("an actor that is linked to one elsewhere takes it along when it ends") {
  watching s;
  s.open();
  s.connect();
  const auto far = s.far();
  const auto here = s.watch(true);
  CHECK(s.ask(far, take{1}));
  s.alpha.run.system().stop(here, exit_reason::failed("enough"));
  s.settle();
  CHECK(s.ask(far, take{1}).error().code() == errc::gone);
}

TEST_CASE("when the session ends linked actors receive the signal unreachable") {
  watching s;
  s.open();
  s.connect();
  s.watch(true);
  s.cut();
  CHECK(std::count(s.told.begin(), s.told.end(), "signal from beta:/store: unreachable, linked") ==
        1);
}

TEST_CASE("an exit signal to an actor elsewhere ends it, if the node may send such signals") {
  struct killer : actor<note> {
    explicit killer(ref<take> whom) : whom_(whom) {}
    void on(const note&) { exit(whom_, exit_reason::kill()); }
    ref<take> whom_;
  };
  shop s;
  s.open();
  bool may = false;
  s.beta.allowed = [&](std::string_view, std::string_view event) {
    return may || event != "coppice.exit";
  };
  s.connect();
  const auto far = s.far();
  CHECK(s.ask(far, take{1}));
  const auto x =
      s.alpha.run.system().spawn<killer>({.id = "killer"}, s.alpha.at<take>("beta:/store"));
  s.alpha.run.send(x, note{});
  s.settle();
  CHECK(s.ask(far, take{1}));
  CHECK(s.beta.offences.size() == 1);
  may = true;
  s.alpha.run.send(x, note{});
  s.settle();
  CHECK(s.ask(far, take{1}).error().code() == errc::gone);
}

// Its node was not asked for it before, and the signal was lost.
TEST_CASE("an exit signal to an actor elsewhere that nobody has addressed before arrives") {
  struct killer : actor<note> {
    explicit killer(ref<take> whom) : whom_(whom) {}
    void on(const note&) { exit(whom_, exit_reason::kill()); }
    ref<take> whom_;
  };
  for (const bool met : {true, false}) {
    CAPTURE(met);
    shop s;
    s.open();
    if (met) s.connect();
    const auto x =
        s.alpha.run.system().spawn<killer>({.id = "killer"}, s.alpha.at<take>("beta:/store"));
    s.alpha.run.send(x, note{});
    s.settle();
    if (!met) s.connect();
    CHECK(s.ask(s.far(), take{1}).error().code() != errc{});
  }
}

// It has no sender, and the proxy asked that one for its path.
TEST_CASE(
    "an exit signal from outside of all actors reaches one elsewhere, and one by its address") {
  struct trapping : actor<take, exit_signal> {
    explicit trapping(std::vector<std::string>* told) : told_(told) {}
    void started() { trap_exits(); }
    left on(const take&) { return {}; }
    void on(const exit_signal& s) { told_->push_back(s.path + ' ' + s.reason.text()); }
    std::vector<std::string>* told_;
  };
  watching s;
  s.beta.run.system().spawn<trapping>({.id = "store"}, &s.told);
  s.connect();
  for (two_nodes::node* n : {&s.alpha, &s.beta}) {
    const auto store = n->at<take>("beta:/store");
    detail_ref::get(store)->tell(detail::control::signal, exit_reason::shutdown());
    s.settle();
  }
  CHECK(s.told == std::vector<std::string>{"alpha:/ shutdown", " shutdown"});
}

// What has no room in the send buffer would not come again: the watcher would wait for ever.
TEST_CASE("watches, links and answers pass a send buffer that is full of events") {
  watching s;
  const auto here = s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  s.alpha.out->places = 0;
  s.beta.out->places = 0;
  s.watch(true);
  auto asked = s.alpha.run.begin_ask(s.far(), take{1});
  s.alpha.out->places = 1;
  s.settle();
  s.alpha.actors->drained(*s.alpha.other);
  s.settle();
  REQUIRE(asked.answered());
  CHECK(asked.take());
  s.beta.out->places = 10;
  s.beta.run.system().stop(here);
  s.settle();
  REQUIRE(s.told.size() == 2);
  std::sort(s.told.begin(), s.told.end());
  CHECK(s.told[0] == "beta:/store#1 shutdown, gone");
  CHECK(s.told[1] == "signal from beta:/store: shutdown, linked");
}

// The notices came from the actor itself, which its watcher knew by another address.
TEST_CASE("an address on one's own node is watched and linked to like any other") {
  for (const bool among_others : {false, true}) {
    CAPTURE(among_others);
    watching s;
    const auto here = s.open();
    s.beta.run.system().spawn<observer_of_one>({.id = "observer"}, &s.told,
                                               s.beta.at<take, crash>("beta:/store"), true);
    s.settle();
    CHECK(s.told.empty());
    if (among_others) s.connect();
    s.beta.run.system().stop(here);
    s.settle();
    REQUIRE(s.told.size() == 2);
    std::sort(s.told.begin(), s.told.end());
    CHECK(s.told[0] == "beta:/store#1 shutdown, gone");
    CHECK(s.told[1] == "signal from beta:/store: shutdown, linked");
  }
}

// Who had been found under the path once was said to be there after it had ended.
TEST_CASE("an actor of one's own node that has ended is not found by its address any more") {
  using reach = wire::detail_wire::reach;
  shop s;
  const auto store_here = s.alpha.run.system().spawn<store>({.id = "store"}, &s.notes);
  const auto address = s.alpha.at<reach, take>("alpha:/store");
  CHECK(s.ask(address, take{1}).value().pieces == 9);
  CHECK(s.ask(address, reach{}));
  s.alpha.run.system().stop(store_here);
  s.settle();
  const auto found = s.ask(address, reach{});
  REQUIRE_FALSE(found);
  CHECK(found.error().code() == errc::stopped);
}

// ---- made up by a peer -------------------------------------------------------------------------

namespace {

/// Keeps what it is told, and watches anew, once, what is gone.
class stubborn : public actor<note, ended, exit_signal> {
 public:
  stubborn(std::vector<std::string>* told, ref<take> whom) : told_(told), whom_(whom) {}
  void started() {
    trap_exits();
    watch(whom_);
  }
  void on(const note& n) { told_->push_back(n.text); }
  void on(const ended& e) {
    told_->push_back("ended #" + std::to_string(e.incarnation) + ' ' +
                     std::string{name(e.reason.what())});
    if (told_->size() == 1 && e.gone) watch(whom_);
  }
  void on(const exit_signal& s) { told_->push_back("signal from " + s.path); }

 private:
  std::vector<std::string>* told_;
  ref<take> whom_;
};

/// The watcher is suspended: what is forged waits for it.
struct forged : heard, shop {
  explicit forged(wire::limits bounds = {}) : shop(1, bounds) {
    here = open();
    connect();
    watcher = alpha.run.system().spawn<stubborn>({.id = "stubborn"}, &told,
                                                 alpha.at<take>("beta:/store"));
    settle();
    outside{alpha.run.system()}.suspend(watcher);
    settle();
  }
  void hear(message_kind what, const std::function<void(detail::writer&)>& rest) {
    two_nodes::bytes m;
    detail::writer to{m};
    to.unsigned_integer(static_cast<std::uint64_t>(what));
    to.unsigned_integer(1);  // the watcher's handle, the only one
    rest(to);
    alpha.actors->message(*alpha.other, wire::lane::user, m);
  }
  void hear_ended(std::uint32_t incarnation, bool gone, std::uint32_t watchers = 1) {
    hear(message_kind::ended, [&](detail::writer& to) {
      to.unsigned_integer(here.number());
      to.text("/store");
      to.unsigned_integer(incarnation);
      wire::put_reason(to, exit_reason::failed("it says so"), "beta");
      to.boolean(gone);
      to.unsigned_integer(watchers);  // incarnation
    });
  }
  void resume() {
    outside{alpha.run.system()}.resume(watcher);
    settle();
  }
  ref<take, note, crash, report_to, unnamed> here;
  ref<note> watcher;
};

}  // namespace

// All of them waited in the watcher's mailbox, and one was taken for the end of its next watch.
TEST_CASE("that an actor elsewhere is gone is taken once of each watch, however often it is said") {
  forged s;
  for (int i = 0; i < 1'000; ++i) s.hear_ended(1, true);
  s.resume();
  s.beta.run.system().stop(s.here);  // which the next watch has found at the path
  s.settle();
  CHECK(s.told == std::vector<std::string>{"ended #1 failed", "ended #1 shutdown"});
}

TEST_CASE("an end that a former incarnation of the watcher is told of leaves the new one's watch") {
  forged s;
  s.hear_ended(1, true, 0);
  s.beta.run.system().stop(s.here);
  s.resume();
  REQUIRE(!s.told.empty());
  CHECK(s.told.front() == "ended #1 shutdown");
}

TEST_CASE("of ends and signals that a node makes up so many wait as it may hold addresses") {
  forged s{{.remote_addresses = 5}};
  for (std::uint32_t i = 1; i <= 100; ++i) s.hear_ended(i, false);
  CHECK(s.alpha.dead(dead_letter_reason::overflow) == 95);
  s.resume();
  REQUIRE(s.told.size() == 5);
  CHECK(s.told.back() == "ended #5 failed");
  // What has been handled leaves room for more.
  for (int i = 0; i < 3; ++i)
    s.hear(message_kind::signal, [](detail::writer& to) {
      to.unsigned_integer(77);
      to.text("/killer");
      wire::put_reason(to, exit_reason::failed("it says so"), "beta");
      to.boolean(false);
    });
  s.settle();
  CHECK(s.told.size() == 8);
  CHECK(s.told.back() == "signal from beta:/killer");
  // And the last one has its place.
  outside{s.alpha.run.system()}.suspend(s.watcher);
  s.settle();
  for (std::uint32_t i = 11; i <= 20; ++i) s.hear_ended(i, false);
  s.hear_ended(20, true);
  s.resume();
  CHECK(s.told.size() == 14);
  CHECK(s.alpha.dead(dead_letter_reason::overflow) == 100);
  CHECK(s.alpha.offences.size() == 100);
}

// They went into the busy actor's system list, which nothing bounds.
TEST_CASE("of watches and links that a node begins and ends again so many wait in a busy actor") {
  forged s{{.remote_addresses = 5}};
  const auto relate = [&](message_kind what) {
    s.hear(what, [&](detail::writer& to) {
      to.array(5);
      for (const std::uint64_t x : {0, 0, 77}) to.unsigned_integer(x);
      to.text("/fickle");
      to.boolean(true);
      if (what == message_kind::watch) to.unsigned_integer(1);
      if (what == message_kind::watch || what == message_kind::unwatch) to.boolean(true);
    });
  };
  for (int i = 0; i < 50; ++i) relate(message_kind::watch), relate(message_kind::unwatch);
  CHECK(s.alpha.offences.size() == 45);
  s.resume();
  outside{s.alpha.run.system()}.suspend(s.watcher);
  s.settle();
  for (int i = 0; i < 50; ++i) relate(message_kind::link), relate(message_kind::unlink);
  CHECK(s.alpha.offences.size() == 45 + 90);
}

// Nothing was said, and the link was believed to hold.
TEST_CASE("who links to an actor elsewhere that has ended, unnoticed as yet, is told at once") {
  watching s;
  const auto here = s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  s.beta.run.system().stop(here);
  s.settle();
  s.watch(true);
  CHECK(std::count(s.told.begin(), s.told.end(), "signal from beta:/store: noproc, linked") == 1);
}

// It came from the other address, through which there was no link, and was lost.
TEST_CASE("a link by an actor's path brings its signal also where a ref to it is known") {
  watching s;
  const auto here = s.open();
  s.connect();
  s.watch(true);
  const auto pinned = s.alpha.other->proxy_for("/store", here.number(), true);
  REQUIRE(pinned);
  s.beta.run.system().stop(here);
  s.settle();
  CHECK(std::count(s.told.begin(), s.told.end(), "signal from beta:/store: shutdown, linked") == 1);
}

TEST_CASE("a link that was made twice brings one signal") {
  forged s;
  for (int i = 0; i < 3; ++i)
    s.hear(message_kind::link, [](detail::writer& to) {
      to.array(5);
      for (const std::uint64_t x : {0, 0, 77}) to.unsigned_integer(x);
      to.text("/insistent");
      to.boolean(true);
    });
  s.resume();
  s.cut();
  CHECK(std::count(s.told.begin(), s.told.end(), "signal from beta:/insistent") == 1);
}
