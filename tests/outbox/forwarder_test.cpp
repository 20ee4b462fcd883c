// SPDX-License-Identifier: BSD-3-Clause
// A consumer that only delegates does not change what a queue does with a refusal.
#include <coppice/actors/delegate.hpp>
#include <coppice/runtime/queue/activity.hpp>
#include <coppice/supervision/spawn_child.hpp>

#include "bank.hpp"

#include <set>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct letter {
  static constexpr std::string_view name = "test.letter";
  int number = 0;
  using reply = done;
};

struct mail_server {
  bool is_down = false, rejects = false;
  int handled = 0;
};

struct mailer : actor<letter> {
  explicit mailer(mail_server* with) : server(*with) {
    if (server.is_down) throw std::runtime_error{"the mail server is down"};
  }
  task<result<done>> on(const letter&) {
    auto sending = pause(200ms);
    co_await sending;
    ++server.handled;
    if (server.rejects) co_return error{errc::overloaded, "a part has been sent"};
    co_return done{};
  }
  mail_server& server;
};

using numbers = std::vector<int>;
struct relay : actor<letter> {
  relay(ref<letter> receiver, numbers* log) : to(std::move(receiver)), forwarded(*log) {}
  void on(const letter& x, reply_slot<done> slot) {
    forwarded.push_back(x.number);
    delegate(*this, to, x, std::move(slot));
  }
  ref<letter> to;
  numbers& forwarded;
};

/// Spawns a mailer for each letter.
struct hiring_relay : actor<letter> {
  explicit hiring_relay(mail_server* with) : server(with) {}
  void on(const letter& x, reply_slot<done> slot) {
    delegate(*this, spawn_child<mailer>(*this, {}, server).value(), x, std::move(slot));
  }
  mail_server* server;
};

struct results {
  int sent = 0, failed = 0, not_executed = 0;
};
struct post {
  int who = 1, letters = 0;
  static constexpr auto key = &post::who;
  using reply = results;
};
struct author : durable<results, post, activity_result<letter>> {
  results on(const post& x) {
    for (int i = 0; i < x.letters; ++i)
      start_activity(*this, find_activity<letter>(*this, "letters"), {i});
    return state();
  }
  done on(const activity_result<letter>& r) {
    ++(r.outcome ? change().sent : change().failed);
    change().not_executed += !r.outcome && r.outcome.error().not_executed();
    return {};
  }
};

struct post_office {
  ref<letter> add_mailer(children& top) {
    if (!server.is_down) return top.add<mailer>({.id = "mailer", .capacity = 2}, &server);
    return top.add<mailer>({.id = "mailer", .backoff = {10ms, 1s, 1}, .park = true}, &server);
  }
  ref<letter> add_relay(children& top, const ref<letter>& to) {
    return top.add<relay>("relay-" + std::to_string(++relays), to, &forwarded);
  }
  void start(std::function<void(children&)> build) {
    site.more = std::move(build);
    site.start();
    site.run.advance(5s);
  }
  void send(int count) {
    for (int i = 0; i < count; ++i) site.run.send(entry, letter{i});
  }
  void wait_through_outage() {
    site.run.advance(10min);
    server.is_down = false;
    site.run.advance(10min);
  }

  const queue_options one_attempt{.id = "letters", .retry = {1s, 10s, 1}};
  mail_server server;
  int relays = 0;
  numbers forwarded;
  bank::site site;
  ref<letter> entry;
};

}  // namespace

