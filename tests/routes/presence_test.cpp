// SPDX-License-Identifier: BSD-3-Clause
#include "chat.hpp"

#include <coppice/runtime/durable/commit.hpp>

#include <algorithm>
#include <array>

using namespace chat;

struct committing_room : durable<visits, say, get_visits, http::connected, http::disconnected> {
  task<done> on(const say&) { return record('s', true); }
  task<done> on(const http::connected&) { return record('+', key() == "a:1"); }
  task<done> on(const http::disconnected&) { return record('-', false); }
  visits on(const get_visits&) { return state(); }

  task<done> record(char letter, bool commits) {
    change().log += letter;
    if (!commits) co_return done{};
    auto committing = commit(*this);
    co_await committing;
    co_return done{};
  }
};

/// Its `disconnected` waits for a dependency, and fails while that is down.
struct dependent_room : durable<visits, say, get_visits, http::connected, http::disconnected> {
  explicit dependent_room(const bool* down) : is_down(down) {}
  done on(const say&) { return {}; }
  done on(const http::connected&) { return {}; }
  task<result<done>> on(const http::disconnected&) {
    auto waiting = pause(*is_down ? 5s : 0s);
    co_await waiting;
    if (*is_down) co_return fail("the dependency is down");
    change().log += '-';
    co_return done{};
  }
  visits on(const get_visits&) { return state(); }

  const bool* is_down;
};

struct slow_room : durable<visits, say, get_visits, work, http::connected, http::disconnected> {
  explicit slow_room(const std::chrono::seconds* time) : delay(time) {}
  done on(const say&) { return {}; }
  task<> on(const work& w) {
    auto working = pause(w.time);
    co_await working;
  }
  task<done> on(const http::connected&) {
    auto waiting = pause(*delay);
    co_await waiting;
    change().log += '+';
    co_return done{};
  }
  done on(const http::disconnected&) { return change().log += '-', done{}; }
  visits on(const get_visits&) { return state(); }

  const std::chrono::seconds* delay;
};

/// Sets a reminder at each start and at each disconnect.
struct reminding_room : durable<visits, say, get_visits, http::connected, http::disconnected> {
  explicit reminding_room(int* counter) : starts(counter) {}
  void started() { set("start" + std::to_string(++*starts)); }
  done on(const say& s) {
    for (int i = std::stoi(s.text); i > 0; --i) set(std::to_string(i));
    return {};
  }
  done on(const http::connected&) { return change().log += '+', done{}; }
  done on(const http::disconnected&) {
    set("grace");
    return change().log += '-', done{};
  }
  visits on(const get_visits&) { return state(); }

  void set(const std::string& name) { remind_after(*this, name, 24h, say{"a", 1, "0"}); }
  int* starts;
};

TEST_CASE_FIXTURE(site, "an actor is told once of each connect and disconnect") {
  std::array sockets{call(handshake("/1/socket")), call(handshake("/1/socket"))};
  CHECK(call(handshake("/1/socket")).status == 403);
  run.advance(5min);
  sockets[0] = {};
  CHECK(presence() == "+1+2-1");
  SUBCASE("the process is killed") {
    restart();
    run.advance(1min);
  }
  SUBCASE("it stops") {
    tree->request_stop();
    run.advance(1s);
    restart();
  }
  CHECK(presence() == "+1+2-1-0");
  run.advance(5min);
  CHECK(presence() == "+1+2-1-0");
}

TEST_CASE_FIXTURE(site, "a presence handler cannot commit without its lease, but later turns can") {
  keyed_ref<committing_room> group;
  more = [&](children& top, http::routes& api) {
    group = top.keyed<committing_room>("committing");
    api.socket<say>("/{room}/committing", group, {.presence = true});
  };
  restart();
  CHECK(call(handshake("/1/committing")).status == 500);
  CHECK(has(answer(call(handshake("/2/committing")), R"({"text":"x"})"), "reply"));
  run.advance(5min);
  CHECK(run.ask(group, get_visits{"a:1"}).value().log.empty());
  CHECK(run.ask(group, get_visits{"a:2"}).value().log == "+s-");
}

