// SPDX-License-Identifier: BSD-3-Clause
// A real node between a caller, another service and a collector.
#include "eventually.hpp"
#include "http/tools.hpp"
#include "scratch.hpp"
#include "spans.hpp"

#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/node/node.hpp>

#include <boost/json.hpp>

#include <atomic>
#include <map>
#include <mutex>

using namespace coppice;
using namespace std::chrono_literals;

namespace {

/// Stands for the collector and for another service, which replies with the header that it got.
struct neighbours {
  neighbours() { server.start().value(); }
  http::response answer(const http::request& r) {
    if (r.headers.contains("tracestate"))
      return {.body = r.headers.at("traceparent") + ' ' + r.headers.at("tracestate")};
    if (r.path != "/v1/traces")
      return {.body = r.headers.contains("traceparent") ? r.headers.at("traceparent") : "none"};
    if (status != 200 || r.headers.at("content-type") != "application/json")
      return {.status = status};
    const auto body = boost::json::parse(r.body);
    const std::lock_guard lock{mutex};
    for (const auto& x : body.at_pointer("/resourceSpans/0/scopeSpans/0/spans").as_array())
      spans.push_back(x.as_object());
    return {.body = "{}"};
  }
  std::string url(const char* path) const { return "http://" + server.address() + path; }
  std::size_t count() {
    const std::lock_guard lock{mutex};
    return spans.size();
  }

  std::atomic<unsigned> status{200};
  std::mutex mutex;
  std::vector<boost::json::object> spans;
  http::server server{{.limits = {.body_bytes = 1 << 24}, .for_anyone = true},
                      [this](const http::request& r) { return answer(r); }};
};

class relay : public actor<http::request> {
 public:
  relay(ref<http::fetch> web, std::string url) : web_(std::move(web)), url_(std::move(url)) {}
  task<http::response> on(const http::request& r) {
    log(*this, "relaying");
    if (r.path == "/crash") throw std::runtime_error{"it has crashed"};
    if (r.path == "/crash-later")
      ask(web_, http::fetch{}, 10s).then([](const result<http::response>&) {
        throw std::runtime_error{"later"};
      });
    http::fetch next{.url = url_};
    auto asked = ask(web_, std::move(next), 10s);
    const auto got = co_await asked;
    co_return http::response{.body = got.value().body};
  }

 private:
  ref<http::fetch> web_;
  std::string url_;
};

struct traced_service {
  explicit traced_service(const std::string& collector_url = {}, bool json_log = false) {
    const std::string text =
        "[cluster]\nname = \"shop\"\nprofile = \"loopback\"\n[tls]\ninsecure = true\n"
        "[[node]]\nname = \"alpha\"\naddress = \"unix:" +
        (folder.path / "alpha").string() + "\"\n[trace]\nurl = \"" +
        (collector_url.empty() ? others.url("/v1/traces") : collector_url) + "\"\n";
    node_options options{.name = "shop", .node = "alpha"};
    options.config = std::make_shared<const cluster_config>(parse_config(text, "c.toml").value());
    options.data = folder.path / "shop.db";
    options.log.file = folder.path / "log";
    options.log.json = json_log;
    ref<http::get_listener_state> door;
    service.emplace(options, [this, &door](children& top) {
      const auto to = top.add<relay>("relay", top.add<http::client>("web"), others.url("/next"));
      door = top.add<http::listener>("door", http::listener_options{.address = "127.0.0.1:0"}, to);
    });
    service->start().value();
    address = service->outside().ask(door, http::get_listener_state{}, 10s).value().address;
  }
  /// The response's body.
  std::string get(const std::string& path, const std::string& traceparent) const {
    tools::peer client{address};
    client.send("GET " + path + " HTTP/1.1\r\nHost: shop\r\nConnection: close\r\nTraceparent: " +
                traceparent + "\r\n\r\n");
    REQUIRE(client.ended());
    const std::string& all = client.text();
    return all.substr(all.find("\r\n\r\n") + 4);
  }
  bool logs(const std::string& part) const {
    return tools::eventually_contains([&] { return folder.text("log"); }, part);
  }

  tools::scratch folder;
  neighbours others;
  std::optional<node> service;
  std::string address;
};

}  // namespace

