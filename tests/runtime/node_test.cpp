// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <atomic>
#include <cstdlib>
#include <memory>
#include <stdexcept>
#include <string>
#include <thread>

#include "eventually.hpp"
#include "ports.hpp"
#include "process.hpp"

using namespace coppice;
using namespace std::chrono_literals;
using tools::eventually;

namespace {

struct doubled {
  int n;
};
struct twice {
  int n;
  using reply = doubled;
};
class calculator : public actor<twice> {
 public:
  doubled on(const twice& t) { return {t.n * 2}; }
};

class refuses_to_start : public actor<twice> {
 public:
  void started() { throw std::runtime_error("no ink"); }
  doubled on(const twice& t) { return {t.n}; }
};

class throws_when_made : public actor<twice> {
 public:
  throws_when_made() { throw std::runtime_error("no paper"); }
  doubled on(const twice& t) { return {t.n}; }
};

struct block {};
class blocker : public actor<block> {
 public:
  /// For ever: this is what no supervisor can mend.
  void on(const block&) {
    blocked = true;
    blocked.notify_all();
    for (;;) std::this_thread::sleep_for(1h);
  }
  /// A stop would overtake an event that is not in hand yet.
  static void wait() { blocked.wait(false); }

 private:
  static inline std::atomic<bool> blocked = false;
};

/// Does not return before it may.
class waiter : public actor<block> {
 public:
  explicit waiter(std::atomic<bool>* go_on) : go_on_(go_on) {}
  void on(const block&) { go_on_->wait(false); }

 private:
  std::atomic<bool>* go_on_;
};

node_options quiet(std::string name = "shop") {
  node_options o;
  o.name = std::move(name);
  o.workers = 2;
  o.log.level = log_level::off;
  return o;
}

/// The only node of a cluster, with HTTP on a free port.
node_options with_http(std::string address) {
  cluster_config config;
  config.cluster.name = "shop";
  config.tls.insecure = true;
  config.nodes = {
      {.name = "alpha", .address = std::move(address), .http = test_ports::free_address()}};
  node_options o = quiet();
  o.config = std::make_shared<const cluster_config>(std::move(config));
  o.node = "alpha";
  return o;
}

std::string get(const node_options& from, const std::string& path) {
  const auto answer = http::get({.address = from.config->nodes[0].http, .path = path});
  return answer ? std::to_string(answer->status) + ' ' + answer->body : answer.error().message();
}

std::string start_error(children::builder build) {
  node shop{quiet(), std::move(build)};
  const auto up = shop.start();
  return up ? std::string{"it has started"} : to_string(up.error().why());
}

}  // namespace

TEST_CASE("a node starts its tree, answers, and stops it") {
  ref<twice> at;
  node shop{quiet(), [&](children& c) { at = c.add<calculator>("calculator"); }};
  REQUIRE(shop.start());
  CHECK(at.path() == "/shop/calculator");
  CHECK(shop.outside().ask(at, twice{21}, 5s).value().n == 42);
  CHECK_FALSE(shop.ended());
  const tree_node tree = shop.tree();
  REQUIRE(tree.children.size() == 1);
  CHECK(tree.children[0].state == "running");
  CHECK(shop.stop(10s));
  REQUIRE(shop.ended());
  CHECK(shop.ended()->clean());
}

TEST_CASE("a node is started once and stopped once") {
  node shop{quiet(), [](children& c) { c.add<calculator>("calculator"); }};
  REQUIRE(shop.start());
  CHECK(shop.start().error().message() == "invalid: a node can be started only once");
  CHECK(shop.stop(10s));
  CHECK(shop.stop(10s).error().message() == "invalid: a node can be stopped only once");
}

// On the thread of the node's links it would have been an abort.
TEST_CASE("a handler that stops its own node is refused, and the node goes on") {
  struct stopped_by {
    std::string outcome;
  };
  struct stop_it {
    using reply = stopped_by;
  };
  struct hasty : actor<stop_it> {
    explicit hasty(std::unique_ptr<node>* whole) : whole_(whole) {}
    stopped_by on(const stop_it&) { return {(*whole_)->stop(1s).error().message()}; }
    std::unique_ptr<node>* whole_;
  };
  ref<stop_it> at;
  std::unique_ptr<node> shop;
  shop = std::make_unique<node>(quiet(), [&](children& c) { at = c.add<hasty>("hasty", &shop); });
  REQUIRE(shop->start());
  for (int i = 0; i < 2; ++i) {
    const auto said = shop->outside().ask(at, stop_it{}, 10s);
    REQUIRE(said);
    CHECK_MESSAGE(said->outcome.starts_with("cycle: a handler cannot stop its own node"),
                  said->outcome);
  }
  CHECK(shop->stop(10s));
}

