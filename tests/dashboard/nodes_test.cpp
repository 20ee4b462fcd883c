// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/dashboard/peers_private.hpp>
#include <coppice/runtime/dashboard/static_files_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/wire/certificates.hpp>
#include <coppice/supervision/mode.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <filesystem>
#include <future>
#include <sstream>
#include <stdexcept>
#include <string>

#include "folders.hpp"
#include "process.hpp"
#include "shop_cluster.hpp"
#include "site.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::eventually;
using tools::shop_cluster;
using tools::slow_polling;

namespace {

struct job {
  static constexpr std::string_view name = "shop.job";
  static constexpr bool idempotent = true;
  std::string crash_with{};
  std::uint32_t busy_ms = 0;
  using reply = done;
};
class clerk : public actor<job> {
 public:
  done on(const job& j) {
    if (!j.crash_with.empty()) throw std::runtime_error{j.crash_with};
    std::this_thread::sleep_for(std::chrono::milliseconds{j.busy_ms});
    return {};
  }
};

struct send_burst {
  ref<job> to{};
  int count = 0;
  std::uint32_t busy_ms = 0;
  using reply = done;
};
class customer : public actor<send_burst> {
 public:
  done on(const send_burst& b) {
    for (int i = 0; i < b.count; ++i)
      ask(b.to, job{.busy_ms = b.busy_ms}, 60s).then([](const result<done>&) {});
    return {};
  }
};

struct balance {
  int cents = 0;
};
struct deposit {
  static constexpr std::string_view name = "shop.deposit";
  std::string account;
  static constexpr auto key = &deposit::account;
  using reply = done;
};
class account : public durable<balance, deposit> {
 public:
  done on(const deposit&) {
    change().cents += 5;
    return {};
  }
};

void add_clerk(children& shop) { shop.add<clerk>("clerk"); }

std::string header_of(const http::response& answer, const std::string& name) {
  for (const auto& [key, value] : answer.headers)
    if (key == name) return value;
  return {};
}

}  // namespace

TEST_CASE("the page needs no token, and its data and actions need one") {
  shop_cluster shop;
  std::ofstream{shop.folder.path / "token"} << "0123456789abcdef";
  std::filesystem::permissions(shop.folder.path / "token", std::filesystem::perms::owner_read);
  shop.config.nodes[0].http_token = {secret::source::file, shop.folder.path / "token"};
  shop.start("alpha", add_clerk);

  for (const auto& file :
       std::filesystem::directory_iterator{source_path("runtime/dashboard/web")}) {
    const std::string name = file.path().filename();
    CAPTURE(name);
    const auto got =
        http::get(shop.call("alpha", name == "index.html" ? "/" : "/dashboard/" + name));
    REQUIRE(got);
    CHECK(got->status == 200);
    CHECK(got->body.size() == file.file_size());
    CHECK_FALSE(got->content_type.starts_with("text/plain"));
  }
  CHECK(http::get(shop.call("alpha", "/dashboard/none.js"))->status == 404);
  CHECK(http::post(shop.call("alpha", "/"), "{}")->status == 405);
  // The client does not return headers.
  const http::response page =
      dashboard::serve_static({.method = "GET", .path = "/"}, dashboard::embedded_files());
  CHECK(header_of(page, "Content-Security-Policy").starts_with("default-src 'none';"));
  const http::request again{
      .method = "GET", .path = "/", .headers = {{"if-none-match", header_of(page, "ETag")}}};
  CHECK(dashboard::serve_static(again, dashboard::embedded_files()).status == 304);

  for (const char* route : {"cluster", "timeline", "traces", "nodes/alpha/children"})
    CHECK(shop.get("alpha", route).status == 401);
  CHECK(shop.post("alpha", "nodes/alpha/drain").status == 401);
  CHECK(shop.logs("alpha", "not allowed: no valid token"));
  shop.token = "0123456789abcdef";
  CHECK(shop.shows("alpha", "cluster", "/nodes/0/summary/draining", false));
  CHECK(shop.get("alpha", "cluster")["/may_post"] == true);
}

