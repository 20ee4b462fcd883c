// SPDX-License-Identifier: BSD-3-Clause
#include "chat.hpp"
#include "golden_rows.hpp"

#include <coppice/runtime/http/client_link_private.hpp>

#include <array>

using namespace chat;

static_assert(
    std::same_as<decltype(std::declval<children&>().add<http::router>("api", http::routes{})),
                 ref<http::request>>,
    "as in release 0.3");

TEST_CASE_FIXTURE(site, "each frame gets its reply or error, and cannot name another key") {
  const http::response socket = call(handshake("/01/socket"));
  CHECK(answer(socket, R"({"tenant":"b","room":2,"text":"x"})")
            .starts_with("{\"reply\":{}}\n{\"event\":\"x\""));
  CHECK(answer(socket, R"({"text":"no"})") ==
        R"({"error":{"title":"Conflict","status":409,"detail":"refused"}})"
        "\n");
  CHECK(has(answer(socket, "{}"), "field 'text' is missing"));
  CHECK(has(answer(socket, R"({"text":"x","mood":1})"), "field 'mood' is unknown"));
  CHECK(has(answer(socket, "[\n"), R"("status":400)"));
}

TEST_CASE_FIXTURE(site, "a socket gets a topic's messages for the bound fields of the key") {
  const http::response own = call(handshake("/news")), other = call(handshake("/news", "", "b"));
  CHECK(has(answer(own, R"({"room":7,"text":"x","mood":1})"),
            R"({"event":{"tenant":"a","room":7,"text":"x"}})"));
  CHECK(output(other).empty());
}

TEST_CASE_FIXTURE(site, "an entry that begins like an answer does not pass an event stream's end") {
  const http::response feed = call({.method = "GET", .path = "/1/feed", .query = {{"token", "a"}}});
  REQUIRE(has(output(feed), "position"));
  feed.records->end();
  coppice::detail::client_link::push(*feed.records, R"({"error":"door jammed"})");
  CHECK(output(feed).empty());
}

struct get_report {
  std::string tenant;
  using reply = std::string;
};
struct report_writer : actor<get_report> {
  std::string on(const get_report&) { return report; }
  std::string report = std::string(6'000'000, 'x');
};

