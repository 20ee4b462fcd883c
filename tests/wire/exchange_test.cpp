// SPDX-License-Identifier: BSD-3-Clause
#include "wire_shop.hpp"

#include <coppice/actors/detail/lasting_limit_private.hpp>

#include <doctest/doctest.h>

#include <algorithm>

using namespace coppice;
using namespace std::chrono_literals;
using namespace wire_shop;
using two_nodes::stage;
using wire::message_kind;

namespace {

struct go {
  static constexpr std::string_view name = "test.go";
  using reply = left;
};
struct told {
  std::string text;
};
struct tell_all {
  static constexpr std::string_view name = "test.tell_all";
  using reply = told;
};
struct list {
  static constexpr std::string_view name = "test.list";
  std::vector<std::string> texts;
  using reply = left;
};

}  // namespace

TEST_CASE("an event is handled by the actor elsewhere, and an ask is answered from there") {
  shop s;
  s.open();
  s.connect();
  s.alpha.run.send(s.far(), note{"hello"});
  s.settle();
  CHECK(s.notes == std::vector<std::string>{"hello"});
  CHECK(s.ask(s.far(), take{3}).value().pieces == 7);
  CHECK(s.far().path() == "beta:/store");
}

TEST_CASE("what is sent before the nodes have met arrives in its order") {
  shop s;
  s.open();
  for (int i = 0; i < 5; ++i) s.alpha.run.send(s.far(), note{std::to_string(i)});
  auto asked = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
  s.alpha.run.run_until_idle();
  CHECK(s.notes.empty());
  s.connect();
  CHECK(s.notes == std::vector<std::string>{"0", "1", "2", "3", "4"});
  REQUIRE(asked.answered());
  CHECK(asked.take().value().pieces == 9);
}

TEST_CASE("a handler's own refusal comes back as failed, with its reason and the node") {
  shop s;
  s.open();
  s.connect();
  const auto r = s.ask(s.far(), take{11});
  REQUIRE(!r);
  CHECK(r.error().code() == errc::failed);
  CHECK(r.error().message().find("not so many are left") != std::string::npos);
}

TEST_CASE("an ask whose actor crashes is told crashed, with the place on its node") {
  shop s;
  s.open();
  s.connect();
  const auto r = s.ask(s.far(), crash{});
  REQUIRE(!r);
  CHECK(r.error().code() == errc::crashed);
  CHECK(r.error().message().find("beta:/store") != std::string::npos);
  CHECK(r.error().message().find("fire") != std::string::npos);
}

TEST_CASE("an ask for an actor that is not there is told stopped, and once it is there answered") {
  shop s;
  s.connect();
  CHECK(s.ask(s.far(), take{1}).error().code() == errc::stopped);
  s.open();
  s.advance(200ms);
  CHECK(s.ask(s.far(), take{1}).value().pieces == 9);
}

TEST_CASE("an address that has ended is gone") {
  shop s;
  const auto here = s.open();
  s.connect();
  const auto far = s.far();
  CHECK(s.ask(far, take{1}));
  s.beta.run.system().stop(here);
  s.settle();
  const auto r = s.ask(far, take{1});
  CHECK(r.error().code() == errc::gone);
}

TEST_CASE("an ask without an answer ends by its deadline, and nothing is left of it") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  auto asked = s.alpha.run.begin_ask(s.far(), take{1}, 100ms);
  s.alpha.run.run_until_idle();
  s.alpha.out->messages.clear();  // a peer that swallows everything
  CHECK(s.alpha.actors->counts().pending_asks == 1);
  s.advance(2s);
  REQUIRE(asked.answered());
  CHECK(s.alpha.actors->counts().pending_asks == 0);
}

TEST_CASE("asks in hand when a session ends are told disconnected") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  auto asked = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
  s.alpha.run.run_until_idle();
  s.cut();
  REQUIRE(asked.answered());
  const auto r = asked.take();
  CHECK(r.error().code() == errc::disconnected);
  CHECK_FALSE(r.error().not_executed());
  CHECK(r.error().message().find("the cable was cut") != std::string::npos);
}

TEST_CASE("events that the peer had not confirmed when the session ended are counted") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  for (int i = 0; i < 3; ++i) s.alpha.run.send(s.far(), note{"lost"});
  s.alpha.run.run_until_idle();
  s.cut();
  CHECK(s.alpha.dead(dead_letter_reason::unconfirmed) == 3);
}

