// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/http/presence.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/testing.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/runtime/testing/memory_store.hpp>

#include <doctest/doctest.h>

/// Authenticated chat rooms with sockets, in virtual time.
namespace chat {

using namespace coppice;
using namespace std::chrono_literals;

struct say {
  static constexpr std::string_view name = "chat.say";
  std::string tenant;
  int room = 0;
  std::string text{};
  static constexpr auto key = std::tuple{&say::tenant, &say::room};
  using reply = done;
};
struct visits {
  std::string log;  ///< such as `+1-0`
};
struct get_visits {
  static constexpr std::string_view name = "chat.get_visits";
  std::string id;
  static constexpr auto key = &get_visits::id;
  using reply = visits;
};
struct work {
  static constexpr std::string_view name = "chat.work";
  std::string id;
  std::chrono::seconds time{0};
  static constexpr auto key = &work::id;
};
inline constexpr journal<std::string> lines{.name = "lines", .max_entries = 8};

class room : public durable<visits, say, get_visits, work, http::connected, http::disconnected> {
 public:
  static constexpr auto collections = std::tuple{lines};
  result<done> on(const say& s) {
    if (s.text == "no") return fail(failure_kind::conflict, "refused");
    if (s.text == "erase") erase();
    else lines.append(*this, s.text);
    if (s.text == "daily")
      remind_on(*this, "r", {"0 9 * * *", "Europe/Berlin"}, say{s.tenant, s.room, "r"});
    return done{};
  }
  task<> on(const work& w) {
    auto working = pause(w.time);
    co_await working;
  }
  visits on(const get_visits&) { return state(); }
  result<done> on(const http::connected& c) {
    if (c.open > 2 && key() == "a:1") return fail(failure_kind::forbidden, "the room is full");
    change().log += '+' + std::to_string(c.open);
    return done{};
  }
  task<done> on(const http::disconnected& d) {
    CHECK(d.fields.at("tenant") == "a");
    change().log += '-' + std::to_string(d.open);
    co_return done{};
  }
};

struct caller {
  std::string tenant;
};
inline result<caller> check_token(const http::request& r) {
  if (!r.query.contains("token")) return fail(failure_kind::unauthenticated, "send a token");
  if (r.query.at("token") == "s3cret") throw std::runtime_error{"malformed token s3cret"};
  return caller{r.query.at("token")};
}

inline bool has(const std::string& text, std::string_view part) {
  return text.find(part) != std::string::npos;
}

/// The tree of one node.
struct rooms {
  void build(children& top) {
    all = top.keyed<room>("rooms");
    news = top.topic<say>("news");
    const auto reader = top.journal_reader("lines", all, lines);
    http::routes api{options};
    api.authenticate<caller>(check_token);
    api.allow_origin("https://app.example");
    api.socket<say>("/{room}/socket", all, reader, {.presence = true});
    api.socket<say>("/news", news, news, {.ignore_unknown_fields = true});
    api.events("/{room}/feed", reader);
    api.get("/{room}", reader);
    api.post<say>("/{room}", all);
    more(top, api);
    router = top.add<http::router>("api", api);
  }
  http::routes_options options;
  std::function<void(children&, http::routes&)> more = [](children&, http::routes&) {};
  keyed_ref<room> all;
  ref<say> news;
  ref<http::request> router;
};

inline http::request handshake(const char* path, const std::string& after = "",
                               const char* token = "a") {
  http::request made = testing::socket_request(path);
  made.query = {{"token", token}, {"after", after}};
  return made;
}

struct process {
  testing::executor run;
  testing::memory_store store{{.max_latency = 2ms}};
};
struct site : process, rooms {
  site() {
    store.connect(run);
    restart();
  }
  /// Returns why the start has failed.
  std::string restart() {
    if (tree) store.crash(run, *tree);
    tree.emplace(run.system(), "chat", [this](children& top) { build(top); });
    run.advance(1s);
    const auto ended = tree->ended();
    return ended ? ended->text() : "";
  }
  http::response call(http::request r) { return run.ask(router, std::move(r), 30s).value(); }
  void says(const std::string& text, int count = 1) {
    for (; count > 0; --count) REQUIRE(run.ask(all, say{"a", 1, text}));
  }
  std::string output(const http::response& client) {
    run.advance(200ms);
    return testing::take_output(client);
  }
  std::string answer(const http::response& socket, const char* frame) {
    output(socket);
    testing::send_frame(socket, frame);
    return output(socket);
  }
  /// The texts of the socket's events, or `!` if it cannot resume. Sets `last_id`.
  std::string events(const http::response& socket) {
    const std::string all_frames = output(socket);
    const auto text_at = [&](std::size_t at) {
      return all_frames.substr(at, all_frames.find('"', at) - at);
    };
    std::string texts;
    for (std::size_t at = 0; (at = all_frames.find(R"({"event":")", at)) != std::string::npos;)
      texts += text_at(at += 10);
    if (const std::size_t at = all_frames.rfind(R"("id":")"); at != std::string::npos)
      last_id = text_at(at + 6);
    return has(all_frames, R"({"gone":)") ? texts + '!' : texts;
  }
  std::string resume() { return events(call(handshake("/1/socket", last_id))); }
  std::string presence() {
    run.advance(200ms);
    return run.ask(all, get_visits{"a:1"}).value().log;
  }

  std::optional<supervised_tree> tree;
  std::string last_id;
};

}  // namespace chat
