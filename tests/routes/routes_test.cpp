// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/durable/journal.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/testing/memory_store.hpp>
#include <coppice/supervision/supervised_tree.hpp>

#include <doctest/doctest.h>

#include <algorithm>
#include <optional>
#include <stdexcept>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct basket {
  std::string owner;
  std::int64_t items = 0;
};
struct add_items {
  static constexpr std::string_view name = "test.add_items";
  std::string id, request, owner;
  std::int64_t items = 0;
  static constexpr auto key = &add_items::id;
  static constexpr auto idempotency_key = &add_items::request;
  using reply = basket;
};
struct get_basket {
  static constexpr std::string_view name = "test.get_basket";
  std::string id;
  std::string how;
  static constexpr auto key = &get_basket::id;
  using reply = basket;
};
struct added {
  static constexpr std::string_view name = "test.added";
  std::string id;
  std::int64_t items = 0;
  static constexpr auto key = &added::id;
  using reply = done;
};

struct overfill {
  static constexpr std::string_view name = "test.overfill";
  std::string id, what;
  static constexpr auto key = &overfill::id;
  using reply = done;
};

class baskets : public durable<basket, add_items, get_basket, overfill> {
 public:
  static constexpr journal<int> lines{.name = "lines"};
  static constexpr auto collections = std::tuple{lines};