TEST_CASE("while a node is known to be unreachable nothing waits for it") {
  shop s;
  s.open();
  const auto far = s.far();
  auto before = s.alpha.run.begin_ask(far, take{1}, 1s);
  s.alpha.run.send(far, note{"waits"});
  s.settle();
  CHECK_FALSE(before.answered());
  s.alpha.actors->unreachable(*s.alpha.other, "nobody listens there");
  s.settle();
  REQUIRE(before.answered());
  const auto r = before.take();
  CHECK(r.error().code() == errc::unreachable);
  CHECK(r.error().not_executed());
  CHECK(s.alpha.dead(dead_letter_reason::unreachable) == 1);
  s.connect();
  CHECK(s.ask(far, take{1}).value().pieces == 9);
}

TEST_CASE("a ref in an event leads back to the one who sent it") {
  struct listener : actor<note> {
    explicit listener(std::vector<std::string>* heard) : heard_(heard) {}
    void on(const note& n) { heard_->push_back(n.text); }
    std::vector<std::string>* heard_;
  };
  shop s;
  s.open();
  s.connect();
  std::vector<std::string> heard;
  const auto here = s.alpha.run.system().spawn<listener>({.id = "ear"}, &heard);
  s.alpha.run.send(s.far(), report_to{here, "all well"});
  s.settle();
  CHECK(heard == std::vector<std::string>{"all well from /store"});
}

TEST_CASE("a ref that comes home is the actor itself") {
  shop s;
  const auto here = s.open();
  s.connect();
  const auto far = s.far();
  CHECK(s.ask(far, take{1}));
  // alpha tells beta's store to report to beta's store.
  s.alpha.run.send(far, report_to{far, "mirror"});
  s.settle();
  CHECK(s.notes == std::vector<std::string>{"mirror from /store"});
}

// The log had a dead letter, `unknown_event`, and nothing said what was wrong with the event.
TEST_CASE("an event without a name stays where it is, and it is told once what to add to it") {
  struct unnamed_question {
    using reply = left;
  };
  shop s;
  s.open();
  s.connect();
  const auto far = s.alpha.at<unnamed, unnamed_question>("beta:/store");
  for (int i = 0; i < 3; ++i) s.alpha.run.send(far, unnamed{});
  s.settle();
  CHECK(s.alpha.dead(dead_letter_reason::unknown_event) == 3);
  const std::string what_to_add = "`static constexpr std::string_view name = ";
  REQUIRE(s.alpha.lost.size() == 1);
  CHECK(s.alpha.lost[0].find("beta:/store") != std::string::npos);
  CHECK(s.alpha.lost[0].find("unnamed") != std::string::npos);
  CHECK(s.alpha.lost[0].find(what_to_add) != std::string::npos);
  const auto asked = s.ask(far, unnamed_question{});
  CHECK(asked.error().code() == errc::unknown_event);
  CHECK(asked.error().message().find(what_to_add) != std::string::npos);
  CHECK(s.alpha.lost.size() == 1);
}

TEST_CASE("what a node may not send is denied to it, on its side and on the other") {
  shop s;
  s.open();
  s.beta.allowed = [](std::string_view, std::string_view event) { return event != "test.take"; };
  s.connect();
  const error denied = s.ask(s.far(), take{1}).error();
  CHECK(denied.code() == errc::denied);
  CHECK(denied.message().find("admin") == std::string::npos);  // a rule can allow this event
  s.alpha.run.send(s.far(), note{"allowed"});
  s.settle();
  CHECK(s.notes.size() == 1);
}

namespace {

/// Answers when the test says so.
struct late_directory final : wire::directory {
  explicit late_directory(two_nodes::spawned_only& d) : in_time(d) { in_time.instead = this; }
  void find(std::string path, std::function<void(detail::cell_ptr, bool)> answer) override {
    waiting.emplace_back(std::move(path), std::move(answer));
  }
  void answer_all() {
    in_time.instead = nullptr;
    for (auto& [path, answer] : std::exchange(waiting, {})) in_time.find(path, answer);
  }
  two_nodes::spawned_only& in_time;
  std::vector<std::pair<std::string, std::function<void(detail::cell_ptr, bool)>>> waiting;
};

}  // namespace

