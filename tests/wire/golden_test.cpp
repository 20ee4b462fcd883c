// SPDX-License-Identifier: BSD-3-Clause
// What travels between nodes in protocol 2: golden/messages.txt.
#include "golden.hpp"
#include "wire_shop.hpp"

#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/wire/handshake.hpp>

#include <doctest/doctest.h>

#include <functional>
#include <map>

using namespace coppice;
using namespace std::chrono_literals;
using namespace wire_shop;
using golden::lines;
using wire::frame_kind;

namespace {

enum class deed : std::uint8_t { ask, ask_too_much, await_room, relate, part, exit, crash, look };
struct act {
  deed what;
};

/// Does on alpha what only an actor can do. Holds no ref between its deeds.
struct visitor : actor<note, act, ended, exit_signal> {
  visitor(two_nodes::node* home, lines* told) : home_(home), told_(told) {}
  void started() { trap_exits(); }
  void on(const note& n) { told_->push_back(n.text); }
  void on(const ended& e) { told_->push_back(e.path + ' ' + std::string{name(e.reason.what())}); }
  void on(const exit_signal& s) { told_->push_back("signal " + s.reason.text()); }
  task<> on(const act& a) {
    const deed d = a.what;
    const auto store = home_->at<take, crash>("beta:/store");
    if (d == deed::ask || d == deed::ask_too_much) {
      auto asked = ask(store, take{d == deed::ask ? 3 : 30}, 1s);
      const auto answer = co_await asked;
      told_->push_back(answer ? std::to_string(answer->pieces) : answer.error().message());
    } else if (d == deed::await_room) {
      auto free = room(store, 1s);
      const auto there = co_await free;
      told_->push_back(there ? "room" : there.error().message());
    } else if (d == deed::crash) {
      auto asked = ask(store, crash{}, 1s);
      const auto answer = co_await asked;
      told_->push_back(std::string{name(answer.error().code())});
    } else if (d == deed::look) {
      auto asked = ask(home_->at<take>("beta:/nobody"), take{1}, 1s);
      const auto answer = co_await asked;
      told_->push_back(std::string{name(answer.error().code())});
    } else if (d == deed::relate) {
      watch(store);
      link(store);
    } else if (d == deed::part) {
      unwatch(store);
      unlink(store);
    } else {
      actor_base::exit(store, exit_reason::normal());
    }
  }
  two_nodes::node* home_;
  lines* told_;
};

/// Alpha's visitor and beta's store go through all that nodes say to each other. Either may be
/// played by the released lines.
struct play {
  play() {
    s.beta.run.system().spawn<store>({.id = "store"}, &s.notes);
    who = s.alpha.run.system().spawn<visitor>({.id = "visitor"}, &s.alpha, &told);
    for (two_nodes::node* n : {&s.alpha, &s.beta}) {
      n->out = std::make_shared<two_nodes::pipe>();
      n->actors->began(*n->other, n->out);
      n->run.run_until_idle();
    }
  }

  struct step {
    std::string title;
    std::function<void()> begin;  ///< by alpha
  };
  std::vector<step> steps() {
    const auto does = [this](deed d) { return [this, d] { s.alpha.run.send(who, act{d}); }; };
    const auto sends = [this](auto event) {
      return [this, event] { s.alpha.run.send(s.far(), event()); };
    };
    return {
        {"an event", sends([] { return note{"hello"}; })},
        {"a request", does(deed::ask)},
        {"a request that is refused", does(deed::ask_too_much)},
        {"waiting for room", does(deed::await_room)},
        {"a ref to an actor of the sender's", sends([this] {
           return report_to{who, "all well"};
         })},
        {"a ref that comes home", sends([this] {
           return report_to{s.far(), "mirror"};
         })},
        {"a ref to a third node", sends([this] {
           return report_to{s.alpha.at<note>("gamma:/ear"), "far"};
         })},
        {"an actor that nobody refers to any more",
         [this] {
           for (int i = 0; i < 110; ++i) {
             s.alpha.run.advance(100ms);
             s.alpha.actors->time();
           }
         }},
        {"a watch and a link", does(deed::relate)},
        {"they are given up", does(deed::part)},
        {"an exit signal", does(deed::exit)},
        {"a watch and a link again", does(deed::relate)},
        {"a crash", does(deed::crash)},
        {"an actor that is not there", does(deed::look)},
    };
  }