  done on(const overfill& o) {
    const auto deliver_bytes = [this](std::size_t bytes) {
      deliver(*this, find_group<overfill>(*this, "baskets"),
              overfill{"other", std::string(bytes, 'x')});
    };
    for (int i = 0; o.what == "rows" && i <= 10'000; ++i) lines.append(*this, i);
    for (int i = 0; o.what == "reminders" && i <= 1'000; ++i)
      remind_after(*this, std::to_string(i), 1h, overfill{});
    for (int i = 0; o.what == "outbox" && i < 17; ++i) deliver_bytes(500'000);
    if (o.what == "message") deliver_bytes(600'000);
    if (o.what == "state") change().owner.assign(1'100'000, 'x');
    return {};
  }
  result<basket> on(const add_items& a) {
    if (a.items < 0) return fail(failure_kind::conflict, "too few");
    change() = {a.owner + '@' + key(), state().items + a.items};
    return state();
  }
  task<result<basket>> on(const get_basket& g) {
    if (g.how == "missing") co_return fail(failure_kind::not_found, "no such basket");
    if (g.how == "private") co_return fail(failure_kind::forbidden, "not yours");
    if (g.how == "plain") co_return fail("no");
    if (g.how == "unreadable") co_return error{errc::invalid, "secret"};
    if (g.how == "later") co_return retry_later("secret");
    if (g.how == "crash") throw std::runtime_error{"secret"};
    auto waiting = pause(g.how == "slow" ? 3s : 0s);
    co_await waiting;
    co_return state();
  }
};

struct tally {
  std::string id;
  int count = 0;
};
template <class Key>
struct bump {
  std::string id;
  Key request{};
  static constexpr auto key = &bump::id;
  static constexpr auto idempotency_key = &bump::request;
  using reply = tally;
};
struct bump_with_default {
  std::string id, request = "none";
  static constexpr auto key = &bump_with_default::id;
  static constexpr auto idempotency_key = &bump_with_default::request;
  using reply = tally;
};
struct bump_once {
  std::string id;
  static constexpr auto key = &bump_once::id;
  static constexpr auto idempotency_key = &bump_once::id;
  using reply = tally;
};
class tallies
    : public durable<tally, bump<int>, bump<std::optional<int>>, bump_with_default, bump_once> {
 public:
  template <class E>
  tally on(const E&) {
    return change() = {key(), state().count + 1};
  }
};
struct said {
  static constexpr std::string_view name = "test.said";
  int room = 0;
  static constexpr auto key = &said::room;
  using reply = done;
};

class downloads : public actor<http::request> {
 public:
  http::response on(const http::request& r) {
    return {.content_type = "text/plain", .body = r.query.at("file") + ' ' + r.body};
  }
};

class authenticator : public actor<interleaved<http::request>> {
 public:
  explicit authenticator(ref<http::request> api) : api_(std::move(api)) {}
  task<result<http::response>> on(http::request r) {
    const std::optional<std::string> user = user_of(r.headers["authorization"]);
    if (!user) co_return fail(failure_kind::forbidden, "sign in first");
    r.query["owner"] = *user;  // replaces what the client has sent
    auto asked = ask(api_, std::move(r), 10s);
    auto response = co_await asked;
    co_return response;
  }

 private:
  static std::optional<std::string> user_of(const std::string& token) {
    return token == "Bearer 7" ? std::optional{"ann"} : std::nullopt;
  }
  ref<http::request> api_;
};

struct site {
  using more = std::function<void(site&, http::routes&)>;

  explicit site(const more& extra = {}) {
    store.connect(run);
    tree.emplace(run.system(), "site", [this, extra](children& top) {
      all = top.keyed<baskets>("baskets");
      news = top.topic<added>("news");
      const auto files = top.add<downloads>("downloads");
      http::routes api{{.deadline = 2s, .body_bytes = 1'000, .depth = 4, .streams = 2}};
      api.post<add_items>("/baskets/{id}", all, {.status = 201});
      api.get<get_basket>("/baskets/{id}", all);
      api.remove<get_basket>("/baskets/{id}", all, {.deadline = 5s});
      api.get<get_basket>("/baskets/search", all);
      api.put<http::request>("/files/{file}", files);
      api.post<added>("/news", news, {.status = 202});
      api.post<added>("/queue", top.queue("queue", news), {.status = 202});
      api.events("/baskets/{id}/feed", news);
      const auto counts = top.keyed<tallies>("tallies");
      api.post<bump<int>>("/integer/{id}", counts);
      api.post<bump<std::optional<int>>>("/optional/{id}", counts);
      api.post<bump_with_default>("/default/{id}", counts);
      api.post<bump_once>("/once", counts);
      const auto rooms = top.topic<said>("rooms");
      api.post<said>("/rooms/{room}", rooms);
      api.events("/rooms/{room}/feed", rooms);
      if (extra) extra(*this, api);
      router = top.add<http::router>("api", api);
      front = top.add<authenticator>("front", router);
    });
    run.run_until_idle();
  }
  http::response call(http::request r) { return run.ask(router, std::move(r), 30s).value(); }
  /// The status and the body.
  std::string text(http::request r) {
    const http::response got = call(std::move(r));
    return std::to_string(got.status) + ' ' + got.body.substr(0, got.body.find('\n'));
  }
  std::string post(std::string body) {
    return text({.method = "POST", .path = "/baskets/b", .body = std::move(body)});
  }

  testing::executor run;
  testing::memory_store store;
  ref<add_items, get_basket, overfill> all;
  ref<added> news;
  ref<http::request> router, front;
  std::optional<supervised_tree> tree;
};

std::string bad_field(const std::string& field, const std::string& what) {
  return R"(400 {"title":"Bad Request","status":400,"detail":"field ')" + field + "' " + what +
         R"(","field":")" + field + "\"}";
}

}  // namespace

TEST_CASE("the path wins over the query, and the query over the body") {
  site s;
  CHECK(s.text({.method = "POST",
                .path = "/baskets/path",
                .query = {{"id", "query"}, {"owner", "query"}, {"unrelated", "1"}},
                .body = R"({"id":"body","owner":"body","items":3})"}) ==
        R"(201 {"owner":"query@path","items":3})");
  CHECK(
      s.text({.method = "POST", .path = "/baskets/b", .query = {{"owner", ""}, {"items", "2"}}}) ==
      R"(201 {"owner":"@b","items":2})");
}

TEST_CASE("of a name that the body repeats, the last value counts") {
  site s;
  CHECK(s.post(R"({"owner":"a","items":1,"items":2})") == R"(201 {"owner":"a@b","items":2})");
  CHECK(s.post(R"({"owner":"a","owner":1,"items":1})") == bad_field("owner", "must be a string"));
}

TEST_CASE("an escaped slash stays in its segment, unless an actor in front has changed the path") {
  site s;
  http::request r{.method = "POST",
                  .path = "/baskets/a/b é",
                  .body = R"({"owner":"","items":1})",
                  .target = "/baskets/a%2Fb%20%C3%A9?x=/"};
  CHECK(s.text(r) == R"(201 {"owner":"@a/b é","items":1})");
  r.path = "/baskets/c";
  CHECK(s.text(r) == R"(201 {"owner":"@c","items":1})");
}

TEST_CASE("a wrong body gets a problem that names the field, and changes nothing") {
  site s;
  CHECK(s.post(R"({"owner":"a"})") == bad_field("items", "is missing"));
  CHECK(s.post(R"({"owner":1,"items":1})") == bad_field("owner", "must be a string"));
  CHECK(s.post(R"({"owner":"a","itms":1})") ==
        bad_field("itms", "is unknown; use id, request, owner, items"));
  CHECK(s.text({.method = "GET", .path = "/baskets/" + std::string(257, 'k')}) ==
        bad_field("id", "must have 1 to 256 bytes"));
  for (const char* body : {"{", "[]", "null", "\xff", R"({"owner":"a","items":1} x)"})
    CHECK_MESSAGE(s.post(body).find("the body must be a JSON object") != std::string::npos, body);
  CHECK(s.post(R"({"owner":[[[[1]]]]})").find("more than 4 levels") != std::string::npos);
  CHECK(s.post(std::string(1'001, ' ')).starts_with("413 "));
  CHECK(s.call({.method = "POST", .path = "/baskets/b"}).content_type ==
        "application/problem+json");
  CHECK(s.text({.method = "GET", .path = "/baskets/b"}) == R"(200 {"owner":"","items":0})");
}

TEST_CASE("Idempotency-Key makes a repeat get the first response, also if that was an error") {
  site s;
  const auto post = [&s](const char* key, const char* items) {
    return s.text({.method = "POST",
                   .path = "/baskets/b",
                   .query = {{"owner", "a"}, {"items", items}},
                   .headers = {{"idempotency-key", key}}});
  };
  CHECK(post("k", "2") == R"(201 {"owner":"a@b","items":2})");
  CHECK(post("\"k\"", "2") == R"(201 {"owner":"a@b","items":2})");
  for (const char* same : {" k\t", "k, k", R"("k", k, "k")"})
    CHECK_MESSAGE(post(same, "2") == R"(201 {"owner":"a@b","items":2})", same);
  CHECK(s.post(R"({"owner":"a","items":2,"request":"k"})") == R"(201 {"owner":"a@b","items":2})");
  for (const char* same : {R"(k,"k\)", R"("k,\"k\\")"})
    CHECK_MESSAGE(post(same, "2") == R"(201 {"owner":"a@b","items":4})", same);
  CHECK(post("k", "3").find("was used for a request with other content") != std::string::npos);
  CHECK(post("k", "3").starts_with("422 "));
  CHECK(post("", "3") ==
        bad_field("request",
                  "comes from the header Idempotency-Key, which must have 1 to 256 bytes"));
  for (int repeat = 0; repeat < 2; ++repeat)
    CHECK(post("n", "-1") == R"(409 {"title":"Conflict","status":409,"detail":"too few"})");
}

TEST_CASE("a request without an idempotency key is applied or refused, but is never a repeat") {
  site s;
  const auto post = [&s](const char* path, const char* key = nullptr) {
    http::request r{.method = "POST", .path = path};
    if (key) r.headers["idempotency-key"] = key;
    return s.text(r);
  };
  CHECK(post("/integer/i") == bad_field("request", "is missing; send the header Idempotency-Key"));
  for (const char* key : {"0", "\"00\""})
    CHECK(post("/integer/i", key) == R"(200 {"id":"i","count":1})");
  for (const char* path : {"/optional/o", "/default/d"}) {
    CHECK(post(path).ends_with(":1}"));
    CHECK(post(path).ends_with(":2}"));
    for (int repeat = 0; repeat < 2; ++repeat) CHECK(post(path, "7").ends_with(":3}"));
  }
  CHECK(post("/once") == bad_field("id", "is missing"));
}

TEST_CASE("Idempotency-Key never selects another actor than the body or the query does") {
  site s;
  http::request r{.method = "POST", .path = "/once", .headers = {{"idempotency-key", "5f0c"}}};
  CHECK(s.text(r) == R"(200 {"id":"5f0c","count":1})");
  r.body = R"({"id":"ann"})";
  CHECK(s.text(r) == R"(200 {"id":"ann","count":1})");
  r.query["id"] = "bo";
  CHECK(s.text(r) == R"(200 {"id":"bo","count":1})");
}

TEST_CASE("the parameter of an event stream is read as in other routes") {
  site s;
  CHECK(s.text({.method = "GET", .path = "/rooms/seven/feed"}) ==
        s.text({.method = "POST", .path = "/rooms/seven"}));
  CHECK(s.call({.method = "GET", .path = "/rooms/seven/feed"}).status == 400);
  const http::response feed = s.call({.method = "GET", .path = "/rooms/007/feed"});
  CHECK(s.text({.method = "POST", .path = "/rooms/7"}) == "200 {}");
  s.run.run_until_idle();
  CHECK_FALSE(feed.records->caught_up());
}

TEST_CASE("errors become statuses, and internal causes stay in the log") {
  site s;
  const auto get = [&s](const char* how, const char* method = "GET") {
    return s.call({.method = method, .path = "/baskets/b", .query = {{"how", how}}});
  };
  CHECK(get("missing").status == 404);
  CHECK(get("private").status == 403);
  CHECK(get("plain").status == 400);
  CHECK(get("later").status == 503);
  CHECK(get("later").headers.at(0).first == "Retry-After");
  for (const char* how : {"crash", "unreadable"}) {
    const http::response failed = get(how);
    CHECK(failed.status == 500);
    CHECK(failed.body.find("secret") == std::string::npos);
    CHECK(s.run.logged().back().find("secret") != std::string::npos);
  }
  CHECK(get("slow", "DELETE").status == 200);
  CHECK(get("slow").status == 504);
}

TEST_CASE("a request beyond a limit gets a status that does not invite a retry") {
  site s{[](site& of, http::routes& api) { api.post<overfill>("/overfill/{id}/{what}", of.all); }};
  struct expectation {
    std::string what;
    unsigned status;
    std::string limit;
  };
  for (const expectation& e : {expectation{"rows", 400, "10000 rows"},
                               {"reminders", 400, "1000 reminders"},
                               {"outbox", 400, "8 MiB of messages"},
                               {"message", 400, "the limit for a queue"},
                               {"state", 500, "at most 1 MiB"}}) {
    CAPTURE(e.what);
    const http::response got = s.call({.method = "POST", .path = "/overfill/b/" + e.what});
    CHECK(got.status == e.status);
    CHECK(got.headers.empty());
    CHECK((got.body.find(e.limit) != std::string::npos) == (e.status == 400));
    CHECK(std::ranges::any_of(s.run.logged(), [&e](const std::string& line) {
      return line.find("a request ") != std::string::npos &&
             line.find(e.limit) != std::string::npos;
    }));
  }
}

TEST_CASE("a literal segment wins over a parameter; other paths get 404 and other methods 405") {
  site s;
  CHECK(s.text({.method = "GET", .path = "/baskets/search"}) == bad_field("id", "is missing"));
  for (const char* path : {"/", "/baskets", "/baskets/", "/baskets/b/", "//baskets/b", ""})
    CHECK_MESSAGE(s.call({.method = "GET", .path = path}).status == 404, path);
  const http::response wrong = s.call({.method = "PUT", .path = "/baskets/b"});
  CHECK(wrong.status == 405);
  CHECK(wrong.headers.at(0).second == "DELETE, GET, HEAD, POST");
}

TEST_CASE("a route can lead to a plain handler, a topic or a queue") {
  site s;
  CHECK(s.text({.method = "PUT", .path = "/files/a", .query = {{"file", "b"}}, .body = "{"}) ==
        "200 a {");
  CHECK(s.call({.method = "PUT", .path = "/files/a", .body = std::string(1'001, 'x')}).status ==
        413);
  for (const char* path : {"/news", "/queue"})
    CHECK(s.text({.method = "POST", .path = path, .body = R"({"id":"b","items":1})"}) == "202 {}");
}

TEST_CASE("an actor in front authenticates, and the client cannot override its field") {
  site s;
  http::request r{.method = "POST",
                  .path = "/baskets/b",
                  .query = {{"owner", "bo"}},
                  .body = R"({"owner":"bo","items":1})"};
  CHECK(failure_kind_of(s.run.ask(s.front, r).error()) == failure_kind::forbidden);
  r.headers["authorization"] = "Bearer 7";
  CHECK(s.run.ask(s.front, r).value().body == "{\"owner\":\"ann@b\",\"items\":1}\n");
}

TEST_CASE("an event stream gets its key's messages, and ends if it is slow or the router ends") {
  site s;
  const auto follow = [&s](const char* path) { return s.call({.method = "GET", .path = path}); };
  const http::response slow = follow("/baskets/b/feed");
  http::response other = follow("/baskets/c/feed");
  CHECK(slow.content_type == "text/event-stream");
  CHECK(follow("/baskets/d/feed").status == 503);
  CHECK(s.call({.method = "GET", .path = "/baskets/d/feed", .accept = "text/event-stream"})
            .body.ends_with("retry: 3000\n\n"));
  CHECK(follow(("/baskets/" + std::string(257, 'x') + "/feed").c_str()).status == 400);
  REQUIRE(s.run.ask(s.news, added{"b", 1}));
  s.run.run_until_idle();
  CHECK_FALSE(slow.records->caught_up());
  CHECK(other.records->caught_up());

  REQUIRE(slow.records->push(std::string(5 * 1'024 * 1'024 - 40, 'x')));
  const auto too_slow = [&s] {
    return metrics::value(s.run.system(), "coppice_http_slow_streams_total");
  };
  CHECK(too_slow() == 0);
  REQUIRE(s.run.ask(s.news, added{"b", 2}));
  s.run.run_until_idle();
  CHECK(too_slow() == 1);
  CHECK(slow.records->closed());
  CHECK(slow.records->caught_up());  // what waited is discarded
  CHECK_FALSE(other.records->closed());

  REQUIRE(s.run.ask(s.tree->root(), terminate_child{"api"}));
  CHECK(other.records->closed());
  REQUIRE(s.run.ask(s.tree->root(), restart_child{"api"}));
  other = follow("/baskets/c/feed");
  REQUIRE(s.run.ask(s.news, added{"c", 1}));
  s.run.run_until_idle();
  CHECK_FALSE(other.records->caught_up());

  other.records->end();  // a stream that has ended was not slow
  REQUIRE(s.run.ask(s.news, added{"c", 2}));
  s.run.run_until_idle();
  CHECK(too_slow() == 1);
}

TEST_CASE("an event stream ends if its topic's feed stops or falls far behind") {
  site s;
  const auto follow = [&s] { return s.call({.method = "GET", .path = "/baskets/b/feed"}).records; };
  const auto before = follow();
  REQUIRE(s.run.ask(s.tree->root(), terminate_child{"news.feed"}));
  CHECK(before->closed());
  CHECK(follow()->closed());
  REQUIRE(s.run.ask(s.tree->root(), restart_child{"news.feed"}));

  const auto feed = detail_ref::make<ref<added>>(
      detail::find_topic(detail_ref::get(s.news)->home(), detail_ref::get(s.news))
          ->feeds()
          .back()
          .get());
  const auto is_ended_by = [&](std::uint32_t messages, std::size_t bytes) {
    const auto stream = follow();
    for (; messages > 0; --messages) s.run.send(feed, added{std::string(bytes, 'c')});
    s.run.run_until_idle();
    return stream->closed();
  };
  CHECK_FALSE(is_ended_by(1'000, 1));
  CHECK(is_ended_by(detail::lane::max_capacity + 1, 1));
  CHECK(is_ended_by(200, system_options{}.mailbox_bytes / 16 / 190));
}

TEST_CASE("a router with an invalid route does not start, and says why") {
  const auto check = [](const char* expected, const site::more& extra) {
    site s{extra};
    REQUIRE_MESSAGE(s.tree->ended(), expected);
    CHECK_MESSAGE(s.tree->ended()->text().find(expected) != std::string::npos,
                  s.tree->ended()->text());
  };
  const auto get = [](const char* pattern, http::route_options options = {}) {
    return [=](site& s, http::routes& api) { api.get<get_basket>(pattern, s.all, options); };
  };
  check("route GET /x/{key}: its event has no field 'key'", get("/x/{key}"));
  check("must begin with a slash", get("x"));
  check("must be a whole segment", get("/x{id}"));
  check("a parameter twice", get("/{id}/{id}"));
  check("the same method and pattern", get("/baskets/{how}"));
  check("from 200 to 299", get("/x", {.status = 404}));
  check("the event's `key`", [](site& s, http::routes& api) { api.events("/{items}", s.news); });
  check("`children::topic`", [](site&, http::routes& api) { api.events("/x", ref<added>{}); });
}
