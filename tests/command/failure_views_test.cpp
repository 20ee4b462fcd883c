// SPDX-License-Identifier: BSD-3-Clause
// Provokes each kind of failure on a real node, and looks for it in each view.
#include <coppice/actors/detail/failure_type_private.hpp>
#include <coppice/actors/detail/payload_hash.hpp>
#include <coppice/actors/retry.hpp>
#include <coppice/runtime/base/unique_fd_private.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/command/deploy/watch_rules.hpp>
#include <coppice/runtime/command/status.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/wire/certificates.hpp>

#include <doctest/doctest.h>

#include <netinet/in.h>
#include <sys/socket.h>

#include <array>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "dashboard/shop_cluster.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct order {
  static constexpr std::string_view name = "shop.order";
  std::string outcome;
  std::string via{};  ///< how the receiver passes it on to itself
  static constexpr auto key = &order::outcome;
  using reply = done;
};

result<done> outcome_of(const order& x) {
  if (x.outcome == "throw") throw std::runtime_error{"out of ink"};
  if (x.outcome == "later") return retry_later("the bank\nis closed");
  return fail("sold out");
}

struct teller : actor<order> {
  explicit teller(const std::atomic<bool>* fails_to_start = nullptr) {
    if (fails_to_start && *fails_to_start) throw std::runtime_error{"no such zone"};
  }
  void on(const order& x, reply_slot<done> slot) {
    if (x.via.empty()) return slot.answer(outcome_of(x));
    send_after(1ms, order{x.outcome});
    slot.answer(done{});
  }
};

struct slow_teller : actor<order> {
  task<result<done>> on(const order& x) {
    auto moment = pause(1ms);
    co_await moment;
    co_return outcome_of(x);
  }
};

struct total {
  int cents = 0;
};
class booking : public durable<total, order> {
 public:
  explicit booking(const ref<order>* group) : group_(*group) {}
  result<done> on(const order& x) {
    if (x.via.empty()) return outcome_of(x);
    if (x.via == "inbox") deliver(*this, group_, order{x.outcome});
    else if (x.via == "timer") send_after(1ms, order{x.outcome});
    else remind_after(*this, "due", 1ms, order{x.outcome});
    return done{};
  }

 private:
  const ref<order>& group_;
};

struct broken_terminal : actor<tcp::frame> {
  explicit broken_terminal(const tcp::accepted&) { throw std::runtime_error{"no such\nterminal"}; }
  void on(const tcp::frame&) {}
};

unique_fd connect_to(const std::string& address) {
  unique_fd socket{::socket(AF_INET, SOCK_STREAM, 0)};
  const auto port = static_cast<std::uint16_t>(std::stoi(address.substr(address.find(':') + 1)));
  const sockaddr_in to{AF_INET, htons(port), {htonl(INADDR_LOOPBACK)}, {}};
  REQUIRE(::connect(socket.get(), reinterpret_cast<const sockaddr*>(&to), sizeof to) == 0);
  return socket;
}

using kind_counts = std::map<std::string, int>;