  static std::string describe(const std::string& from, const two_nodes::pipe::sent& m) {
    static const char* const kinds[] = {
        "none",       "event",   "request", "reply",   "failure", "credit", "resolve", "resolved",
        "unresolved", "release", "watch",   "unwatch", "link",    "unlink", "signal",  "ended"};
    return from + (m.on == wire::lane::bulk ? " bulk " : " user ") +
           kinds[std::to_integer<std::size_t>(m.text.at(0))] + ' ' + golden::hex(m.text);
  }

  /// Both nodes are there. What they say.
  lines live() {
    lines all;
    const auto pass = [&](two_nodes::node& from, two_nodes::node& to, const char* name) {
      if (from.out->messages.empty()) return false;
      all.push_back(describe(name, from.out->messages.front()));
      return s.deliver(from, to);
    };
    for (const step& each : steps()) {
      all.push_back("- play: " + each.title);
      each.begin();
      for (bool moved = true; moved;) {
        s.alpha.run.run_until_idle();
        s.beta.run.run_until_idle();
        moved = pass(s.alpha, s.beta, "alpha") || pass(s.beta, s.alpha, "beta");
      }
    }
    return all;
  }

  /// One of them is there, and hears what the other said when it was released. Where it answers
  /// otherwise than it did then.
  lines alone(const std::string& name, const lines& released) {
    two_nodes::node& here = name == "alpha" ? s.alpha : s.beta;
    const std::vector<step> all = steps();
    auto next = all.begin();
    lines wrong;
    for (const std::string& line : released) {
      if (line.starts_with('-')) {
        if (&here == &s.alpha) next->begin();
        ++next;
      } else if (line.starts_with(name)) {
        here.run.run_until_idle();
        const bool says = !here.out->messages.empty();
        const std::string said = says ? describe(name, here.out->messages.front()) : "nothing";
        if (says) here.out->messages.pop_front();
        if (!says || golden::without_sentences(said) != golden::without_sentences(line))
          wrong.push_back(said + ", not " + line);
      } else {
        const auto digits = line.substr(line.rfind(' ') + 1);
        const bool bulk = line.find(" bulk ") != std::string::npos;
        here.run.run_until_idle();
        here.actors->message(*here.other, bulk ? wire::lane::bulk : wire::lane::user,
                             golden::bytes(digits));
      }
    }
    here.run.run_until_idle();
    for (const auto& more : here.out->messages) wrong.push_back("more: " + describe(name, more));
    for (const std::string& offence : here.offences) wrong.push_back(offence);
    return wrong;
  }

  lines told;  ///< to the visitor
  shop s;
  ref<note, act> who;
};

const lines what_the_visitor_hears{
    "7",       "failed: not so many are left", "room",   "all well from /store", "signal crashed",
    "crashed", "beta:/store crashed",          "stopped"};

}  // namespace

TEST_CASE("two nodes say to each other what protocol 2 has recorded, byte by byte") {
  play p;
  const lines said = p.live();
  golden::keep("play", said);
  CHECK(golden::text(golden::without_sentences(said)) ==
        golden::text(golden::without_sentences(golden::part("play"))));
}

TEST_CASE("a node and a recorded one understand each other, whoever of them begins") {
  const lines released = golden::part("play");
  REQUIRE(released.size() > 30);
  play asks;
  CHECK(golden::text(asks.alone("alpha", released)) == "");
  CHECK(asks.told.size() == what_the_visitor_hears.size());
  for (const std::string& each : what_the_visitor_hears) {
    CAPTURE(each);
    CHECK(std::any_of(asks.told.begin(), asks.told.end(),
                      [&](const std::string& t) { return t.starts_with(each); }));
  }
  play answers;
  CHECK(golden::text(answers.alone("beta", released)) == "");
  CHECK(answers.s.notes == lines{"hello", "mirror from /store"});
}

TEST_CASE("a caller's deadline and a delegated refusal have the bytes of protocol 2") {
  struct caller : actor<take> {
    caller(ref<take> next, std::chrono::milliseconds timeout) : next_(next), timeout_(timeout) {}
    task<result<left>> on(const take& t) {
      auto asked = ask(next_, t, timeout_);
      auto answer = co_await asked;
      co_return answer;
    }
    ref<take> next_;
    std::chrono::milliseconds timeout_;
  };
  struct forwarder : actor<take> {
    explicit forwarder(ref<take> next) : next_(next) {}
    void on(const take& t, reply_slot<left> slot) { delegate(*this, next_, t, std::move(slot)); }
    ref<take> next_;
  };
  shop s;
  const auto closed = s.open();
  s.beta.run.system().stop(closed);
  s.beta.run.system().spawn<forwarder>({.id = "forwarder"}, ref<take>{closed});
  s.connect();
  auto& here = s.alpha.run.system();
  const ref<take> inner = here.spawn<caller>({.id = "b"}, s.alpha.at<take>("beta:/forwarder"), 1s);
  s.alpha.run.send(here.spawn<caller>({.id = "a"}, inner, 100ms), take{1});
  lines said{"- appended fields"};
  for (int round = 0; round < 2; ++round) {
    s.alpha.run.run_until_idle();
    said.push_back(play::describe("alpha", s.alpha.out->messages.at(0)));
    s.deliver(s.alpha, s.beta);
    s.beta.run.run_until_idle();
    said.push_back(play::describe("beta", s.beta.out->messages.at(0)));
    s.deliver(s.beta, s.alpha);
  }
  golden::keep("appended", said);
  CHECK(golden::text(golden::without_sentences(said)) ==
        golden::text(golden::without_sentences(golden::part("appended"))));
}