// Those of one peer filled the mailboxes that those of all others have to go through.
TEST_CASE("of the actors that a node asks for so many are looked for at a time, and all found") {
  shop s{1, {.remote_addresses = 600}};
  s.open();
  s.connect();
  late_directory late{s.beta.here};
  std::vector<testing::executor::question<take>> asked;
  for (int i = 0; i < 500; ++i)
    asked.push_back(s.alpha.run.begin_ask(s.alpha.at<take>("beta:/x" + std::to_string(i)), take{}));
  auto found = s.alpha.run.begin_ask(s.far(), take{1});
  s.settle();
  CHECK(late.waiting.size() == 32);
  late.answer_all();
  s.settle();
  REQUIRE(found.answered());
  CHECK(found.take());
  for (auto& each : asked) {
    REQUIRE(each.answered());
    CHECK(each.take().error().code() == errc::stopped);
  }
}

TEST_CASE("a full mailbox elsewhere refuses the ask as overloaded") {
  struct slow : actor<take> {
    left on(const take&) { return {}; }
  };
  stage s;
  const auto here = s.beta.run.system().spawn<slow>({.id = "slow", .capacity = 1});
  s.connect();
  const auto far = s.alpha.at<take>("beta:/slow");
  CHECK(s.ask(far, take{1}));
  outside{s.beta.run.system()}.suspend(here);
  s.settle();
  auto first = s.alpha.run.begin_ask(far, take{1}, 1s);
  auto second = s.alpha.run.begin_ask(far, take{1}, 1s);
  s.settle();
  REQUIRE(second.answered());
  CHECK(second.take().error().code() == errc::overloaded);
  outside{s.beta.run.system()}.resume(here);
  s.settle();
  REQUIRE(first.answered());
  CHECK(first.take());
}

TEST_CASE(
    "with the send buffer full events wait, and when there is room again they go on in order") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  s.alpha.out->places = 2;
  for (int i = 0; i < 6; ++i) s.alpha.run.send(s.far(), note{std::to_string(i)});
  s.alpha.run.run_until_idle();
  CHECK(s.alpha.out->messages.size() == 2);
  for (int i = 0; i < 5; ++i) {
    s.settle();
    s.alpha.actors->drained(*s.alpha.other);
  }
  s.settle();
  CHECK(s.notes == std::vector<std::string>{"0", "1", "2", "3", "4", "5"});
}