TEST_CASE("a caller's trace passes through a node, and its spans are exported at shutdown") {
  traced_service s;
  const std::string passed_on = s.get("/orders?secret=1", traced::sampled_header);
  CHECK(s.get("/", traced::unsampled_header) == traced::unsampled_header);
  CHECK(s.get("/", "nonsense") == "none");
  s.service.reset();

  REQUIRE(s.others.count() == 3);
  std::map<std::int64_t, boost::json::object> by_kind;
  for (const auto& x : s.others.spans) {
    CHECK(x.at("traceId") == traced::header_trace_id);
    by_kind[x.at("kind").as_int64()] = x;
  }
  const auto &server = by_kind[2], &turn = by_kind[1], &client = by_kind[3];
  CHECK(server.at("name") == "GET");
  CHECK(server.at("parentSpanId") == "00000000000000bb");
  CHECK(turn.at("parentSpanId") == server.at("spanId"));
  CHECK(client.at("parentSpanId") == turn.at("spanId"));
  CHECK(passed_on.substr(36, 16) == std::string{client.at("spanId").as_string()});
  const auto has = [](const boost::json::object& x, const char* part) {
    return boost::json::serialize(x).find(part) != std::string::npos;
  };
  CHECK(has(server, R"("url.path","value":{"stringValue":"/orders"})"));
  CHECK(has(server, R"("http.response.status_code","value":{"intValue":"200"})"));
  CHECK(has(client, R"("server.address","value":{"stringValue":"127.0.0.1"})"));
  CHECK(has(client, R"("http.response.status_code","value":{"intValue":"200"})"));
}

TEST_CASE("log records and crash reports carry the trace id, sampled or not") {
  const std::string id = traced::header_trace_id;
  SUBCASE("as text") {
    const traced_service s;
    s.get("/crash", traced::unsampled_header);
    CHECK(s.logs("relaying trace_id=" + id));
    CHECK(s.logs("trace_id=" + id + " crash report"));
  }
  SUBCASE("of a continuation") {
    const traced_service s;
    s.get("/crash-later", traced::sampled_header);
    CHECK(s.logs("trace_id=" + id + " crash report"));
  }
  SUBCASE("as JSON") {
    const traced_service s{{}, true};
    s.get("/", traced::sampled_header);
    CHECK(s.logs(R"("trace_id":")" + id + '"'));
  }
}

TEST_CASE("a collector that is unavailable costs no request, and gets the spans later") {
  traced_service s;
  s.others.status = 503;
  CHECK(s.get("/", traced::sampled_header).starts_with("00-"));
  CHECK(s.logs("cannot export spans to the collector at trace.url: status 503"));
  s.others.status = 200;
  CHECK(s.logs("spans are exported again"));
  CHECK(s.others.count() == 3);
}

TEST_CASE("a collector that never answers does not hold up the shutdown") {
  std::mutex mutex;
  std::vector<http::way_back> unanswered;
  http::server silent{{.for_anyone = true},
                      http::server::later_handler{[&](const http::request&, http::way_back back) {
                        const std::lock_guard lock{mutex};
                        unanswered.push_back(std::move(back));
                      }}};
  silent.start().value();
  traced_service s{"http://" + silent.address() + "/v1/traces"};
  CHECK(s.get("/", traced::sampled_header).starts_with("00-"));
  s.service.reset();
  CHECK(s.logs("it has not answered before the node's shutdown"));
  CHECK(s.logs("3 spans were not exported"));
}

TEST_CASE("the section [trace] is checked") {
  const auto error_for = [](const std::string& line) {
    const auto read = parse_config(
        "[cluster]\nname = \"c\"\n[tls]\ninsecure = true\n[[node]]\nname = \"a\"\n"
        "address = \"127.0.0.1:7000\"\n[trace]\n" +
            line,
        "c.toml");
    return read ? std::string{} : read.error().message();
  };
  for (const char* good :
       {"sample = 1", "sample = 0.01", R"(url = "https://otel.example/v1/traces")",
        R"(url = "http://[::1]:4318/v1/traces")"})
    CHECK(error_for(good) == "");
  const std::pair<const char*, const char*> bad[] = {
      {"sample = 10", "0 to 1"},
      {"sample = nan", "0 to 1"},
      {R"(url = "127.0.0.1:4318")", "does not begin with http://"},
      {R"(url = "http://127.0.0.1:4318")", "usually /v1/traces"},
      {R"(url = "http://127.0.0.1:99999/v1/traces")", "invalid server"},
      {R"(url = "http://me:hunter2@host/v1/traces")", "has credentials"}};
  for (const auto& [line, expected] : bad) {
    const std::string got = error_for(line);
    CHECK_MESSAGE(got.find(expected) != std::string::npos, got);
    CHECK(got.find("hunter2") == std::string::npos);
  }
}

TEST_CASE("a caller's random flag and tracestate are passed on") {
  const traced_service s;
  const std::string header = "00-0123456789abcdef0123456789abcdef-0123456789abcdef-03";
  CHECK(s.get("/", header + "\r\ntracestate: a=1\r\ntracestate: b=2").ends_with("-03 a=1, b=2"));
}