TEST_CASE_FIXTURE(site, "a large answer does not count as a topic's backlog") {
  more = [this](children& top, http::routes& api) {
    api.socket<get_report>("/report", top.add<report_writer>("report"), news);
  };
  REQUIRE(restart().empty());
  const http::response socket = call(handshake("/report"));
  testing::send_frame(socket, "{}");
  run.advance(200ms);
  REQUIRE(run.ask(news, say{"a", 1, "later"}));
  CHECK(has(output(socket), "later"));
  for (int i = 0; i < 55; ++i) REQUIRE(run.ask(news, say{"a", 1, std::string(100'000, 'x')}));
  run.advance(200ms);
  CHECK(socket.records->closed());
}

TEST_CASE_FIXTURE(site, "a client resumes after its last id, or is told that it cannot") {
  CHECK(resume().empty());
  says("a", 2);
  const store::table backup = store.records();
  says("b");
  CHECK(resume() == "aab");
  CHECK(resume().empty());
  SUBCASE("only what it has seen is trimmed") {
    says("c", 8);
    restart();
    CHECK(resume() == "cccccccc");
  }
  SUBCASE("more is trimmed") {
    says("c", 9);
    CHECK(resume() == "!");
    CHECK(events(call(handshake("/1/socket", "0"))) == "cccccccc");
  }
  SUBCASE("the actor is erased") {
    const http::response open = call(handshake("/1/socket"));
    says("erase");
    says("c", 5);
    CHECK(events(open) == "!");
    CHECK(resume() == "!");
  }
  SUBCASE("the store is restored") {
    store.records() = backup;
    restart();
    CHECK(resume() == "!");
    says("c", 3);
    CHECK(resume() == "!");
  }
}

TEST_CASE_FIXTURE(site, "an event stream prefers Last-Event-ID to its URL, and refuses other ids") {
  says("a");
  resume();
  says("b");
  http::request again = handshake("/1/feed", "0");
  again.headers["last-event-id"] = last_id;
  CHECK(output(call(again))
            .starts_with("data: {}\nevent: position\nid: " + last_id + "\n\ndata: \"b\"\nid: 2-"));
  for (const char* const id : {"1", "1-1-", "--", "0-0-x", "-1-0-0123456789abcdef"})
    CHECK(call(handshake("/1/feed", id)).status == 400);
}

TEST_CASE_FIXTURE(site, "a follower that does not read holds back its journal, and loses nothing") {
  const http::response socket = call(handshake("/1/socket"));
  for (int i = 0; i < 8; ++i) {
    says(std::string(300'000, 'x'));
    run.advance(1s);
  }
  std::size_t bytes = events(socket).size();
  CHECK(bytes == 300'000);
  for (int i = 0; i < 7; ++i) bytes += events(socket).size();
  CHECK(bytes == 2'400'000);
}

TEST_CASE_FIXTURE(site, "a client continues after a page of the reader") {
  says("a", 2);
  const std::string page = call(handshake("/1", "0")).body, label = R"("generation":")";
  last_id = "2-0-" + page.substr(page.find(label) + label.size(), 16);
  says("b");
  CHECK(resume() == "b");
}

TEST_CASE_FIXTURE(site, "a mode disables its routes, and keeps their open sockets") {
  const auto lean = std::make_shared<detail::mode_value>();
  const char* method = "POST";
  more = [&](children&, http::routes& api) {
    api.disable_in(detail::mode_flag{lean}, method, "/{room}");
    api.disable_in(detail::mode_flag{lean}, "GET", "/news");
  };
  restart();
  const http::request post{"POST", "/1", {{"token", "a"}}, R"({"text":"x"})"};
  const http::response socket = call(handshake("/news"));
  lean->on = true;
  const http::response refused = call(post);
  CHECK(refused.status == 503);
  CHECK(has(refused.body, "route is disabled"));
  CHECK(refused.headers.at(1).first == "Coppice-Disabled");
  CHECK(call(handshake("/news")).status == 503);
  CHECK(call({"POST", "/1"}).status == 401);
  CHECK(has(call(handshake("/1", "0")).body, "[]"));
  CHECK(has(answer(socket, R"({"room":1,"text":"x"})"), "reply"));
  lean->on = false;
  CHECK(call(post).status == 200);
  method = "PUT";
  CHECK(has(restart(), "there is no route PUT /{room}"));
}

TEST_CASE_FIXTURE(site, "a socket gets no entry before its actor has accepted it") {
  std::array sockets{call(handshake("/1/socket")), call(handshake("/1/socket"))};
  SUBCASE("the room is full") {}
  SUBCASE("it has room") { sockets[1] = {}; }
  says("a");
  run.send(all, work{"a:1", 1s});
  for (int i = 0; i < 20; ++i) run.send(all, say{"a", 1, "b"});
  run.send(all, work{"a:1", 1s});
  const http::response third = call(handshake("/1/socket", "0"));
  CHECK(std::to_string(third.status) + events(third) == (sockets[1].records ? "403" : "101a!"));
}

TEST_CASE_FIXTURE(site, "presence, calendar reminders and compound keys keep their stored format") {
  if (golden_rows::is_regenerating()) {
    const http::response socket = call(handshake("/1/socket"));
    says("daily");
    golden_rows::save(store.records(), "connected-rows.txt", {"m/", "s/rooms/", "w/"});
    return;
  }
  golden_rows::load(store.records(), "connected-rows.txt");
  restart();
  run.advance(33h);
  CHECK(presence() == "+1-0");
  CHECK(events(call(handshake("/1/socket", "0"))) == "dailyrr");
}

TEST_CASE_FIXTURE(site, "sockets are limited in number and in lifetime") {
  options = {.streams = 1, .max_lifetime = 1min};
  restart();
  const http::response first = call(handshake("/news"));
  CHECK(call(handshake("/news")).status == 503);
  run.advance(61s);
  CHECK(first.records->closed());
  CHECK(call(handshake("/news")).status == 101);
}

TEST_CASE("a follower on another node hears of an entry at once, and polls if it cannot") {
  testing::memory_store store;
  std::array<rooms, 2> nodes;
  std::array<std::optional<supervised_tree>, 2> trees;
  std::array<http::response, 2> feeds;
  const auto start = [&](testing::simulated_node& n) {
    store.connect(n);
    const auto build = [own = &nodes.at(n.index())](children& top) { own->build(top); };
    n.plant(trees.at(n.index()).emplace(n.system(), "chat", build).root());
  };
  const auto end = [&](testing::simulated_node& n) {
    feeds.at(n.index()) = {};
    trees.at(n.index()).reset();
    nodes.at(n.index()) = {};
  };
  testing::simulation run{{.on_start = start, .on_end = end}};
  run.start();
  run.advance(3s);
  for (std::size_t i = 0; i < 2; ++i)
    run.run_on(
        i, [&](auto& n) { feeds.at(i) = *n.run().ask(nodes.at(i).router, handshake("/1/feed")); });
  for (const auto wait : {100ms, 6'000ms}) {
    run.run_on(0, [&](auto& n) { n.run().send(nodes[0].all, say{"a", 1, "x"}); });
    run.advance(wait);
    for (const http::response& feed : feeds) CHECK(has(testing::take_output(feed), "\"x\""));
    run.cut(0, 1);
    run.cut(1, 0);
    run.advance(1min);
  }
}