/// One node, which retries nothing within a test, except the starts of `fragile`.
struct failing_shop {
  failing_shop() {
    cluster.config.nodes.resize(1);
    alpha = &cluster.start("alpha", [this](children& top) {
      constexpr retry_options once{1h, 1h, 5};
      plain = top.add<teller>("teller");
      jobs = top.queue({.id = "jobs", .retry = once}, plain);
      slow = top.add<slow_teller>("slow");
      slow_jobs = top.queue({.id = "slow-jobs", .retry = once}, slow);
      bookings = top.keyed<booking>({.id = "bookings", .inbox = {.retry = once}}, &bookings);
      broken = top.keyed<teller>({.id = "broken", .child = {.backoff = once}}, &fails_to_start);
      fragile = top.keyed<teller>({.id = "fragile", .child = {.backoff = {1ms, 20ms, 100'000}}},
                                  &fails_to_start);
      rejecting =
          top.add<teller>({.id = "rejecting", .reject_while_restarting = true, .backoff = once});
      http::routes api;
      api.post<order>("/orders", plain);
      api.socket<order>("/socket", plain);
      top.add<http::listener>("listener", http::listener_options{address},
                              top.add<http::router>("api", api));
      top.add<tcp::listener>("port", tcp::listener_options{tcp_address},
                             top.dynamic<broken_terminal, tcp::accepted>("terminals"));
    });
  }

  void ask(const ref<order>& to, const order& x) const {
    static_cast<void>(alpha->outside().ask(to, x, 60s));
  }
  void activate(const ref<order>& group) const { alpha->outside().send(group, order{"error"}); }
  void post(const std::string& outcome) const {
    REQUIRE(http::post({.address = address, .path = "/orders", .deadline = 60s}, json_of(outcome)));
  }
  void send_frame(const std::string& outcome) const {
    const unique_fd socket = connect_to(address);
    const auto exchange = [&socket](const std::string& bytes) {
      std::array<char, 1'000> answer{};
      REQUIRE(::send(socket.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL) > 0);
      REQUIRE(::recv(socket.get(), answer.data(), answer.size(), 0) > 0);
    };
    exchange(
        "GET /socket HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
        "Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\n\r\n");
    const std::string text = json_of(outcome);
    exchange(std::string{'\x81', static_cast<char>(0x80 + text.size()), 0, 0, 0, 0} + text);
  }
  void ask_during_restart() const {
    ask(rejecting, {"throw"});
    REQUIRE(tools::eventually([this] { return alpha->metrics().restarts == 1; }));
    ask(rejecting, {"error"});
  }
  void retry_failed_job() const {
    ask(jobs, {"error"});
    REQUIRE(tools::eventually([this] { return counts().contains("delivery"); }));
    REQUIRE(http::post(cluster.call("alpha", "/api/waiting/retry"), R"({"queue":"jobs"})"));
  }
  void ask_quarantined() const {
    const order poison{"error"};
    detail::crash_registry& crashes = cluster_shell_access::of(alpha->cluster()).crashes();
    crashes.add({.id = 1,
                 .node = "alpha",
                 .build = crashes.own().build,
                 .signal = "SIGSEGV",
                 .blamed = {"/shop/teller", "", "shop.order", detail::payload_hash(poison)}},
                false);
    ask(plain, poison);
  }

  std::string metrics() const { return http::get(cluster.call("alpha", "/metrics")).value().body; }
  /// Those that are not zero.
  kind_counts counts() const {
    constexpr std::string_view series = "coppice_failures_total{kind=\"";
    kind_counts all;
    std::istringstream lines{metrics()};
    for (std::string line; std::getline(lines, line);)
      if (line.starts_with(series) && !line.ends_with(" 0"))
        all[line.substr(series.size(), line.rfind('"') - series.size())] =
            std::stoi(line.substr(line.rfind(' ')));
    return all;
  }
  command::node_row row() const { return command::look_at_all(cluster.config).at(0); }
  std::string status() const { return command::status_table({row()}); }
  std::string final_log() {
    REQUIRE(alpha->stop(60s));
    return cluster.folder.text("alpha.log");
  }

  static std::string json_of(const std::string& outcome) {
    return R"({"via":"","outcome":")" + outcome + "\"}";
  }

  std::atomic<bool> fails_to_start{true};
  const std::string address = test_ports::free_address();
  const std::string tcp_address = test_ports::free_address();
  tools::shop_cluster cluster;
  node* alpha = nullptr;
  ref<order> plain, slow, jobs, slow_jobs, bookings, broken, fragile, rejecting;
};

struct failure_case {
  std::string_view name;
  void (*provoke)(failing_shop&);
  kind_counts counts;
  std::string cause;
  int held_against_build = 0;  ///< by the watch of `coppice restart`
  bool is_logged = true, is_shown = true;
};

std::vector<failure_case> failure_cases() {
  using shop = failing_shop;
  // clang-format off
  return {
      {"exception in a request", [](shop& s) { s.ask(s.plain, {"throw"}); },
       {{"crash", 1}}, "out of ink", 1},
      {"exception in a timer", [](shop& s) { s.ask(s.plain, {"throw", "timer"}); },
       {{"crash", 1}}, "out of ink", 1},
      {"exception in a frame", [](shop& s) { s.send_frame("throw"); },
       {{"crash", 1}, {"frame", 1}}, "out of ink", 2},
      {"exception in a queue's consumer", [](shop& s) { s.ask(s.jobs, {"throw"}); },
       {{"delivery_crash", 1}, {"delivery", 1}}, "out of ink", 1},
      {"exception in a consumer's coroutine", [](shop& s) { s.ask(s.slow_jobs, {"throw"}); },
       {{"delivery_crash", 1}, {"delivery", 1}}, "out of ink", 1},
      {"exception in an inbox", [](shop& s) { s.ask(s.bookings, {"throw", "inbox"}); },
       {{"delivery_crash", 1}, {"delivery", 1}}, "out of ink", 1},
      {"exception in a reminder", [](shop& s) { s.ask(s.bookings, {"throw", "reminder"}); },
       {{"delivery_crash", 1}, {"reminder", 1}}, "out of ink", 1},
      {"error in a request", [](shop& s) { s.post("error"); },
       {{"error_reply", 1}}, "sold out", 0, false, false},
      {"error in a frame", [](shop& s) { s.send_frame("error"); },
       {{"error_reply", 1}}, "sold out", 0, false, false},
      {"error in a delivery", [](shop& s) { s.ask(s.jobs, {"error"}); },
       {{"delivery", 1}}, "sold out", 1},
      {"error in a reminder", [](shop& s) { s.ask(s.bookings, {"error", "reminder"}); },
       {{"reminder", 1}}, "sold out", 1},
      {"error in a timer", [](shop& s) { s.ask(s.bookings, {"error", "timer"}); },
       {{"one_way_error", 1}}, "sold out"},
      {"error in a one-way message", [](shop& s) { s.activate(s.slow); },
       {{"one_way_error", 1}}, "sold out"},
      {"retry_later in a request", [](shop& s) { s.ask(s.bookings, {"later"}); },
       {{"retry_later", 1}}, "is closed"},
      {"retry_later over HTTP", [](shop& s) { s.post("later"); },
       {{"retry_later", 1}, {"response", 1}}, "status 503", 1},
      {"retry_later in a frame", [](shop& s) { s.send_frame("later"); },
       {{"retry_later", 1}, {"frame", 1}}, "status 503: the bank", 1},
      {"retry_later in a delivery", [](shop& s) { s.ask(s.jobs, {"later"}); },
       {{"postponed", 1}}, "is closed"},
      {"error in an extra retry", [](shop& s) { s.retry_failed_job(); },
       {{"delivery", 1}, {"extra_retry", 1}}, "an extra retry has failed", 1},
      {"failed start", [](shop& s) { s.activate(s.broken); },
       {{"start", 1}}, "no such zone", 1},
      {"failed start of a connection", [](shop& s) { connect_to(s.tcp_address); },
       {{"connection", 1}}, "a TCP connection has failed", 1},
      {"refusal", [](shop& s) { s.ask_during_restart(); },
       {{"crash", 1}, {"refusal", 1}}, "is being restarted", 1, false},
      {"quarantine", [](shop& s) { s.ask_quarantined(); },
       {{"quarantine", 1}}, "refused work: the message is quarantined"},
  };
  // clang-format on
}

bool mentions(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

void check_counters(const failing_shop& shop, kind_counts n) {
  const int crashes = n["crash"] + n["delivery_crash"];
  CHECK(shop.alpha->metrics().crashes == crashes);
  CHECK(shop.alpha->metrics().start_errors == n["start"]);
  CHECK(tools::eventually_equals([&] { return shop.row().restarts; }, crashes));
  const tools::json_answer overview = shop.cluster.get("alpha", "cluster");
  const std::string counters = "/nodes/0/summary/counters/";
  CHECK(overview[counters + "crashes"] == crashes);
  CHECK(overview[counters + "http_errors"] == n["response"] + n["frame"]);
  CHECK(overview[counters + "other_failures"] ==
        n["start"] + n["retry_later"] + n["delivery"] + n["reminder"] + n["postponed"] +
            n["refusal"] + n["quarantine"] + n["one_way_error"] + n["connection"]);
}

double failures_seen_by_watch(const failing_shop& shop) {
  const command::watched_counters seen = command::read_counters(shop.metrics());
  return seen.crashes + seen.responses.failed + seen.frames.failed + seen.deliveries.failed +
         seen.connections.failed + static_cast<double>(seen.failing_starts.size());
}

}  // namespace

TEST_CASE("all views agree on each kind of failure") {
  kind_counts covered;
  for (const failure_case& x : failure_cases()) {
    INFO(std::string{x.name});
    failing_shop shop;
    x.provoke(shop);

    REQUIRE_MESSAGE(tools::eventually([&] { return shop.counts() == x.counts; }), shop.status());
    CHECK(tools::eventually_equals([&] { return mentions(shop.status(), x.cause); }, x.is_shown));
    CHECK(tools::eventually_equals(
        [&] { return shop.cluster.get("alpha", "timeline").mentions(x.cause); }, x.is_shown));
    check_counters(shop, x.counts);
    CHECK(failures_seen_by_watch(shop) == x.held_against_build);
    CHECK(shop.row().has_problems == x.counts.contains("quarantine"));
    CHECK(shop.counts() == x.counts);
    // Another thread resolves a stack, and a stopping node waits only briefly for it.
    if (x.name.starts_with("exception") || x.counts.contains("start"))
      CHECK(tools::eventually(
          [&] { return mentions(shop.cluster.folder.text("alpha.log"), "; stack: "); }));
    CHECK(mentions(shop.final_log(), x.cause) == x.is_logged);
    covered.insert(x.counts.begin(), x.counts.end());
  }
  CHECK(covered.size() == detail::failure_types.size());
}

TEST_CASE("a flood of retry_later is counted exactly, and takes one line of the log") {
  failing_shop shop;
  for (int i = 0; i < 300; ++i) shop.ask(shop.plain, {"later"});
  CHECK(shop.counts() == kind_counts{{"retry_later", 300}});
  CHECK_FALSE(mentions(shop.status(), "\nis closed"));
  const std::string log = shop.final_log();
  CHECK(mentions(log, "is closed"));
  CHECK(log.find("is closed") == log.rfind("is closed"));
  CHECK_FALSE(mentions(log, "\nis closed"));
}

TEST_CASE("frames with a server error are a problem, and those with an error reply are not") {
  failing_shop shop;
  for (int i = 0; i < 5; ++i) shop.send_frame("error");
  CHECK_FALSE(shop.row().has_problems);
  for (int i = 0; i < 5; ++i) shop.send_frame("later");
  CHECK(mentions(shop.metrics(), R"(coppice_problem{kind="http_errors")"));
}

TEST_CASE("an actor that keeps failing to start is a problem of a ready node, until it starts") {
  failing_shop shop;
  shop.activate(shop.fragile);
  REQUIRE(tools::eventually([&] { return shop.row().has_problems; }));
  const command::node_row row = shop.row();
  CHECK(row.ready);
  CHECK(row.degraded.empty());
  CHECK(row.incidents.empty());
  CHECK(mentions(shop.status(), "times in a row: std::runtime_error: no such zone"));
  CHECK(mentions(shop.metrics(),
                 R"(coppice_problem{kind="start_failing",subject="/shop/fragile"} 1)"));

  shop.fails_to_start = false;
  REQUIRE(tools::eventually([&] { return shop.row().missing.empty(); }));
  CHECK_FALSE(shop.row().has_problems);
}

TEST_CASE("TCP connections that keep failing are a problem of a ready node") {
  failing_shop shop;
  for (int i = 0; i < 10; ++i) connect_to(shop.tcp_address);
  REQUIRE(tools::eventually([&] { return shop.row().has_problems; }));
  CHECK(shop.row().ready);
  CHECK(mentions(shop.status(), "10 of 10 TCP connections to /shop/port failed to start"));
  CHECK_FALSE(mentions(shop.status(), "\nterminal"));
  CHECK(mentions(shop.metrics(), R"(coppice_problem{kind="tcp_errors",subject="/shop/port"} 1)"));
}

TEST_CASE("the status shows a listener's damaged TLS files and failed handshakes, but no probes") {
  tools::shop_cluster cluster;
  cluster.config.nodes.resize(1);
  const std::filesystem::path files = cluster.folder.path / "clients";
  wire::create_authority(files, "clients").value();
  const wire::issued_certificate own = wire::issue_certificate(files, "server").value();
  const std::string address = test_ports::free_address();
  cluster.start("alpha", [own, address](children& top) {
    const tcp::listener_options port{
        .address = address, .tls_certificate = own.certificate, .tls_key = own.key};
    top.add<tcp::listener>("port", port, top.dynamic<broken_terminal, tcp::accepted>("terminals"));
    const http::listener_options web{
        .address = "127.0.0.1:0", .tls_certificate = own.certificate, .tls_key = own.key};
    http::routes api;
    api.post<order>("/orders", top.add<teller>("teller"));
    top.add<http::listener>("web", web, top.add<http::router>("api", api));
  });
  const auto row = [&] { return command::look_at_all(cluster.config).at(0); };
  const auto shows = [&](const char* text) {
    return mentions(command::status_table({row()}), text);
  };

  std::ofstream{own.key} << "damaged";
  CHECK(row().has_problems);
  CHECK(shows("/shop/port cannot use its TLS files"));
  CHECK(shows("/shop/web cannot use its TLS files"));
  const auto yesterday = std::chrono::system_clock::now() - 24h;
  wire::issue_certificate(files, "server", {yesterday, 1h, true}).value();
  CHECK(shows("has expired; renew it"));
  wire::issue_certificate(files, "server", {.overwrite = true}).value();
  CHECK_FALSE(shows("TLS files"));

  for (int i = 0; i < 30; ++i) {
    const linger resets{i % 2, 0};  // as HAProxy's probes do
    REQUIRE(::setsockopt(connect_to(address).get(), SOL_SOCKET, SO_LINGER, &resets,
                         sizeof resets) == 0);
  }
  for (int i = 0; i < 10; ++i)
    REQUIRE(::send(connect_to(address).get(), "plain text", 10, MSG_NOSIGNAL) > 0);
  CHECK(tools::eventually([&] { return shows("10 of 10 TCP connections to /shop/port viol"); }));
  CHECK_FALSE(row().has_problems);
}