TEST_CASE("a node is ready while a handler takes long, and lives until no worker is left") {
  node_options options = with_http("127.0.0.1:0");
  options.workers = 2;
  options.spare_workers = 0;
  options.stall_limit = 50ms;
  options.stuck_limit = 200ms;
  std::atomic<bool> go_on{false};
  ref<block> at[2];
  node shop{options, [&](children& c) {
              for (const int i : {0, 1}) at[i] = c.add<waiter>("door-" + std::to_string(i), &go_on);
            }};
  REQUIRE(shop.start());
  shop.outside().send(at[0], block{});
  REQUIRE(eventually([&] {
    const auto stalls = shop.system().stalls();
    return !stalls.empty() && stalls[0].running >= options.stuck_limit;
  }));
  CHECK(get(options, "/health/ready") == "200 {\"ready\":true,\"reasons\":[]}\n");
  CHECK(get(options, "/health/live") == "200 {\"live\":true}\n");

  shop.outside().send(at[1], block{});
  CHECK(eventually([&] {
    return get(options, "/health/live")
        .starts_with(
            "503 {\"live\":false,\"reasons\":[\"no worker is left, a handler does not "
            "return: /shop/door-");
  }));
  CHECK(get(options, "/health/ready").starts_with("503 {\"ready\":false,\"reasons\":[\"no w"));
  go_on = true;
  go_on.notify_all();
  CHECK(tools::eventually_equals([&] { return get(options, "/health/live"); },
                                 "200 {\"live\":true}\n"));
  CHECK(get(options, "/health/ready") == "200 {\"ready\":true,\"reasons\":[]}\n");
  CHECK(shop.stop(10s));
}

TEST_CASE("a node does not live while a killed actor sits in its handler") {
  node_options options = with_http("127.0.0.1:0");
  options.exit_when_stuck = false;
  std::atomic<bool> go_on{false};
  ref<block> at;
  node shop{options, [&](children& c) {
              c.spec().stuck_limit = 50ms;
              at = c.add<waiter>({.id = "door", .shutdown = 50ms}, &go_on);
            }};
  REQUIRE(shop.start());
  shop.outside().send(at, block{});
  const auto says = [&options](const std::string& begin) {
    return [&options, begin] { return get(options, "/health/live").starts_with(begin); };
  };
  REQUIRE(eventually([&] { return !shop.system().stalls().empty(); }));
  const auto top = shop.find("/shop").value();
  std::thread kills{[&] { (void)shop.outside().ask(top, terminate_child{"door"}, 1min); }};
  CHECK(eventually(
      says("503 {\"live\":false,\"reasons\":[\"killed, and does not return from its handler: "
           "/shop/door, for ")));
  go_on = true;
  go_on.notify_all();
  CHECK(eventually(says("200 {\"live\":true}\n")));
  kills.join();
  CHECK(shop.stop(10s));
}

TEST_CASE("a node without a tree says so to who asks for it, and who would follow it") {
  // It cannot listen there, and stays what a node is before its tree: one that serves HTTP.
  const node_options options = with_http("unix:/nowhere/alpha");
  node shop{options, [](children&) {}};
  REQUIRE_FALSE(shop.start());
  const std::string none = "409 {\"error\":\"the tree has not been started; try again later\"}\n";
  CHECK(get(options, "/api/tree") == none);
  CHECK(get(options, "/api/tree/follow") == none);
  CHECK(get(options, "/health/ready") ==
        "503 {\"ready\":false,\"reasons\":[\"the tree has not been started\"]}\n");
}

TEST_CASE("a node's actors have as many threads of their own as its options allow") {
  for (const unsigned allowed : {1U, 2U}) {
    node_options options = quiet();
    options.own_threads = allowed;
    node shop{options, [](children& c) {
                c.add<calculator>({.id = "first", .own_thread = true});
                c.add<calculator>({.id = "second", .own_thread = true});
              }};
    CHECK(shop.start().has_value() == (allowed == 2));
  }
}

