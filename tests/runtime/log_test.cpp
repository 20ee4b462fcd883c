// SPDX-License-Identifier: BSD-3-Clause
#include "node_defaults.hpp"
#include "ports.hpp"
#include "process.hpp"
#include "scratch.hpp"

#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>

#include <doctest/doctest.h>

#include <unistd.h>

#include <algorithm>
#include <charconv>
#include <fstream>
#include <stdexcept>
#include <string>
#include <vector>

using namespace coppice;
using namespace std::chrono_literals;

/// Named: compilers spell nameless namespaces in ways of their own.
namespace mill {

struct done {};
struct work {
  bool well;
  using reply = done;
};
struct slip {};  // nobody waits for an answer
class fragile : public actor<work, slip> {
 public:
  void on(const slip&) { throw std::runtime_error("it slipped"); }
  done on(const work& w) {
    if (!w.well) throw std::runtime_error("it broke");
    return {};
  }
};

struct give_up {};
class tired : public actor<give_up> {
 public:
  void on(const give_up&) { stop(exit_reason::failed("no more")); }
};

}  // namespace mill

namespace {

using mill::fragile;
using mill::work;

/// Makes one child crash so often, each crash in its own turn, and waits until it works again.
void crash(node& home, const ref<work>& at, int times) {
  for (int i = 0; i < times;) {
    if (home.outside().offer(at, work{false})) ++i;
    else (void)home.outside().room(at, 30s);
  }
  CHECK(home.outside().room(at, 60s));
  CHECK(home.outside().ask(at, work{true}, 60s));
}

children::builder one_fragile_child(ref<work>& at) {
  return [&at](children& c) {
    c.intensity(1'000'000, 1h);
    at = c.add<fragile>("fragile");
  };
}

std::uint64_t number_before(const std::string& text, std::string_view after,
                            std::string_view from) {
  const auto end = text.find(after);
  if (end == std::string::npos) return 0;
  const auto begin = text.rfind(from, end) + from.size();
  std::uint64_t n = 0;
  std::from_chars(text.data() + begin, text.data() + end, n);
  return n;
}

}  // namespace