TEST_CASE("a refusal of a delegated message uses no attempt of its queue") {
  for (const bool is_parked : {false, true}) {
    for (const std::string_view way :
         {"relay", "chain", "replicas", "guard before", "guard after"}) {
      CAPTURE(is_parked);
      CAPTURE(way);
      post_office p;
      p.server.is_down = is_parked;
      p.start([&p, way](children& top) {
        ref<letter> to = p.add_mailer(top);
        if (way == "guard after") to = top.guard("guard", to);
        if (way == "replicas") to = top.replicas<relay>({.id = "relays"}, to, &p.forwarded);
        else to = p.add_relay(top, to);
        if (way == "chain") to = p.add_relay(top, p.add_relay(top, to));
        if (way == "guard before") to = top.guard("guard", to);
        p.entry = top.queue<letter>(p.one_attempt, to);
      });
      p.send(50);
      p.wait_through_outage();
      CHECK(p.server.handled == 50);
      CHECK(p.site.queue("letters").dead == 0);
    }
  }
}

TEST_CASE_FIXTURE(post_office, "a child that fails to start for a message uses an attempt") {
  server.is_down = true;
  start([this](children& top) {
    const ref<letter> to = top.add<hiring_relay>("relay", &server);
    entry = top.queue<letter>(one_attempt, to);
  });
  send(1);
  site.run.advance(1min);
  CHECK(site.queue("letters").dead == 1);
}

TEST_CASE_FIXTURE(post_office, "a subscription waits for the receiver behind its forwarder") {
  server.is_down = true;
  start([this](children& top) {
    const auto news = top.topic<letter>("news");
    top.subscribe(one_attempt, news, add_relay(top, add_mailer(top)));
    entry = news;
  });
  send(20);
  wait_through_outage();
  CHECK(server.handled == 20);
}

TEST_CASE_FIXTURE(post_office, "an activity waits for the receiver behind its forwarder") {
  server.is_down = true;
  ref<post> authors;
  start([&, this](children& top) {
    queue_options spec = one_attempt;
    spec.time_to_live = 15min;
    top.activity<letter>(spec, add_relay(top, add_mailer(top)));
    authors = top.keyed<author>("authors");
  });
  REQUIRE(site.run.ask(authors, post{.letters = 5}));
  SUBCASE("and succeeds when that is back") {
    wait_through_outage();
    CHECK(site.run.ask(authors, post{}).value().sent == 5);
  }
  SUBCASE("and may have run when it expires, because the forwarder has") {
    site.run.advance(10min);
    CHECK(site.run.ask(authors, post{}).value().failed == 0);
    site.run.advance(10min);
    const results all = site.run.ask(authors, post{}).value();
    CHECK(all.failed == 5);
    const std::set distinct(forwarded.begin(), forwarded.end());
    REQUIRE_FALSE(distinct.empty());
    CHECK(all.not_executed == 5 - std::ssize(distinct));
  }
}

TEST_CASE_FIXTURE(post_office,
                  "an error of the receiver's handler or the forwarder is an attempt") {
  bool has_receiver = true;
  SUBCASE("the handler returns the code of a refusal") { server.rejects = true; }
  SUBCASE("the forwarder has an empty ref") { has_receiver = false; }
  start([&, this](children& top) {
    const ref<letter> to = has_receiver ? add_mailer(top) : ref<letter>{};
    entry = top.queue<letter>(one_attempt, add_relay(top, to));
  });
  send(1);
  site.run.advance(1min);
  CHECK(forwarded.size() == 1);
  CHECK(site.queue("letters").dead == 1);
}

TEST_CASE_FIXTURE(post_office, "other callers take a delegated refusal as possibly executed") {
  bool has_guard = false;
  SUBCASE("an ordinary caller") {}
  SUBCASE("a guard") { has_guard = true; }
  start([&, this](children& top) {
    const ref<letter> receiver = add_mailer(top);
    entry = add_relay(top, receiver);
    if (has_guard) entry = top.guard("guard", entry);
  });
  std::vector<testing::executor::question<letter>> all;
  for (int i = 0; i < 10; ++i) all.push_back(site.run.begin_ask(entry, letter{i}));
  site.run.advance(4s);
  const result<done> last = all.back().take();
  REQUIRE_FALSE(last);
  CHECK(last.error().code() == errc::overloaded);
  CHECK_FALSE(last.error().not_executed());
  CHECK(forwarded.size() == 10);
}