TEST_CASE("a node's actors wait for as many answers as its options allow") {
  struct greedy : actor<block> {
    greedy(ref<twice> of, std::atomic<int>* answered, std::atomic<int>* refused)
        : of_(std::move(of)), answered_(answered), refused_(refused) {}
    void on(const block&) {
      for (int i = 0; i < 3; ++i)
        ask(of_, twice{i}, 20s).then([this](result<doubled> a) { ++(a ? *answered_ : *refused_); });
    }
    ref<twice> of_;
    std::atomic<int>*answered_, *refused_;
  };
  std::atomic<int> answered{0}, refused{0};
  node_options options = quiet();
  options.pending_asks = 2;
  ref<block> at;
  node shop{options, [&](children& c) {
              const auto of = c.add<calculator>("calculator");
              at = c.add<greedy>("greedy", of, &answered, &refused);
            }};
  REQUIRE(shop.start());
  shop.outside().send(at, block{});
  CHECK(eventually([&] { return answered == 2 && refused == 1; }));
}

TEST_CASE("a file bounds a node's actors unless the program has said how") {
  for (const bool own : {false, true}) {
    node_options options = with_http("127.0.0.1:0");
    cluster_config file = *options.config;
    file.actors.own_threads = 1;
    options.config = std::make_shared<const cluster_config>(std::move(file));
    if (own) options.own_threads = 2;
    node shop{options, [](children& c) {
                c.add<calculator>({.id = "first", .own_thread = true});
                c.add<calculator>({.id = "second", .own_thread = true});
              }};
    CHECK(shop.start().has_value() == own);
  }
}

TEST_CASE("a node waits for ever if that is asked of it") {
  constexpr auto for_ever = std::chrono::milliseconds::max();
  node_options options = quiet();
  options.start_deadline = for_ever;
  ref<twice> at;
  node shop{options, [&](children& c) { at = c.add<calculator>("calculator"); }};
  REQUIRE(shop.start());
  CHECK(shop.tree(for_ever).children.size() == 1);
  std::atomic<bool> waits{false};
  std::thread stops{[&] {
    waits.wait(false);
    CHECK(shop.stop(for_ever));
  }};
  CHECK_FALSE(shop.ended());
  waits = true;
  waits.notify_all();
  CHECK(shop.wait_until_ended(for_ever).has_value());
  stops.join();
}

namespace {

std::unique_ptr<node> global;  // destroyed behind the thread-local data of the main thread

}  // namespace

TEST_CASE("a node that is a global ends with the process") {
  tools::process child{[]() -> int {
    ref<twice> at;
    global = std::make_unique<node>(quiet(), [&](children& c) {
      for (int i = 0; i < 100; ++i) at = c.add<calculator>(std::to_string(i));
    });
    if (!global->start() || global->outside().ask(at, twice{21}, 20s).value().n != 42) return 2;
    std::exit(7);
  }};
  CHECK(child.exit_code() == 7);
}

TEST_CASE("a node may be destroyed by another thread than the one that made it") {
  ref<twice> at;
  std::unique_ptr<node> shop;
  std::thread{[&] {
    shop =
        std::make_unique<node>(quiet(), [&](children& c) { at = c.add<calculator>("calculator"); });
    REQUIRE(shop->start());
  }}.join();
  CHECK(shop->outside().ask(at, twice{21}, 20s).value().n == 42);
  std::thread{[&] { shop.reset(); }}.join();
}

TEST_CASE("a node that was never started stops at once, and its destructor does nothing") {
  {
    node shop{quiet(), [](children&) {}};
  }
  node shop{quiet(), [](children&) {}};
  CHECK(shop.stop(10s));
  CHECK_FALSE(shop.ended());
  CHECK(shop.tree().children.empty());
}

TEST_CASE("a child that cannot start fails the node's start, which names it and why") {
  const auto text = start_error([](children& c) {
    c.add<calculator>("calculator");
    c.supervise("printing", [](children& p) { p.add<refuses_to_start>("printer"); });
  });
  CHECK_MESSAGE(text.find("/shop/printing/printer") != std::string::npos, text);
  CHECK_MESSAGE(text.find("std::runtime_error: no ink") != std::string::npos, text);
}

TEST_CASE("a factory that throws fails the node's start, which names the child and why") {
  const auto text = start_error([](children& c) { c.add<throws_when_made>("printer"); });
  CHECK_MESSAGE(text.find("/shop/printer") != std::string::npos, text);
  CHECK_MESSAGE(text.find("std::runtime_error: no paper") != std::string::npos, text);
}