TEST_CASE("frames and handshakes are those of protocol 2, byte by byte") {
  using namespace wire;
  hello h;
  h.newest = h.oldest = detail::protocol_version;
  h.cluster = "shop";
  h.from = "alpha";
  h.to = "beta";
  h.incarnation = {7, 1};
  h.digest = 0x1234;
  h.to_incarnation = {8, 2};
  h.session = 2;
  h.has = {300, 5};
  h.message_bytes = 1u << 24;
  welcome w;
  w.protocol = detail::protocol_version;
  w.cluster = "shop";
  w.from = "beta";
  w.to = "alpha";
  w.incarnation = {8, 2};
  w.digest = 0x1234;
  w.session = 3;
  w.has = {1, 70'000};
  w.message_bytes = 1u << 20;
  const auto text = std::as_bytes(std::span{"text", 4});
  lines all{"- frames"};
  const auto add = [&all](frame_kind what, std::span<const std::byte> bytes) {
    all.push_back("frame " + std::string{name(what)} + ' ' + golden::hex(bytes));
  };
  add(frame_kind::hello, write(h));
  add(frame_kind::welcome, write(w));
  for (unsigned code = 1; code <= 10; ++code)
    add(frame_kind::refuse, write(refuse{static_cast<refusal>(code), "text"}));
  add(frame_kind::ready, write(ready{3}));
  add(frame_kind::goodbye, whole_frame(frame_kind::goodbye, write_goodbye(goodbye{"it stops"})));
  add(frame_kind::heartbeat, whole_frame(frame_kind::heartbeat, {}));
  add(frame_kind::ack, whole_frame(frame_kind::ack, write_ack({300, 70'000})));
  for (const auto each : {frame_kind::gossip, frame_kind::user, frame_kind::user_more,
                          frame_kind::bulk, frame_kind::bulk_more})
    add(each, whole_frame(each, text));
  golden::keep("frames", all);
  CHECK(golden::text(all) == golden::text(golden::part("frames")));
}

// They would be taken for codes that say so by chance.
TEST_CASE("of a code that a later release has added nobody reads that sending again is safe") {
  const auto says = [](shop& s, std::initializer_list<unsigned> head) {
    two_nodes::bytes m;
    for (const unsigned b : head) m.push_back(static_cast<std::byte>(b));
    s.alpha.actors->message(*s.alpha.other, wire::lane::user, m);
    s.settle();
  };
  for (const unsigned code : {0u, 100u}) {
    CAPTURE(code);
    shop s;
    s.open();
    s.connect();
    auto sought = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
    s.alpha.run.run_until_idle();
    s.alpha.out->messages.clear();
    says(s, {8, 1, code, 0xa0});  // unresolved
    REQUIRE(sought.answered());
    CHECK(sought.take().error().code() == errc::crashed);
    s.advance(200ms);
    CHECK(s.ask(s.far(), take{1}));
    auto asked = s.alpha.run.begin_ask(s.far(), take{1}, 1s);
    s.alpha.run.run_until_idle();
    REQUIRE(s.alpha.out->messages.size() == 1);
    const auto correlation = std::to_integer<unsigned>(s.alpha.out->messages[0].text[3]);
    s.alpha.out->messages.clear();
    says(s, {4, correlation, code, 0x90});  // failure
    REQUIRE(asked.answered());
    CHECK(asked.take().error().code() == errc::crashed);
  }
  const two_nodes::bytes unknown{std::byte{100}, std::byte{0x90}};
  detail::reader from{unknown, 1'000, nullptr};
  exit_reason why;
  REQUIRE(wire::get_reason(from, why));
  CHECK(why.what() == exit_reason::kind::failed);
}