TEST_CASE(
    "what waits for a node that takes nothing is bounded in bytes, and what is more refused") {
  shop s{1, {}, false, 1u << 20};
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  s.alpha.out->places = 0;
  for (int i = 0; i < 20; ++i) {
    s.alpha.run.send(s.far(), note{std::string(90'000, 'x')});
    s.alpha.run.run_until_idle();
  }
  const auto lost = s.alpha.dead(dead_letter_reason::overflow);
  CHECK(lost == 8);  // eleven wait, and the proxy holds one
  auto asked = s.alpha.run.begin_ask(s.alpha.at<list>("beta:/store"),
                                     list{std::vector<std::string>(1, std::string(90'000, 'x'))});
  s.alpha.run.run_until_idle();
  REQUIRE(asked.answered());
  const auto refused = asked.take();
  CHECK(refused.error().code() == errc::overloaded);
  CHECK(refused.error().message().find("actors.mailbox_bytes") != std::string::npos);
  s.alpha.out->places = 100;
  s.alpha.actors->drained(*s.alpha.other);
  s.settle();
  CHECK(s.notes.size() == 20 - lost);
}

// Each of its empty texts takes a byte on the wire, and 32 in memory.
TEST_CASE("an event that would take many times the longest message in memory is not built") {
  struct reader : actor<list> {
    left on(const list& l) { return {static_cast<int>(l.texts.size())}; }
  };
  stage s{1, {.message_bytes = 50'000}};
  s.beta.run.system().spawn<reader>({.id = "reader"});
  s.connect();
  const auto far = s.alpha.at<list>("beta:/reader");
  CHECK(s.ask(far, list{std::vector<std::string>(10'000)}).value().pieces == 10'000);
  CHECK(s.ask(far, list{std::vector<std::string>(20'000)}).error().code() == errc::invalid);
}

TEST_CASE("an event larger than a message may be is refused with the limit's name") {
  shop s;
  s.open();
  s.connect();
  s.alpha.run.send(s.far(), note{std::string(200'000, 'x')});
  s.settle();
  CHECK(s.notes.empty());
  CHECK(s.alpha.dead(dead_letter_reason::overflow) == 1);
}

TEST_CASE("a request larger than a message may be is told apart from overload") {
  struct reader : actor<list> {
    left on(const list&) { return {}; }
  };
  stage s;
  s.beta.run.system().spawn<reader>({.id = "reader"});
  s.connect();
  const error why =
      s.ask(s.alpha.at<list>("beta:/reader"), list{{std::string(200'000, 'x')}}).error();
  CHECK(why.not_executed());
  CHECK(find_exceeded(detail::lasting_limit::request, why));
}

TEST_CASE("two nodes' actors that ask each other are told of the cycle, with its places") {
  struct ring : actor<go> {
    explicit ring(ref<go> next) : next_(next) {}
    task<result<left>> on(const go&) {
      auto asked = ask(next_, go{}, 500ms);
      auto answer = co_await asked;
      co_return answer;
    }
    ref<go> next_;
  };
  stage s;
  s.connect();
  s.beta.run.system().spawn<ring>({.id = "ring"}, s.beta.at<go>("alpha:/ring"));
  const auto here = s.alpha.run.system().spawn<ring>({.id = "ring"}, s.alpha.at<go>("beta:/ring"));
  const auto r = s.ask(here, go{});
  REQUIRE(!r);
  CHECK(r.error().message().find("cycle") != std::string::npos);
  CHECK(r.error().message().find("/ring") != std::string::npos);
}

TEST_CASE("a caller whose ask has timed out closes no cycle through another node") {
  struct link_in_chain : actor<go> {
    link_in_chain(ref<go> next, std::chrono::milliseconds delay, std::chrono::milliseconds timeout,
                  std::string* outcome)
        : next_(std::move(next)), delay_(delay), timeout_(timeout), outcome_(outcome) {}
    task<result<left>> on(const go&) {
      if (std::exchange(has_asked_, true)) co_return left{1};
      auto before = pause(delay_);
      co_await before;
      auto asked = ask(next_, go{}, timeout_);
      auto answer = co_await asked;
      auto after = pause(1s);
      co_await after;
      *outcome_ = answer ? "ok" : name(answer.error().code());
      co_return answer;
    }
    ref<go> next_;
    std::chrono::milliseconds delay_, timeout_;
    bool has_asked_ = false;
    std::string* outcome_;
  };
  // first -> second -> beta:/last -> first
  const auto outcome_of_last = [](std::chrono::milliseconds first_timeout) {
    std::string outcome;
    stage s;
    s.connect();
    auto& here = s.alpha.run.system();
    s.beta.run.system().spawn<link_in_chain>({.id = "last"}, s.beta.at<go>("alpha:/first"), 300ms,
                                             5s, &outcome);
    std::string other;
    const ref<go> second =
        here.spawn<link_in_chain>({.id = "second"}, s.alpha.at<go>("beta:/last"), 0ms, 5s, &other);
    s.alpha.run.send(here.spawn<link_in_chain>({.id = "first"}, second, 0ms, first_timeout, &other),
                     go{});
    s.advance(6s);
    return outcome;
  };
  CHECK(outcome_of_last(100ms) == "ok");
  CHECK(outcome_of_last(1s) == "cycle");
}

// ---- incarnations of nodes, and of builds -----------------------------------------------------

TEST_CASE("after a restart of its node a path leads to the new actor, and a pinned ref nowhere") {
  struct listener : actor<note, report_to> {
    explicit listener(std::vector<std::string>* heard) : heard_(heard) {}
    void on(const note& n) { heard_->push_back(n.text); }
    void on(const report_to& r) { kept_ = r.whom, send(kept_, note{"kept"}); }
    std::vector<std::string>* heard_;
    ref<note> kept_;
  };
  shop s;
  const auto old_one = s.open();
  s.connect();
  const auto far = s.far();
  CHECK(s.ask(far, take{1}).value().pieces == 9);
  s.beta.run.system().stop(old_one);
  s.beta.run.run_until_idle();
  s.beta.out->messages.clear();  // it was killed: nobody heard of it
  s.cut(true);
  s.open();
  s.connect();
  CHECK(s.ask(far, take{1}).value().pieces == 9);  // a fresh stock
}

namespace {

namespace old_build {
struct order {
  static constexpr std::string_view name = "test.order";
  std::string id;
  int pieces = 1;
  using reply = left;
};
struct retired {
  static constexpr std::string_view name = "test.retired";
};
}  // namespace old_build
namespace new_build {
struct order {
  static constexpr std::string_view name = "test.order";
  std::string id;
  int pieces = 1;
  std::string gift = "none";  // appended
  using reply = left;
};
}  // namespace new_build
namespace other_build {
struct order {
  static constexpr std::string_view name = "test.order";
  int id = 0;  // was a text
  int pieces = 1;
  using reply = left;
};
}  // namespace other_build

template <class Order>
struct desk : actor<Order> {
  explicit desk(std::vector<std::string>* seen) : seen_(seen) {}
  left on(const Order& o) {
    if constexpr (requires { o.gift; }) seen_->push_back(o.id + " " + o.gift);
    else seen_->push_back("?");
    return {o.pieces};
  }
  std::vector<std::string>* seen_;
};

}  // namespace

TEST_CASE("a build that has appended a field and one that has not understand each other") {
  stage s;
  std::vector<std::string> seen, seen_old;
  s.beta.run.system().spawn<desk<new_build::order>>({.id = "new"}, &seen);
  s.beta.run.system().spawn<desk<old_build::order>>({.id = "old"}, &seen_old);
  s.connect();
  CHECK(
      s.ask(s.alpha.at<old_build::order>("beta:/new"), old_build::order{"o-1", 2}).value().pieces ==
      2);
  CHECK(seen == std::vector<std::string>{"o-1 none"});
  CHECK(s.ask(s.alpha.at<new_build::order>("beta:/old"), new_build::order{"o-2", 3, "bow"})
            .value()
            .pieces == 3);
}

TEST_CASE("builds that disagree about an event are told where, before anything is sent") {
  stage s;
  std::vector<std::string> seen;
  s.beta.run.system().spawn<desk<new_build::order>>({.id = "new"}, &seen);
  s.connect();
  const auto r = s.ask(s.alpha.at<other_build::order>("beta:/new"), other_build::order{});
  REQUIRE(!r);
  CHECK(r.error().code() == errc::unknown_event);
  CHECK(r.error().message().find("disagree about the event test.order") != std::string::npos);
  s.alpha.run.send(s.alpha.at<old_build::retired>("beta:/new"), old_build::retired{});
  s.settle();
  CHECK(s.alpha.dead(dead_letter_reason::unknown_event) == 1);
  CHECK(seen.empty());
}

// ---- bounds and hostile bytes -----------------------------------------------------------------

TEST_CASE("bytes that are no message harm nothing and are told") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  std::uint64_t state = 7;
  const auto random = [&state] {
    state ^= state << 13, state ^= state >> 7, state ^= state << 17;
    return state;
  };
  for (int i = 0; i < 20'000; ++i) {
    two_nodes::bytes m(random() % 40);
    for (auto& b : m) b = static_cast<std::byte>(random());
    if (!m.empty()) m[0] = static_cast<std::byte>(random() % 18);
    if (m.size() > 1 && random() % 2) m[1] = std::byte{1};  // a handle that exists
    const auto on = random() % 2 ? wire::lane::bulk : wire::lane::user;
    s.beta.actors->message(*s.beta.other, on, m);
    s.alpha.actors->message(*s.alpha.other, on, m);
    if (i % 1'000 == 0) s.settle();
  }
  s.settle();
  CHECK(s.beta.offences.size() > 1'000);
  s.cut();
  s.connect();
  CHECK(s.ask(s.far(), take{0}));
}

TEST_CASE("asks beyond the limit are refused at once") {
  wire::limits tight;
  tight.pending_asks = 2;
  shop s{1, tight};
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  std::vector<testing::executor::question<take>> asked;
  for (int i = 0; i < 3; ++i) asked.push_back(s.alpha.run.begin_ask(s.far(), take{1}, 1s));
  s.alpha.run.run_until_idle();
  int refused = 0;
  for (auto& a : asked)
    if (a.answered() && a.take().error().code() == errc::limit) ++refused;
  CHECK(refused == 1);
}

TEST_CASE("proxies that nobody refers to are let go, on both sides") {
  shop s;
  s.open();
  s.connect();
  { CHECK(s.ask(s.far(), take{1})); }
  CHECK(s.alpha.actors->counts().proxies == 1);
  s.advance(5s);
  CHECK(s.alpha.actors->counts().proxies == 0);
  CHECK(s.ask(s.far(), take{1}));
}

// Each was known for ten seconds more, and after as many as the limit the next led to nobody.
TEST_CASE("refs that are used once make room for the next at once") {
  struct guest : actor<note> {
    guest(ref<report_to> store, int* answered) : store_(store), answered_(answered) {}
    void started() { send(store_, report_to{self(), "welcome"}); }
    void on(const note&) { ++*answered_, stop(); }
    ref<report_to> store_;
    int* answered_;
  };
  shop s{1, {.remote_addresses = 64}};
  s.open();
  s.connect();
  int answered = 0;
  for (int i = 0; i < 1'000; ++i) {
    s.alpha.run.system().spawn<guest>({.id = "guest"}, s.far(), &answered);
    s.settle();
  }
  CHECK(answered == 1'000);
  CHECK(s.beta.offences.empty());
  CHECK(s.beta.actors->counts().proxies <= 8);
}

TEST_CASE("addresses of this very node that nobody uses end also when one more is refused") {
  shop s{1, {.remote_addresses = 64}};
  std::vector<std::string> notes;
  s.alpha.run.system().spawn<store>({.id = "mine"}, &notes);
  s.connect();
  std::vector<ref<note>> used;
  for (int i = 0; i < 40; ++i) used.push_back(s.alpha.at<note>("alpha:/" + std::to_string(i)));
  const std::weak_ptr<wire::remote_address> unused =
      *wire::address_of(*detail_ref::get(used.back()));
  used.pop_back();
  CHECK_FALSE(unused.expired());
  // Of what the other node names half as many may be known.
  const auto mine = s.beta.at<report_to>("alpha:/mine");
  for (int i = 0; i < 8; ++i)
    s.beta.run.send(mine, report_to{s.beta.at<note>("alpha:/other" + std::to_string(i)), ""});
  s.settle();
  CHECK(s.alpha.offences.size() == 8);
  CHECK(unused.expired());
}

TEST_CASE("a reply that is too long leaves the outcome unknown, since the handler has run") {
  struct long_winded : actor<tell_all> {
    told on(const tell_all&) { return {std::string(200'000, 'x')}; }
  };
  stage s;
  s.beta.run.system().spawn<long_winded>({.id = "long"});
  s.connect();
  const auto r = s.ask(s.alpha.at<tell_all>("beta:/long"), tell_all{});
  REQUIRE(!r);
  CHECK(r.error().code() == errc::unanswered);
  CHECK(r.error().message().find("limits.message_bytes") != std::string::npos);
  CHECK_FALSE(r.error().not_executed());
}

TEST_CASE("a reply that finds even the reserve of the send buffer full is a dead letter") {
  shop s;
  s.open();
  s.connect();
  CHECK(s.ask(s.far(), take{1}));
  s.beta.out->places = s.beta.out->reserve = 0;
  auto asked = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
  s.settle();
  CHECK(s.beta.dead(dead_letter_reason::overflow) == 1);
  REQUIRE(s.beta.told.letters.size() == 1);
  CHECK(s.beta.told.letters[0].event.find("take") != std::string::npos);
  s.cut();
  REQUIRE(asked.answered());
  CHECK(asked.take().error().code() == errc::disconnected);
}

// The permissions of the one were written down under a handle that was the other's by then.
TEST_CASE(
    "a handle that is given back while it is told does not lend its permissions to the next") {
  shop s;
  s.open();
  std::vector<std::string> secrets;
  s.beta.run.system().spawn<store>({.id = "vault"}, &secrets);
  s.connect();
  const auto says = [&](wire::lane on, message_kind what, std::vector<std::uint64_t> numbers,
                        std::string_view text = {}) {
    two_nodes::bytes m;
    detail::writer to{m};
    to.unsigned_integer(static_cast<std::uint64_t>(what));
    for (const std::uint64_t x : numbers) to.unsigned_integer(x);
    if (what == message_kind::event) to.array(1);
    if (!text.empty()) to.text(text);
    s.beta.actors->message(*s.beta.other, on, m);
  };
  bool once = false;
  s.beta.allowed = [&](std::string_view path, std::string_view) {
    if (path == "/store" && !std::exchange(once, true)) {
      for (const auto on : {wire::lane::user, wire::lane::bulk})
        says(on, message_kind::release, {1, 100});
      says(wire::lane::user, message_kind::resolve, {2, 0, 0}, "/vault");
    }
    return path != "/vault";
  };
  says(wire::lane::user, message_kind::resolve, {1, 0, 0}, "/store");
  for (const std::uint64_t handle : {1, 2})
    says(wire::lane::user, message_kind::event, {handle, 1}, "open up");
  s.settle();
  CHECK(secrets.empty());
  CHECK(s.notes == std::vector<std::string>{"open up"});
  CHECK(s.beta.dead(dead_letter_reason::denied) == 1);
}