TEST_CASE("a builder that throws fails the node's start with what it threw") {
  const auto text = start_error([](children&) { throw std::runtime_error("no plan"); });
  CHECK_MESSAGE(text.find("because std::runtime_error: no plan") != std::string::npos, text);
}

TEST_CASE("two children with one id fail the node's start with a sentence") {
  const auto text = start_error([](children& c) {
    c.add<calculator>("calculator");
    c.add<calculator>("calculator");
  });
  CHECK_MESSAGE(text.find("two children have the id 'calculator'; ids are unique among siblings") !=
                    std::string::npos,
                text);
}

TEST_CASE("a wrong name of the node is an error of its start") {
  node shop{quiet("a/b"), [](children&) {}};
  const auto up = shop.start();
  REQUIRE_FALSE(up);
  CHECK(up.error().code() == errc::invalid);
}

TEST_CASE("stop returns within its deadline although a handler blocks, and names its path") {
  tools::process child{[] {
    ref<block> at;
    node_options options = quiet();
    options.log.level = log_level::info;
    node shop{options, [&](children& c) {
                c.add<calculator>("calculator");
                at = c.add<blocker>("printer");
              }};
    if (!shop.start()) return 1;
    shop.outside().send(at, block{});
    blocker::wait();
    const auto begin = std::chrono::steady_clock::now();
    const auto stopped = shop.stop(2s);
    const auto taken = std::chrono::steady_clock::now() - begin;
    std::printf("%s\n", stopped ? "stopped" : stopped.error().message().c_str());
    std::printf("%s\n", taken < 10s ? "in time" : "late");
    std::fflush(stdout);
    ::_exit(3);
  }};
  CHECK(child.exit_code() == 3);
  const std::string& said = child.output();
  CHECK_MESSAGE(said.find("timeout: did not return from a handler by the deadline: /shop/printer\n"
                          "in time\n") != std::string::npos,
                said);
  CHECK_MESSAGE(said.find("stuck at shutdown: /shop/printer did not return from a handler within "
                          "the deadline of 2000 ms") != std::string::npos,
                said);
}

TEST_CASE("a node of a cluster leaves a blocking handler behind too, its links and HTTP ended") {
  const node_options options = with_http("127.0.0.1:0");
  tools::process child{[&] {
    ref<block> at;
    node shop{options, [&](children& c) { at = c.add<blocker>("printer"); }};
    if (!shop.start()) return 1;
    shop.outside().send(at, block{});
    blocker::wait();
    const auto stopped = shop.stop(1s);
    std::printf("%s\n", stopped ? "stopped" : stopped.error().message().c_str());
    std::fflush(stdout);
    ::_exit(get(options, "/health/live").starts_with("200") ? 4 : 3);
  }};
  CHECK(child.exit_code() == 3);
  CHECK_MESSAGE(child.output().find("deadline: /shop/printer") != std::string::npos,
                child.output());
}

TEST_CASE("a node destroyed beside a blocking handler leaves the process with code 70") {
  for (const bool stopped_before : {false, true}) {
    tools::process child{[stopped_before] {
      ref<block> at;
      node_options options = quiet();
      options.stop_deadline = 1s;
      node shop{options, [&](children& c) { at = c.add<blocker>("printer"); }};
      if (!shop.start()) return 1;
      shop.outside().send(at, block{});
      blocker::wait();
      return stopped_before && shop.stop(1s) ? 2 : 0;
    }};
    CHECK(child.exit_code() == 70);
  }
}

TEST_CASE("a child that outlasts its kill by the stuck limit ends the process with code 70") {
  tools::process child{[] {
    ref<block> at;
    node_options options = quiet();
    options.log.level = log_level::info;
    node shop{options, [&](children& c) {
                c.spec().stuck_limit = 300ms;
                at = c.add<blocker>({.id = "printer", .shutdown = 100ms});
              }};
    if (!shop.start()) return 1;
    shop.outside().send(at, block{});
    blocker::wait();
    (void)shop.stop(20s);
    return 0;
  }};
  CHECK(child.exit_code() == 70);
  CHECK_MESSAGE(
      child.output().find("path=/shop/printer is stuck: it was told to stop, or "
                          "killed, and has not ended within the stuck limit; a C++ "
                          "thread cannot be killed: exiting with code 70") != std::string::npos,
      child.output());
}
