// SPDX-License-Identifier: BSD-3-Clause
#include "eventually.hpp"
#include "node_defaults.hpp"
#include "ports.hpp"
#include "scratch.hpp"

#include <coppice/actors/log.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>
#include <boost/json.hpp>

#include <atomic>
#include <chrono>
#include <fstream>
#include <functional>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

/// Named: compilers spell nameless namespaces in ways of their own.
namespace post {

struct done {};
struct act {
  std::function<void(const actor_base&)> what;
  using reply = done;
};
class courier : public actor<act> {
 public:
  done on(const act& a) {
    a.what(*this);
    return {};
  }
};
class clerk : public courier {};

/// Starts when there is a road.
class rider : public actor<act> {
 public:
  explicit rider(const std::atomic<bool>* road) {
    if (!*road) throw std::runtime_error("no road");
  }
  done on(const act&) { return {}; }
};

/// Never starts, and says why at length.
class lost : public actor<act> {
 public:
  lost() { throw std::runtime_error(std::string(50'000, 'x')); }
  done on(const act&) { return {}; }
};

}  // namespace post

namespace {

using post::act;

struct office {
  explicit office(log_options log, std::function<void(node_options&)> more = {}) {
    node_options o = tools::node_defaults();
    o.name = "post";
    o.workers = 2;
    o.log = std::move(log);
    if (more) more(o);
    home = std::make_unique<node>(o, [this](children& c) {
      courier = c.add<post::courier>("courier");
      clerk = c.add<post::clerk>("clerk");
    });
    REQUIRE(home->start());
  }

  result<post::done> in(const ref<act>& x, std::function<void(const actor_base&)> what) {
    return home->outside().ask(x, act{std::move(what)}, 60s);
  }

  ref<act> courier, clerk;
  std::unique_ptr<node> home;
};

/// The records of actors, without what stands before the path, once the node has ended.
std::vector<std::string> lines(const std::string& file, std::string_view from) {
  std::vector<std::string> all;
  std::ifstream in{file};
  for (std::string line; std::getline(in, line);)
    if (const auto at = line.find(from); at != std::string::npos) all.push_back(line.substr(at));
  return all;
}

using test_ports::free_address;

/// Makes it the only node of a cluster, with HTTP at that address.
void serve(node_options& options, const std::string& address) {
  cluster_config config;
  config.cluster.name = "post";
  config.tls.insecure = true;
  config.nodes = {{.name = "alpha", .address = "127.0.0.1:0", .http = address}};
  options.config = std::make_shared<const cluster_config>(std::move(config));
  options.node = "alpha";
}

std::string health_at(const std::string& address) {
  const auto answer = http::get({.address = address, .path = "/health/ready"});
  return answer ? std::to_string(answer->status) + ' ' + answer->body : answer.error().message();
}

/// A path with line breaks in it, a colour, a quote, what is no UTF-8, and what looks like a field.
const std::string hostile = "a\nb\x1b[31m\" level=error \xff\xc2\x9b";

}  // namespace

TEST_CASE("what actors log stands in their node's log, from its level on") {
  const tools::scratch place;
  const std::string file = place.path / "log";
  {
    office o{{.file = file}};
    REQUIRE(o.in(o.courier, [](const actor_base& me) {
      log(me, log_level::debug, "looks for the door");
      log(me, "delivered", {{"hook", 17}, {"took", 1500us}});
      log(me, log_level::warning, "a dog", {{"said", hostile}});
    }));
  }
  CHECK(lines(file, "info    node=post path=") ==
        std::vector<std::string>{
            "info    node=post path=/post/courier incarnation=1 delivered hook=17 took=1.5ms"});
  CHECK(lines(file, "warning node=post path=") ==
        std::vector<std::string>{"warning node=post path=/post/courier incarnation=1 a dog "
                                 "said=\"a\\nb\\u001b[31m\\\" level=error \xef\xbf\xbd\\u009b\""});
  CHECK(lines(file, "door").empty());
}

TEST_CASE("as JSON each field has its own key, which none of ours can meet") {
  const tools::scratch place;
  const std::string file = place.path / "log";
  {
    office o{{.file = file, .json = true}};
    REQUIRE(o.in(o.courier, [](const actor_base& me) {
      log(me, hostile,
          {{"level", "mine"},
           {"took", 1500us},
           {"took_ms", 2},
           {"late", true},
           {"said", hostile},
           {"nan", std::numeric_limits<double>::quiet_NaN()},
           {"n", 17}});
    }));
  }
  const auto found = lines(file, R"({"time")");
  REQUIRE(found.size() == 1);
  boost::system::error_code wrong;
  const auto read = boost::json::parse(found[0], wrong);
  REQUIRE_MESSAGE(!wrong, found[0]);
  const std::string as_utf8 = "a\nb\x1b[31m\" level=error \xef\xbf\xbd\xc2\x9b";
  CHECK(read.at("level") == "info");
  CHECK(read.at("node") == "post");
  CHECK(read.at("path") == "/post/courier");
  CHECK(read.at("incarnation") == 1);
  CHECK(std::string_view{read.at("text").as_string()} == as_utf8);
  const boost::json::value fields = {{"level", "mine"}, {"took_ms", 1.5},  {"took_ms_", 2},
                                     {"late", true},    {"said", as_utf8}, {"nan", "nan"},
                                     {"n", 17}};
  CHECK(read.at("fields") == fields);
}

namespace {

void ring_as_runtime(const actor_base& me) {
  detail::log(detail::cell_of::get(me), log_level::info, "rings", {});
}

}  // namespace

TEST_CASE("only the runtime's records about a class are cut short, and they are counted") {
  for (const bool json : {false, true}) {
    const tools::scratch place;
    const std::string file = place.path / "log";
    std::uint64_t left_out = 0;
    {
      office o{{.file = file, .records_per_second = 3, .json = json}};
      REQUIRE(o.in(o.courier, [](const actor_base& me) {
        for (int i = 0; i < 1'000; ++i) ring_as_runtime(me);
        for (int i = 0; i < 100; ++i) log(me, "sleeps");
      }));
      left_out = o.home->metrics().log_left_out;
    }
    const auto rings = lines(file, "rings");
    CHECK(rings.size() + left_out >= 1'000);
    CHECK(left_out > 0);
    CHECK(lines(file, "sleeps").size() == 100);
    const auto end = lines(file, "more records from actors of the class post::courier");
    CHECK(end.size() == 1);
  }
}

TEST_CASE("what was left out of a class is told with its next record") {
  const tools::scratch place;
  const std::string file = place.path / "log";
  office o{{.file = file, .records_per_second = 1, .json = true}};
  const auto until = std::chrono::steady_clock::now() + 60s;
  std::vector<std::string> rings;
  while (rings.size() < 2 && std::chrono::steady_clock::now() < until) {
    REQUIRE(o.in(o.courier, &ring_as_runtime));
    rings = lines(file, R"("text":"rings")");
  }
  REQUIRE(rings.size() == 2);
  CHECK(rings[0].find("left_out") == std::string::npos);
  CHECK(rings[1].find(R"("incarnation":1,"left_out":)") != std::string::npos);
}

TEST_CASE("an actor that is not ready makes its node answer 503, with path and reason") {
  const std::string address = free_address();
  office o{{.level = log_level::off}, [&](node_options& options) { serve(options, address); }};
  const auto health = [&address] { return health_at(address); };
  const auto unready = [](const actor_base& me) { ready(me, false, "fills its cache"); };
  const std::string well = "200 {\"ready\":true,\"reasons\":[]}\n";
  const std::string filling =
      "503 {\"ready\":false,\"reasons\":[\"/post/courier is not ready: fills its cache\"]}\n";
  CHECK(health() == well);
  REQUIRE(o.in(o.courier, unready));
  CHECK(health() == filling);
  REQUIRE(o.in(o.courier, [](const actor_base& me) { ready(me); }));
  CHECK(health() == well);

  // Whatever ends the incarnation ends what it has said, and the next one can say it again.
  REQUIRE(o.in(o.courier, unready));
  CHECK_FALSE(o.in(o.courier, [](const actor_base&) { throw std::runtime_error("a dog"); }));
  REQUIRE(o.in(o.courier, [](const actor_base&) {}));
  CHECK(health() == well);
  REQUIRE(o.in(o.courier, unready));
  CHECK(health() == filling);

  auto top = o.home->find("/post").value();
  CHECK(o.home->outside().ask(top, terminate_child{"courier"}, 60s));
  CHECK(health() == well);
}

TEST_CASE("the log tells of a child that waits, is parked and runs again, and metrics count it") {
  const tools::scratch place;
  const std::string file = place.path / "log";
  std::atomic<bool> road = false;
  {
    node_options o = tools::node_defaults();
    o.name = "post";
    o.workers = 2;
    o.log.file = file;
    node home{o, [&road](children& c) {
                c.add<post::rider>(
                    {.id = "rider",
                     .backoff = {.initial_delay = 1ms, .max_delay = 5ms, .max_attempts = 3},
                     .park = true},
                    &road);
              }};
    REQUIRE(home.start());
    const auto parked = [&home] { return home.metrics().parked; };
    CHECK(tools::eventually_equals(parked, 1));
    road = true;
    CHECK(tools::eventually_equals(parked, 0));
  }
  const auto waits = lines(file, "warning node=post path=/post/rider waits ");
  REQUIRE(waits.size() == 1);
  CHECK(waits[0].find("no road") != std::string::npos);
  CHECK(lines(file, "error   node=post path=/post/rider is parked").size() == 1);
  CHECK(lines(file, "info    node=post path=/post/rider runs again").size() == 1);
}

TEST_CASE("a node is not ready while a child waits for its restart, unless it may be parked") {
  for (const bool park : {false, true}) {
    const std::string address = free_address();
    std::atomic<bool> road = false;
    node_options o;
    o.name = "post";
    o.workers = 2;
    o.log.level = log_level::off;
    serve(o, address);
    node home{
        o, [&](children& c) {
          c.add<post::rider>(
              {.id = "rider", .backoff = {.initial_delay = 1h, .max_delay = 1h}, .park = park},
              &road);
        }};
    REQUIRE(home.start());
    const std::string health = health_at(address);
    if (park) CHECK(health == "200 {\"ready\":true,\"reasons\":[]}\n");
    else
      CHECK_MESSAGE(health.starts_with(R"(503 {"ready":false,"reasons":["/post/rider waits )"),
                    health);
  }
}

TEST_CASE("of very many children that wait for their restart a node names some, in short") {
  const std::string address = free_address();
  node_options o;
  o.name = "post";
  o.workers = 2;
  o.log.level = log_level::off;
  serve(o, address);
  node home{o, [](children& c) {
              for (const bool park : {false, true})
                for (int i = 0; i < 50; ++i)
                  c.add<post::lost>({.id = (park ? "spare-" : "vital-") + std::to_string(i),
                                     .backoff = {.initial_delay = 1h, .max_delay = 1h},
                                     .park = park});
            }};
  REQUIRE(home.start());
  const auto told = [&address](const char* path, const char* what) {
    const auto answer = http::get({.address = address, .path = path, .deadline = 60s});
    REQUIRE(answer);
    CHECK(answer->body.size() < 100'000);
    return boost::json::parse(answer->body).at(what).as_array();
  };
  const std::pair<const char*, boost::json::array> lists[] = {
      {"/post/vital-0 waits ", told("/health/ready", "reasons")},
      {"/post/spare-0 waits ", told("/api/members", "missing")}};
  for (const auto& [first, all] : lists) {
    REQUIRE(all.size() == 21);
    CHECK(std::string_view{all.front().as_string()}.starts_with(first));
    CHECK(all.back() == "30 more children do not run");
  }
}
