// SPDX-License-Identifier: BSD-3-Clause
#include "bank.hpp"

using namespace bank;
using namespace coppice;

namespace {

/// The topic `news`, with the subscriptions `mail` (a plain consumer) and `books` (the accounts).
struct news_site : site {
  news_site() {
    more = [this](children& top) {
      news = top.topic<note>("news");
      if (has_mail) top.subscribe(mail, news, top.add<recorder>("mailer", &mailed, &mail_works));
      top.subscribe("books", news, accounts);
    };
  }
  result<done> publish(const std::string& text) { return run.ask(news, note{"bob", text}); }

  queue_options mail{.id = "mail"};
  bool has_mail = true, mail_works = true;
  texts mailed;
  ref<note> news;
};

}  // namespace

TEST_CASE("every subscription gets each acknowledged message, in order by key") {
  for (int kill_after = 0; kill_after < 12; ++kill_after) {
    CAPTURE(kill_after);
    news_site s;
    s.start();
    for (const std::string& text : numbered(5)) REQUIRE(s.publish(text));
    s.run.advance(std::chrono::milliseconds{3 * kill_after});
    s.crash_and_start();
    s.run.advance(3s);
    CHECK(s.seen_by("bob") == numbered(5));
    s.mailed.erase(std::unique(s.mailed.begin(), s.mailed.end()), s.mailed.end());
    CHECK(s.mailed == numbered(5));
    CHECK(s.run.unready().empty());
  }
}

TEST_CASE("a durable actor and a queue publish exactly once") {
  for (int kill_after = 0; kill_after < 12; ++kill_after) {
    CAPTURE(kill_after);
    news_site s;
    ref<note> front;
    s.more = [&s, &front, topic = s.more](children& top) {
      topic(top);
      front = top.queue("front", s.news);
    };
    s.start();
    for (const std::string& text : numbered(4)) REQUIRE(s.run.ask(front, note{"cy", text}));
    REQUIRE(s.in_turn("ann", [&](account& a) {
      for (const std::string& text : numbered(4)) deliver(a, s.news, note{"bob", text});
    }));
    s.run.advance(std::chrono::milliseconds{7 * kill_after});
    s.crash_and_start();
    s.run.advance(10s);
    CHECK(s.seen_by("bob") == numbered(4));
    CHECK(s.seen_by("cy") == numbered(4));
  }
}

TEST_CASE("a failing subscriber delays no other until it is full, and nothing is dropped") {
  news_site s;
  s.mail = {.id = "mail", .retry = {1s, 1s, 1'000}, .capacity = 50};
  s.mail_works = false;
  s.start();
  texts accepted;
  for (const std::string& text : numbered(100)) {
    const auto outcome = s.publish(text);
    if (outcome) accepted.push_back(text);
    else CHECK(mentions(outcome, "limit: the backlog of 'mail'"));
  }
  CHECK(accepted.size() >= 48);
  CHECK(accepted.size() <= 55);
  s.run.advance(1s);
  CHECK(s.seen_by("bob") == accepted);
  s.run.send(s.news, note{"bob", "sent"});
  s.run.advance(100ms);
  CHECK(s.run.system().dead_letters()[static_cast<std::size_t>(dead_letter_reason::overflow)] == 1);

  REQUIRE(s.in_turn("ann", [&](account& a) { deliver(a, s.news, note{"bob", "waits"}); }));
  accepted.emplace_back("waits");
  s.run.advance(2s);
  s.mail_works = true;
  s.run.advance(20s);
  CHECK(s.mailed == accepted);
  CHECK(s.queue("news.inbox").dead == 0);
  CHECK(s.publish("again"));
}

TEST_CASE("a subscription that a build does not declare keeps its messages, up to its limit") {
  news_site s;
  s.mail.capacity = 40;
  s.start();
  s.run.advance(1s);
  s.has_mail = false;
  s.crash_and_start();
  texts accepted;
  for (const std::string& text : numbered(60)) {
    if (s.publish(text)) accepted.push_back(text);
    s.run.advance(100ms);
  }
  CHECK(accepted == numbered(40));
  s.crash_and_start();
  s.run.advance(3s);
  CHECK(!s.publish("still full"));
  CHECK(metrics::value(s.run.system(), "coppice_outbox_waiting", {{"receiver", "mail"}}) == 40);
  s.has_mail = true;
  s.crash_and_start();
  s.run.advance(3s);
  CHECK(s.mailed == accepted);
  CHECK(s.publish("again"));
}

TEST_CASE("each subscription has its own dead letters and pause") {
  news_site s;
  s.mail.retry = {1s, 1s, 1};
  s.mail_works = false;
  s.start();
  s.queue("books", site::verb::pause);
  REQUIRE(s.publish("0"));
  s.run.advance(1s);
  CHECK(s.queue("mail").dead == 1);
  CHECK(s.queue("books").waiting == 1);
  CHECK(s.queue("books").dead == 0);
}

TEST_CASE("a volatile subscription gets what is committed, and stores nothing") {
  site s;
  testing::probe<note> live{s.run.system()}, stored{s.run.system()};
  ref<note> news;
  s.more = [&](children& top) {
    news = top.topic<note>("news");
    top.subscribe_volatile("live", news, live.address());
    top.subscribe("probe", news, stored.address());
  };
  s.start();
  REQUIRE(s.run.ask(news, note{"bob", "0"}));
  s.store.outage(true);
  s.run.send(news, note{"bob", "1"});
  s.run.advance(1s);
  CHECK(live.count<note>() == 1);
  s.store.outage(false);
  s.run.advance(1s);
  CHECK(live.count<note>() == 2);
  CHECK(stored.count<note>() == 2);
  CHECK(s.rows("u/") == 1);
}

TEST_CASE("subscribing to something other than a topic fails the start") {
  site s;
  s.tree.emplace(s.run.system(), "bank", [&](children& top) {
    const ref<note> group = top.keyed<account>("accounts", &s.how);
    top.subscribe("books", group, group);
  });
  s.run.advance(1s);
  CHECK(s.tree->ended().value_or(exit_reason::normal()).text().find("children::topic") !=
        std::string::npos);
}

TEST_CASE("the longest ids leave room for the children that belong to them") {
  site s;
  ref<note> news;
  s.spec.id = std::string(64, 'a');
  s.more = [&](children& top) {
    news = top.topic<note>(std::string(63, 'a') + 't');
    top.subscribe(std::string(63, 'a') + 's', news, s.accounts);
  };
  s.start();
  REQUIRE(s.in_turn("ann", [&](account& a) {
    deliver(a, news, note{"bob", "0"});
    deliver(a, s.accounts, note{"bob", "0"});
  }));
  s.run.advance(5s);
  CHECK(s.seen_by("bob") == texts{"0", "0"});
}
