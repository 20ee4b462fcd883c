// SPDX-License-Identifier: BSD-3-Clause
// What a remote ref leads to after its actor has ended, and another one has taken the path.
#include "wire_shop.hpp"

#include <doctest/doctest.h>

using namespace coppice;
using namespace std::chrono_literals;
using namespace wire_shop;

namespace {

using lines = std::vector<std::string>;

struct observe {
  bool links = false;
};
struct observer_actor : actor<observe, report_to, ended, exit_signal> {
  observer_actor(ref<take> target, lines* told, ref<note>* received)
      : target_(std::move(target)), told_(*told), received_(*received) {}
  void started() { trap_exits(); }
  void on(const observe& x) { x.links ? link(target_) : watch(target_); }
  void on(const report_to& r) { received_ = r.whom; }
  void on(const ended& e) { told_.emplace_back(name(e.reason.what())); }
  void on(const exit_signal& s) { told_.emplace_back(name(s.reason.what())); }
  ref<take> target_;
  lines& told_;
  ref<note>& received_;
};

struct records {
  lines told;
};

/// Alpha has used its path-bound ref to beta's store.
struct used_path : records, shop {
  explicit used_path(bool two_lanes = false) : shop(1, {}, two_lanes) {
    connect();
    observer = alpha.run.system().spawn<observer_actor>({.id = "observer"}, path, &told, &received);
    REQUIRE(ask(path, take{1}));
  }
  void end_store() {
    beta.run.send(current, crash{});
    settle();
  }
  void replace_store() {
    end_store();
    current = open();
  }
  void tell_observer(observe what) {
    alpha.run.send(observer, what);
    settle();
  }
  void send_pinned_ref(const ref<note>& whom) {
    beta.run.send(beta.at<report_to>("alpha:/observer"), report_to{whom, ""});
    settle();
  }
  void send_note(const ref<note>& to, const std::string& text) {
    alpha.run.send(to, note{text});
    settle();
  }

  ref<take, note, crash, report_to> current = open(), path = far();
  ref<note> received;
  ref<observe> observer;
};

}  // namespace

TEST_CASE_FIXTURE(used_path, "a path-bound ref that only sends follows its path") {
  for (int i = 0; i < 3; ++i) {
    replace_store();
    advance(100ms);
    send_note(path, std::to_string(i));
  }
  CHECK(notes == lines{"0", "1", "2"});
  CHECK(far() == path);
}

TEST_CASE_FIXTURE(used_path, "a refused request leads a path-bound ref to the path's next actor") {
  replace_store();
  const auto refused = ask(path, take{1});
  REQUIRE_FALSE(refused);
  CHECK(refused.error().not_executed());
  const auto next = ask(path, take{1});
  REQUIRE(next);
  CHECK(next->pieces == 9);
}

TEST_CASE_FIXTURE(used_path, "a path-bound ref is gone until its path is taken again") {
  end_store();
  advance(1s);
  CHECK(ask(path, take{1}).error().code() == errc::gone);
  advance(1s);
  tell_observer({});
  advance(1s);
  CHECK(told == lines{"noproc"});
  SUBCASE("in the same session") {}
  SUBCASE("in the next session") { cut(), connect(); }
  open();
  advance(1s);
  CHECK(ask(path, take{1}));
}

TEST_CASE_FIXTURE(used_path, "a path-bound ref finds a successor that began between two sessions") {
  cut();
  replace_store();
  connect();
  CHECK(ask(path, take{1}));
}

TEST_CASE("watches and links end with their actor, and new ones reach its successor") {
  for (const bool two_lanes : {false, true}) {
    for (const bool links : {false, true}) {
      CAPTURE(two_lanes);
      CAPTURE(links);
      used_path s{two_lanes};
      for (int i = 0; i < 2; ++i) {
        s.tell_observer({links});
        s.replace_store();
        s.advance(1s);
      }
      s.replace_store();
      s.advance(1s);
      CHECK(s.told == lines{"crashed", "crashed"});
      CHECK(s.ask(s.path, take{1}));
    }
  }
}

TEST_CASE_FIXTURE(used_path, "a pinned ref never leads to a successor") {
  const ref<note> first = current;
  SUBCASE("it arrives while its actor runs, and equals the path-bound ref") {
    send_pinned_ref(first);
    CHECK(received == ref<note>{path});
    replace_store();
    advance(1s);
  }
  SUBCASE("it arrives after its actor has ended") {
    replace_store();
    advance(1s);
    send_pinned_ref(first);
    CHECK(ask(path, take{1}));
  }
  send_note(received, "for the first");
  advance(1s);
  send_note(far(), "for the path");
  CHECK(notes == lines{"for the path"});
}

TEST_CASE_FIXTURE(shop,
                  "a path-bound ref follows its path although its actor has asked this node") {
  struct asking_store : actor<take> {
    explicit asking_store(ref<take> supplier) : supplier_(std::move(supplier)) {}
    task<result<left>> on(const take& t) {
      auto asked = ask(supplier_, t, 1s);
      auto answer = co_await asked;
      co_return answer;
    }
    ref<take> supplier_;
  };
  alpha.run.system().spawn<store>({.id = "supplier"}, &notes);
  const auto first =
      beta.run.system().spawn<asking_store>({.id = "store"}, beta.at<take>("alpha:/supplier"));
  connect();
  const auto path = far();
  REQUIRE(ask(path, take{1}));
  beta.run.system().stop(first);
  settle();
  open();
  advance(1s);
  CHECK(ask(path, take{1}));
}