TEST_CASE("any node shows all nodes despite allow rules, and nothing is sent while it is closed") {
  shop_cluster shop;
  shop.config.allow = {{{"till"}, {"/shop/till"}, {"shop.*"}}};
  for (const char* name : {"alpha", "beta", "gamma"}) shop.start(name, add_clerk);
  for (const int n : {0, 1, 2}) REQUIRE(shop.sees("beta", n, "ok"));
  CHECK(shop.shows("beta", "cluster", "/nodes/2/summary/members/0/opinion", "up"));
  const auto cluster = shop.get("beta", "cluster");
  CHECK(cluster["/admin"] == false);
  CHECK(cluster["/nodes/0/may_act"] == false);
  CHECK(cluster["/nodes/1/may_act"] == true);
  CHECK(cluster["/nodes/0/url"].as_string() == "http://" + shop.config.nodes[0].http + '/');
  CHECK(cluster["/nodes/2/summary/node"] == "gamma");
  CHECK(shop.get("beta", "nodes/gamma/children").status == 403);
  CHECK(shop.get("beta", "nodes/beta/children")["/children/0/path"] == "/shop/clerk");
  REQUIRE(shop.sees("alpha", 2, "ok"));
  CHECK(shop.get("alpha", "nodes/gamma/children")["/children/0/path"] == "/shop/clerk");

  const auto asks = [&] { return shop.nodes["beta"]->cluster().traffic().asks_sent; };
  const auto before = asks();
  const auto begin = std::chrono::steady_clock::now();
  for (int i = 0; i < 50; ++i) shop.get("beta", "cluster");
  const auto seconds = static_cast<std::uint64_t>((std::chrono::steady_clock::now() - begin) / 1s);
  CHECK(asks() - before <= 2 * (seconds + 1));

  REQUIRE(tools::eventually_equals(
      [&] { return shop.nodes["beta"]->cluster().traffic().pending_asks; }, 0));
  const auto when_closed = asks();
  CHECK(when_closed >= 2);
  std::this_thread::sleep_for(2'500ms);
  CHECK(asks() == when_closed);
}

TEST_CASE("a paused peer is slow, a killed one is unreachable, and its failover is recorded") {
  shop_cluster shop;
  shop.config.nodes[1].roles = shop.config.nodes[2].roles = {"desk"};
  const auto add_clerks = [](children& top) {
    return top.replicas<clerk>({.id = "clerks", .role = "desk"});
  };
  tools::process gamma{[&] {
    node self{shop.options("gamma"), add_clerks};
    return self.start() && self.wait_until_ended(200s) ? 0 : 1;
  }};
  send_burst burst{.count = 8, .busy_ms = 10};
  ref<send_burst> buyer;
  node& alpha = shop.start("alpha", [&](children& top) {
    burst.to = add_clerks(top);
    buyer = top.add<customer>("customer");
  });
  shop.start("beta", add_clerks);
  for (const char* place : {"0", "1"})
    REQUIRE(shop.shows("alpha", "cluster",
                       std::string{"/nodes/0/summary/groups/0/places/"} + place + "/state", "up"));
  REQUIRE(shop.sees("alpha", 2, "ok"));

  shop.paused_node = "gamma";
  gamma.signal(SIGSTOP);
  CHECK(shop.sees("alpha", 2, "slow"));
  CHECK(shop.sees("alpha", 1, "ok"));
  CHECK(eventually([&] { return shop.get("alpha", "timeline").mentions(R"("gamma"])"); },
                   slow_polling));
  REQUIRE(alpha.outside().ask(buyer, burst, 60s));

  gamma.signal(SIGKILL);
  CHECK(shop.sees("alpha", 2, "unreachable"));
  CHECK(shop.get("alpha", "nodes/gamma/children").status == 502);
  CHECK(shop.post("alpha", "nodes/gamma/drain").status == 502);
  CHECK(shop.event("member", "gamma", "is unreachable").is_object());
  CHECK(shop.event("failover", "/shop/clerks", "sent again").is_object());
}

TEST_CASE("an action on another node needs the admin role, and is audited on both nodes") {
  shop_cluster shop;
  const std::string clerk_path = R"({"path":"/shop/clerk"})";
  shop.start("alpha", add_clerk);
  node& beta = shop.start("beta", add_clerk);
  node& gamma = shop.start("gamma", add_clerk);
  REQUIRE(shop.sees("alpha", 2, "ok"));
  REQUIRE(shop.sees("beta", 2, "ok"));

  const auto refused = shop.post("beta", "nodes/alpha/kill", clerk_path);
  CHECK(refused.status == 403);
  CHECK(refused["/url"].as_string() == "http://" + shop.config.nodes[0].http + '/');
  CHECK(shop.logs("beta", "not allowed: this node does not have the admin role"));
  CHECK(shop.get("beta", "nodes/gamma/letters?queue=jobs&number=1").status == 403);

  // The receiver checks too.
  const auto there =
      beta.cluster().at<dashboard::peer_read, dashboard::peer_admin>("gamma:/coppice.dashboard");
  REQUIRE(there);
  const auto denied = beta.outside().ask(*there, dashboard::peer_admin{{"drain"}}, 60s);
  REQUIRE_FALSE(denied);
  CHECK(denied.error().code() == errc::denied);
  for (const dashboard::node_request& request :
       {dashboard::node_request{"kill", {}, clerk_path}, dashboard::node_request{"state/list"},
        dashboard::node_request{"letters", {{"queue", "jobs"}, {"number", "1"}}}})
    CHECK(beta.outside().ask(*there, dashboard::peer_read{request}, 60s)->status == 403);
  CHECK(beta.outside().ask(*there, dashboard::peer_read{{"unknown"}}, 60s)->status == 404);
  CHECK(gamma.metrics().crashes == 0);

  CHECK(shop.post("alpha", "nodes/gamma/kill", clerk_path)["/killed"] == "/shop/clerk");
  CHECK(shop.shows("alpha", "nodes/gamma/children", "/children/0/restarts", 1));
  CHECK(shop.logs("alpha", "audit: kill " + clerk_path + " on node gamma asked for by 127.0.0.1:"));
  CHECK(shop.logs("gamma", " through node alpha: done"));
  CHECK(shop.event("action", "/shop/clerk", "kill requested by").at("node") == "gamma");
  CHECK(shop.event("crash", "/shop/clerk", "killed").is_object());
  CHECK(shop.get("alpha", "timeline?node=gamma").mentions("killed"));
  CHECK_FALSE(shop.get("alpha", "timeline?node=beta").mentions("killed"));
  CHECK(shop.get("alpha", "timeline?node=delta").status == 404);

  CHECK(shop.post("alpha", "nodes/gamma/drain").status == 202);
  CHECK(shop.shows("alpha", "cluster", "/nodes/2/summary/draining", true));
  CHECK(shop.logs("alpha", "audit: drain gamma asked for by"));
  CHECK(shop.post("beta", "nodes/beta/drain").status == 202);
}

TEST_CASE("with TLS, only an admin's certificate may act") {
  shop_cluster shop;
  const std::string certs = shop.folder.path / "certs";
  REQUIRE(wire::create_authority(certs, "shop"));
  for (const char* name : {"alpha", "beta"}) REQUIRE(wire::issue_certificate(certs, name));
  shop.config.tls = {certs + "/ca.crt", certs + "/{node}.crt", certs + "/{node}.key"};
  shop.config.nodes[0].http_tls = true;
  shop.start("alpha");
  shop.start("beta");
  for (const std::string user : {"beta", "alpha"}) {
    shop.tls = {"shop", certs + "/ca.crt", certs + '/' + user + ".crt",
                certs + '/' + user + ".key"};
    REQUIRE(shop.sees("alpha", 1, "ok"));
    CHECK(shop.get("alpha", "cluster")["/may_post"] == (user == "alpha"));
    CHECK(shop.get("alpha", "nodes/beta/letters?queue=none&number=1").status ==
          (user == "alpha" ? 404 : 403));
    CHECK(shop.post("alpha", "nodes/beta/drain").status == (user == "alpha" ? 202 : 403));
  }
}

TEST_CASE("a supervisor with 100,000 children can be paged and searched, and its rows are live") {
  shop_cluster shop;
  ref<job> last;
  node& alpha = shop.start("alpha", [&](children& top) {
    top.subtree({.id = "many", .start_deadline = 60s}, [&](children& many) {
      for (int i = 0; i < 100'000; ++i) last = many.add<clerk>('c' + std::to_string(i));
    });
  });
  CHECK(shop.get("alpha", "nodes/alpha/children")["/children/0/supervisor"] == true);
  const std::string last_page = "nodes/alpha/children?path=/shop/many&offset=99998&limit=50";
  const auto page = shop.get("alpha", last_page);
  CHECK(page["/total"] == 100'000);
  CHECK(page["/children"].as_array().size() == 2);
  CHECK(page["/children/1/path"] == "/shop/many/c99999");
  REQUIRE(alpha.outside().ask(last, job{}, 60s));
  CHECK(shop.shows("alpha", last_page, "/children/1/handled", 1));

  REQUIRE(shop.shows("alpha", "nodes/alpha/search?q=y/c9999", "/more", false));
  CHECK(shop.get("alpha", "nodes/alpha/search?q=y/c9999")["/matches"].as_array().size() == 11);
  const auto too_many = shop.get("alpha", "nodes/alpha/search?q=7");
  CHECK(too_many["/matches"].as_array().size() == 100);
  CHECK(too_many["/more"] == true);
}

TEST_CASE("a flood of crashes is counted and leaves the other events, whatever the log level") {
  shop_cluster shop;
  shop.log_level = log_level::off;
  shop.config.trace.sample = 1;
  ref<job> rare, flooding, slow, parking, doomed;
  ref<send_burst> buyer;
  node& alpha = shop.start("alpha", [&](children& top) {
    top.intensity(10'000, 1ms);
    rare = top.add<clerk>("rare");
    flooding = top.add<clerk>("flooding");
    slow = top.replicas<clerk>({.id = "slow", .max_wait = 20ms});
    parking = top.add<clerk>({.id = "parking", .backoff = {1ms, 1h, 1}, .park = true});
    doomed = top.subtree(
        "strict", [](children& strict) { return strict.intensity(0, 1s).add<clerk>("doomed"); });
    buyer = top.add<customer>("customer");
    top.mode({.id = "basic", .when = {slow}});
  });
  const auto crash = [&](const ref<job>& who, const std::string& cause) {
    CHECK_FALSE(alpha.outside().ask(who, job{cause}, 60s));
  };
  crash(rare, "<b>\xff</b>");
  const auto first = shop.event("crash", "/shop/rare", "<b>\xef\xbf\xbd</b>");
  REQUIRE(first.is_object());
  CHECK(first.at("trace").as_string().size() == 32);
  CHECK(shop.event("restart", "/shop/rare", "restarted by /shop").is_object());
  CHECK(shop.get("alpha", "nodes/alpha/children").mentions("<b>\xef\xbf\xbd</b>"));
  crash(doomed, "once");
  CHECK(shop.event("gave_up", "/shop/strict", "").is_object());
  const auto crash_and_count_parked = [&] {
    crash(parking, "again");
    return alpha.metrics().parked;
  };
  REQUIRE(tools::eventually_equals(crash_and_count_parked, 1, slow_polling));
  CHECK(shop.post("alpha", "nodes/alpha/mode", R"({"mode":"basic","set":"on"})").status == 200);

  for (int i = 0; i < 2'000; ++i) crash(flooding, "flood");
  const auto lists_all_crashes = [&] {
    std::uint64_t recorded = 0;
    const auto timeline = shop.get("alpha", "timeline");
    for (const auto& e : timeline.body.at("events").as_array())
      if (e.at("kind") == "crash") recorded += e.at("count").to_number<std::uint64_t>();
    return recorded + 1 == alpha.metrics().crashes;  // `strict` is listed as `gave_up`
  };
  REQUIRE(eventually(lists_all_crashes, slow_polling));
  CHECK(shop.event("crash", "/shop/flooding", "flood").at("count") != 1);
  CHECK(shop.event("crash", "", "only counted").is_object());
  CHECK(shop.event("crash", "/shop/rare", "<b>").is_object());
  CHECK(shop.event("parked", "/shop/parking", "again").is_object());
  CHECK(shop.event("mode", "/shop/basic", "the mode is on").is_object());

  const auto sheds_a_burst = [&] {
    REQUIRE(alpha.outside().ask(buyer, send_burst{slow, 20, 10}, 60s));
    return shop.get("alpha", "timeline").mentions("overloaded: shedding");
  };
  REQUIRE(eventually(sheds_a_burst, slow_polling));
  CHECK(shop.event("overload", "/shop/slow", "has ended").is_object());
  REQUIRE(alpha.stop(60s));
  std::istringstream log{shop.folder.text("alpha.log")};
  for (std::string line; std::getline(log, line);) CHECK(line.find("audit: ") != std::string::npos);
}

TEST_CASE("the spans of a trace are merged from all nodes") {
  shop_cluster shop;
  shop.config.trace.sample = 1;
  ref<send_burst> buyer;
  node& alpha = shop.start("alpha", [&](children& top) { buyer = top.add<customer>("customer"); });
  shop.start("gamma", add_clerk);
  const auto remote = alpha.find<job>("gamma:/shop/clerk", 60s);
  REQUIRE(remote);
  REQUIRE(alpha.outside().ask(buyer, send_burst{*remote, 1, 50}, 60s));
  const auto lists_the_slow_trace = [&] {
    const auto longest = shop.get("alpha", "traces")["/traces/0/duration_us"];
    return longest.is_number() && longest.to_number<double>() >= 50'000;
  };
  REQUIRE(eventually(lists_the_slow_trace, slow_polling));
  const std::string id{shop.get("alpha", "traces")["/traces/0/trace"].as_string()};
  const auto has_spans_of_both_nodes = [&] {
    const auto trace = shop.get("alpha", "trace?id=" + id);
    return trace["/spans/0/actor"] == "/shop/customer" && trace["/spans/0/parent"] == "" &&
           trace.mentions(R"("node":"gamma")");
  };
  CHECK(eventually(has_spans_of_both_nodes, slow_polling));
  CHECK(shop.get("alpha", "trace?id=" + std::string(32, '7')).status == 404);
}

TEST_CASE("an admin node reads the state and retries the dead letters of a peer") {
  const site store_site;
  const auto store = store_site.start_store();
  shop_cluster shop;
  ref<job> jobs;
  ref<deposit> accounts;
  node_options with_store = shop.options("gamma");
  with_store.data = store_site.file();
  node gamma{with_store, [&](children& top) {
               accounts = top.keyed<account>("accounts");
               jobs = top.queue({.id = "jobs", .retry = {1ms, 1ms, 1}}, top.add<clerk>("clerk"));
             }};
  shop.start("alpha");
  REQUIRE(gamma.start());
  REQUIRE(eventually([&] { return gamma.outside().ask(accounts, deposit{"ann"}, 60s).has_value(); },
                     slow_polling));
  REQUIRE(gamma.outside().ask(jobs, job{"no paper"}, 60s));
  REQUIRE(shop.shows("alpha", "cluster", "/nodes/2/summary/durable_groups/0", "accounts"));
  CHECK(shop.get("alpha", "cluster")["/nodes/2/summary/queues/0"] == "jobs");
  CHECK(shop.get("alpha", "nodes/gamma/outbox")["/receivers"].is_array());
  CHECK(shop.get("alpha", "nodes/gamma/topics")["/topics"].is_array());

  CHECK(shop.post("alpha", "nodes/gamma/state/list", R"({"group":"accounts"})")["/keys/0"] ==
        "ann");
  CHECK(shop.post("alpha", "nodes/gamma/state/get", R"({"group":"accounts","key":"ann"})")
            .mentions(R"("cents":5)"));
  CHECK_FALSE(shop.get("alpha", "timeline").mentions("state/get"));

  REQUIRE(shop.shows("alpha", "nodes/gamma/queues", "/queues/0/dead", 1));
  const auto letters = shop.get("alpha", "nodes/gamma/letters?queue=jobs");
  CHECK(letters["/letters/0/event"].is_null());
  const std::string number = boost::json::serialize(letters["/letters/0/number"]);
  const auto letter = shop.get("alpha", "nodes/gamma/letters?queue=jobs&number=" + number);
  CHECK(boost::json::serialize(letter["/letters/0/event"]).find("no paper") != std::string::npos);
  CHECK(shop.post("alpha", "nodes/gamma/queue",
                  R"({"queue":"jobs","action":"retry","number":")" + number + "\"}")["/changed"] ==
        1);
  CHECK(tools::eventually_equals([&] { return gamma.metrics().crashes; }, 2));
}

TEST_CASE("bad requests are refused with a reason") {
  shop_cluster shop;
  shop.start("alpha", add_clerk);
  shop.start("beta", add_clerk);
  REQUIRE(shop.sees("alpha", 1, "ok"));
  const auto refuses = [](const tools::json_answer& answer, unsigned status) {
    return answer.status == status && answer["/error"].is_string();
  };
  for (const std::string node : {"nodes/alpha/", "nodes/beta/"}) {
    CAPTURE(node);
    for (const char* route : {"children?limit=0", "children?limit=501", "children?offset=-1",
                              "children?offset=99999999999999999999", "children?path=%FF", "search",
                              "search?q=%00", "letters", "trace?id=x"})
      CHECK_MESSAGE(refuses(shop.get("alpha", node + route), 400), std::string{route});
    for (const char* route : {"children?path=/other", "children?path=/shop/clerk", "", "stop"})
      CHECK_MESSAGE(refuses(shop.get("alpha", node + route), 404), std::string{route});
    CHECK(shop.get("alpha", node + "children?offset=4294967295")["/children"].as_array().empty());
    CHECK(refuses(shop.get("alpha", node + "kill"), 405));
    CHECK(refuses(shop.post("alpha", node + "children"), 405));
    for (const char* body : {"[", "{\"path\":\"\xff\"}", R"({"path":7})", R"({"node":"beta"})"})
      CHECK(refuses(shop.post("alpha", node + "kill", body), 400));
  }
  for (const char* route : {"", "nodes/", "nodes/alpha", "nodes/delta/children", "clusters"})
    CHECK(refuses(shop.get("alpha", route), 404));
  CHECK(refuses(shop.get("alpha", "trace"), 400));
  CHECK(refuses(shop.post("alpha", "cluster"), 405));
  CHECK(shop.sees("alpha", 1, "ok"));
}