// The first one, because it forks.
TEST_CASE("a node whose standard error nobody reads goes on with its work, and ends") {
  tools::process child{[] {
    if (!tools::fill(STDERR_FILENO)) return 1;
    node_options options;
    options.log.records_per_second = 1'000'000;
    ref<work> at;
    node shop{options, one_fragile_child(at)};
    if (!shop.start()) return 2;
    crash(shop, at, 50'000);
    const bool stopped = shop.stop(10s).has_value();
    const node_metrics counted = shop.metrics();
    return !stopped ? 3 : counted.crashes != 50'000 ? 4 : counted.log_dropped == 0 ? 5 : 0;
  }};
  CHECK(child.exit_code() == 0);
}

TEST_CASE("100,000 crashes make a bounded log, and what it left out adds up exactly") {
  const tools::scratch scratch;
  constexpr int crashes = 100'000;
  node_metrics counted;
  std::chrono::steady_clock::duration taken{};
  {
    node_options options = tools::node_defaults();
    options.name = "shop";
    options.log.file = scratch.path / "log";
    ref<work> at;
    node shop{options, one_fragile_child(at)};
    REQUIRE(shop.start());
    const auto begin = std::chrono::steady_clock::now();
    crash(shop, at, crashes);
    taken = std::chrono::steady_clock::now() - begin;
    CHECK(shop.stop(30s));
    counted = shop.metrics();
  }
  CHECK(counted.crashes == crashes);

  std::uint64_t records = 0, left_out = 0, bytes = 0;
  std::ifstream log{scratch.path / "log"};
  for (std::string text; std::getline(log, text);) {
    bytes += text.size() + 1;
    if (text.find(" crash report: ") != std::string::npos) {
      ++records;
      left_out += number_before(text, " similar suppressed)", "(");
    }
    left_out += number_before(text, " more of the kind 'crash' were left out", "node=shop ");
  }
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(taken).count() + 2;
  MESSAGE(records << " records, " << bytes << " bytes in " << seconds << " s");
  CHECK(records > 0);
  CHECK(records <= 20 * static_cast<std::uint64_t>(seconds));
  CHECK(records + left_out == crashes);
  CHECK(bytes < 600 * 3 * (records + 2));
}

TEST_CASE("a log file on a full disk harms nothing") {
  node_options options;
  options.log.file = "/dev/full";
  ref<work> at;
  node shop{options, one_fragile_child(at)};
  REQUIRE(shop.start());
  crash(shop, at, 1'000);
  CHECK(shop.metrics().crashes == 1'000);
  CHECK(shop.stop(30s));
}

TEST_CASE("one crash is one record, of the actor itself with its circumstances") {
  const tools::scratch scratch;
  {
    node_options options = tools::node_defaults();
    options.name = "shop";
    options.log.file = scratch.path / "log";
    ref<work, mill::slip> at;
    node shop{options, [&at](children& c) { at = c.add<fragile>("fragile"); }};
    REQUIRE(shop.start());
    CHECK(shop.outside().offer(at, mill::slip{}));
    CHECK(shop.outside().ask(at, work{true}, 60s));
    CHECK(shop.stop(30s));
    CHECK(shop.metrics().crashes == 1);
    CHECK(shop.metrics().dead_letters[static_cast<std::size_t>(dead_letter_reason::crashed)] == 1);
  }
  const std::string log = scratch.text("log");
  CHECK_MESSAGE(log.find("error   node=shop path=/shop/fragile incarnation=1 "
                         "type=mill::fragile event=mill::slip waiting=") != std::string::npos,
                log);
  CHECK_MESSAGE(log.find(" handled=1 links=0 watchers=0 traps_exits=false crash report: "
                         "crashed: std::runtime_error: it slipped (at /shop/fragile#1); stack: ") !=
                    std::string::npos,
                log);
  CHECK(std::count(log.begin(), log.end(), '\n') == 1);
}

TEST_CASE("the end of a child that did not crash is told by its supervisor") {
  const tools::scratch scratch;
  {
    node_options options = tools::node_defaults();
    options.name = "shop";
    options.log.file = scratch.path / "log";
    ref<mill::give_up> at;
    node shop{options, [&at](children& c) {
                c.intensity(0, 1h);
                at = c.add<mill::tired>("tired");
              }};
    REQUIRE(shop.start());
    CHECK(shop.outside().offer(at, mill::give_up{}));
    CHECK(shop.wait_until_ended(30s));
  }
  const std::string log = scratch.text("log");
  CHECK_MESSAGE(log.find(" node=shop path=/shop/tired incarnation=1 type=mill::tired kind=worker "
                         "restart=permanent shutdown=5000 ms supervisor=/shop child terminated: "
                         "failed: no more") != std::string::npos,
                log);
}

TEST_CASE("a supervisor that gives up says so itself, and nobody repeats it") {
  const tools::scratch scratch;
  {
    node_options options = tools::node_defaults();
    options.name = "shop";
    options.log.file = scratch.path / "log";
    ref<work, mill::slip> at;
    node shop{options, [&at](children& c) {
                c.supervise("mill", [&at](children& below) {
                  below.intensity(0, 1h);
                  const auto added = below.add<fragile>("fragile");
                  if (!at) at = added;  // the same after a restart, when others read it
                });
              }};
    REQUIRE(shop.start());
    CHECK(shop.outside().offer(at, mill::slip{}));
    const auto until = std::chrono::steady_clock::now() + 60s;
    while (!shop.outside().ask(at, work{true}, 60s))  // it is refused while the mill is restarted
      REQUIRE(std::chrono::steady_clock::now() < until);
    CHECK(shop.stop(30s));
    CHECK(shop.metrics().exhausted == 1);
  }
  const std::string log = scratch.text("log");
  CHECK_MESSAGE(log.find(" path=/shop/mill child=fragile supervisor gives up: exhausted: ") !=
                    std::string::npos,
                log);
  CHECK_MESSAGE(std::count(log.begin(), log.end(), '\n') == 2, log);  // and the crash
}

TEST_CASE("the next record that gets through says how many were dropped before it") {
  const tools::scratch scratch;
  tools::named_pipe pipe{scratch.path / "log"};
  node_options options;
  options.log.file = scratch.path / "log";
  node_log log{options};
  while (log.metrics().log_dropped < 3) log.info(std::string(2'000, 'x'));
  log.info("the fourth");
  CHECK(pipe.read("\n", 1'500));
  log.info("there is room again");
  CHECK(pipe.read(" warning node=node 4 records before this one were dropped: "));
  CHECK(pipe.read(" info    node=node there is room again\n"));
}

TEST_CASE("what the log has counted stands in the metrics under its name") {
  const tools::scratch scratch;
  node_options options;
  options.log.file = scratch.path / "log";
  node_log log{options};
  log.on_stall({"/shop/till", "order", 200ms});
  std::vector<http::metric> all;
  http::append(node_counters, log.metrics(), all);
  const std::string text = http::to_prometheus(all);
  CHECK(text.find("# HELP coppice_stalls_total Handlers that ran for longer than the stall limit.\n"
                  "# TYPE coppice_stalls_total counter\ncoppice_stalls_total 1\n") !=
        std::string::npos);
  CHECK(text.find("\ncoppice_log_records_dropped_total 0\n") != std::string::npos);
  CHECK(text.find("\ncoppice_log_write_errors_total 0\n") != std::string::npos);
}

TEST_CASE("a record says what to do about it where that is known") {
  const tools::scratch scratch;
  node_options options;
  options.log.file = scratch.path / "log";
  {
    node_log log{options};
    log.on_dead_letter({dead_letter_reason::unknown_event, "order", "/shop", 0, "give it a name"});
    log.on_dead_letter({dead_letter_reason::gone, "order", "/shop", 3, {}});
    log.on_dead_letter({dead_letter_reason::unconfirmed, {}, {}, 0, {}});
    log.on_dead_letter({dead_letter_reason::unconfirmed, "order", "/shop", 0, {}});
    log.on_missing_worker("no memory");
  }
  const std::string text = scratch.text("log");
  CHECK(text.find(" path=/shop dead letter: unconfirmed event=order: it was not sent, although its "
                  "sender's state may have been committed\n") != std::string::npos);
  CHECK(text.find(" path=- dead letter: unconfirmed event=-: it is unknown whether this one-way "
                  "message was delivered\n") != std::string::npos);
  CHECK_MESSAGE(text.find(" warning node=node path=/shop dead letter: unknown_event event=order: "
                          "give it a name\n") != std::string::npos,
                text);
  CHECK(text.find(" dead letter: gone event=order (3 similar suppressed)\n") != std::string::npos);
  CHECK(text.find(" cannot start a spare worker for a blocked one: no memory\n") !=
        std::string::npos);
}

TEST_CASE("what strangers make HTTP say, and what is no warning, leave room for a warning") {
  const tools::scratch scratch;
  node_options options;
  options.log.file = scratch.path / "log";
  options.log.records_per_second = 2;
  {
    node_log log{options};
    for (int i = 0; i < 100; ++i) {
      log.http("10.0.0.9:4711 was refused: it does not speak TLS");
      log.remark(cluster_options::weight::info, "node gamma is up");
    }
    log.remark(cluster_options::weight::warning, "node beta is unreachable");
    log.close();
  }
  std::ifstream log{scratch.path / "log"};
  int warnings = 0, others = 0;
  for (std::string text; std::getline(log, text);)
    ++(text.find("node beta is unreachable") == std::string::npos ? others : warnings);
  CHECK(warnings == 1);
  CHECK(others < 20);
}

// Lines about those who were refused left no room for the line about the one who was not.
TEST_CASE("a broker's certificate that is of no use is told in the log") {
  const tools::scratch scratch;
  cluster_config config;
  config.cluster.name = "shop";
  config.tls.insecure = true;
  config.nodes.push_back({.name = "alpha", .address = "unix:" + (scratch.path / "alpha").string()});
  config.queues.push_back({.name = "plain", .url = "amqp://127.0.0.1"});
  config.queues.push_back({.name = "wrong", .url = "amqp://127.0.0.1"});
  config.queues.back().certificate = config.queues.back().key = "alpha.pem";
  node_options options;
  options.config = std::make_shared<const cluster_config>(config);
  options.name = "shop";
  options.node = "alpha";
  options.log.file = scratch.path / "log";
  {
    ref<work> at;
    node shop{options, one_fragile_child(at)};
    REQUIRE(shop.start());
    for (const char* queue : {"plain", "wrong"})  // which connects with nobody yet
      CHECK(detail::queue_registry::of(detail::core_of(shop.system())).open_broker(queue));
    CHECK(shop.stop(30s));
  }
  std::ifstream log{scratch.path / "log"};
  const std::string all{std::istreambuf_iterator<char>{log}, {}};
  CHECK(all.find("queue.wrong: `certificate` is ignored") != std::string::npos);
  CHECK(all.find("queue.plain") == std::string::npos);
}

TEST_CASE("what an admin has changed is in the log, however many were refused just before") {
  const tools::scratch scratch;
  const auto file = [&](const char* name, const std::string& text) {
    const auto path = scratch.path / name;
    std::ofstream{path} << text;
    std::filesystem::permissions(path, std::filesystem::perms::owner_read);
    return path.string();
  };
  const std::string address = test_ports::free_address();
  file("token", "s3cret\n");
  const std::string meets = "unix:" + (scratch.path / "alpha").string();
  const std::string cluster = file("cluster.toml", R"(
[cluster]
name = "shop"
[tls]
insecure = true
[[node]]
name = "alpha"
address = ")" + meets + R"("
http_token = "file:token"
http = ")" + address + "\"\n");
  node_options options;
  options.config = std::make_shared<const cluster_config>(read_config(cluster).value());
  options.name = "shop";
  options.node = "alpha";
  options.log.file = scratch.path / "log";
  options.log.records_per_second = 1;
  ref<work> at;
  node shop{options, one_fragile_child(at)};
  REQUIRE(shop.start());
  const auto kill = [&](const char* token) {
    const http::call to{.address = address, .path = "/api/kill", .token = token};
    return http::post(to, R"({"path":"/shop/fragile"})").value().status;
  };
  for (int i = 0; i < 5; ++i) CHECK(kill("guessed") == 401);
  CHECK(kill("s3cret") == 200);
  CHECK(shop.stop(30s));
  std::ifstream log{scratch.path / "log"};
  int done = 0, refused = 0;
  for (std::string text; std::getline(log, text);) {
    if (text.find(" audit: kill /shop/fragile asked for by 127.0.0.1:") != std::string::npos &&
        text.ends_with(": done"))
      ++done;
    if (text.find(": not allowed: no valid token") != std::string::npos) ++refused;
  }
  CHECK(done == 1);
  CHECK(refused > 0);
}

TEST_CASE("the handlers that a crashing process has halted do not count as stalled") {
  const tools::scratch scratch;
  node_options options;
  options.log.file = scratch.path / "log";
  node_log log{options};
  log.ignore_stalls_for(1h);
  log.on_stall({"/shop/till", "order", 200ms});
  CHECK(log.metrics().stalls == 0);
  log.ignore_stalls_for(0ms);
  log.on_stall({"/shop/till", "order", 200ms});
  CHECK(log.metrics().stalls == 1);
}