TEST_CASE_FIXTURE(site,
                  "slow, failing disconnects spare other keys, and each succeeds once later") {
  bool is_down = true;
  keyed_ref<dependent_room> group;
  more = [&](children& top, http::routes& api) {
    group = top.keyed<dependent_room>("dependent", &is_down);
    api.socket<say>("/{room}/dependent", group, {.presence = true});
  };
  restart();
  std::vector<http::response> sockets(20);
  for (http::response& each : sockets) each = call(handshake("/1/dependent"));
  sockets.clear();
  run.advance(10min);
  CHECK(has(answer(call(handshake("/2/dependent")), R"({"text":"x"})"), "reply"));
  is_down = false;
  run.advance(5min);
  CHECK(run.ask(group, get_visits{"a:1"}).value().log == std::string(20, '-'));
}

TEST_CASE_FIXTURE(site, "presence recovers after connects that outlast its timeout") {
  std::chrono::seconds delay = 0s;
  keyed_ref<slow_room> group;
  more = [&](children& top, http::routes& api) {
    group = top.keyed<slow_room>("slow", &delay);
    api.socket<say>("/{room}/slow", group, {.presence = true});
  };
  restart();
  const auto count = [&](char event) {
    return std::ranges::count(run.ask(group, get_visits{"a:1"}).value().log, event);
  };
  std::vector<http::response> sockets(3);
  for (http::response& each : sockets) each = call(handshake("/1/slow"));
  delay = 70s;
  run.send(group, work{"a:1", 90s});
  run.advance(10min);
  delay = 0s;
  run.advance(5min);
  CHECK(count('-') > 3);  // the leases of the open sockets expired repeatedly
  CHECK(count('+') == count('-') + 3);
  CHECK(has(answer(sockets[0], R"({"text":"x"})"), "reply"));
  sockets.clear();
  run.advance(1s);
  CHECK(count('+') == count('-'));
}

TEST_CASE_FIXTURE(site, "sockets stay connected while their actor lags and another is stuck") {
  std::vector<http::response> sockets(300);
  for (http::response& each : sockets) each = call(handshake("/2/socket"));
  sockets.push_back(call(handshake("/1/socket")));
  run.send(all, work{"a:2", 200s});
  run.send(all, work{"a:1", 8s});
  for (int i = 0; i < 100; ++i, run.advance(1s)) run.send(all, work{"a:1", 1s});
  run.advance(10s);
  CHECK(presence() == "+1");
}

TEST_CASE_FIXTURE(site, "a key's sockets and its own reminders have separate limits") {
  options.streams = 2'000;
  int starts = 0;
  keyed_ref<reminding_room> group;
  more = [&](children& top, http::routes& api) {
    group = top.keyed<reminding_room>("reminding", &starts);
    api.socket<say>("/{room}/reminding", group, {.presence = true});
  };
  restart();
  std::vector<http::response> sockets(999);
  for (http::response& each : sockets) each = call(handshake("/1/reminding"));
  CHECK(run.ask(group, say{"a", 1, "997"}));
  const http::response last = call(handshake("/1/reminding"));
  CHECK(last.status == 101);
  const http::response excess = call(handshake("/1/reminding"));
  CHECK(excess.status == 409);
  CHECK(has(excess.body, "1000 sockets"));
  CHECK(starts == 1);

  restart();
  run.advance(2min);
  CHECK(run.ask(group, get_visits{"a:1"}).value().log ==
        std::string(1'000, '+') + std::string(1'000, '-'));
  CHECK(starts == 2);
  CHECK(call(handshake("/1/reminding")).status == 101);
  CHECK(run.ask(group, say{"a", 1, "998"}).error().code() == errc::limit);
}
