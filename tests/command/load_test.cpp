// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/http.hpp>

#include <netinet/in.h>
#include <pthread.h>
#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <iterator>
#include <mutex>
#include <thread>

#include <doctest/doctest.h>
#include <boost/json.hpp>

#include "tools.hpp"

using namespace std::chrono_literals;
using tools::contains;
namespace http = coppice::http;

namespace {

/// A loopback server that records its requests.
class recording_server {
 public:
  using handler = std::function<void(const http::request&, const http::way_back&)>;

  explicit recording_server(handler handle = [](const http::request&,
                                                const http::way_back& reply) { reply({}); })
      : handle_(std::move(handle)),
        server_({.limits = {.connections = 512}, .for_anyone = true},
                [this](const http::request& r, const http::way_back& reply) {
                  {
                    const std::lock_guard lock{mutex_};
                    requests_.push_back(r);
                  }
                  handle_(r, reply);
                }) {
    REQUIRE(server_.start());
  }

  std::string url() const { return "http://" + server_.address() + "/?id={n}"; }
  std::vector<http::request> requests() {
    const std::lock_guard lock{mutex_};
    return requests_;
  }

 private:
  std::mutex mutex_;
  std::vector<http::request> requests_;
  handler handle_;
  http::server server_;
};

/// Reserves a loopback port, which refuses connections until `listen` is called.
struct bound_socket {
  bound_socket() {
    sockaddr_in at{};
    at.sin_family = AF_INET;
    at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof at;
    REQUIRE(::bind(number, reinterpret_cast<sockaddr*>(&at), size) == 0);
    REQUIRE(::getsockname(number, reinterpret_cast<sockaddr*>(&at), &size) == 0);
    url = "http://127.0.0.1:" + std::to_string(ntohs(at.sin_port)) + '/';
  }
  ~bound_socket() { ::close(number); }

  int number = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  std::string url;
};

/// Runs `coppice load --json` and parses each line of its output.
struct json_run : tools::said {
  explicit json_run(std::vector<std::string> arguments) : tools::said{} {
    arguments.insert(arguments.begin(), {"load", "--json"});
    static_cast<tools::said&>(*this) = tools::coppice(std::move(arguments));
    std::istringstream text{out};
    for (std::string line; std::getline(text, line);) lines.push_back(boost::json::parse(line));
    REQUIRE_MESSAGE(!lines.empty(), err);
    REQUIRE(lines.back().at("type") == "summary");
  }
  double summary(const char* field) const { return lines.back().at(field).to_number<double>(); }
  std::int64_t count(const char* outcome) const {
    const auto* row = lines.back().at("outcomes").as_object().if_contains(outcome);
    return row ? row->at("count").as_int64() : 0;
  }

  std::vector<boost::json::value> lines;
};

int id_of(const http::request& r) { return std::stoi(r.query.at("id")); }

std::vector<int> numbers_in(const std::string& file) {
  std::ifstream in{file};
  std::vector<int> numbers{std::istream_iterator<int>{in}, {}};
  std::sort(numbers.begin(), numbers.end());
  return numbers;
}

}  // namespace

TEST_CASE("load numbers the URL, body and headers, and uses the URLs in turn") {
  recording_server odd, even;
  const auto run =
      tools::coppice({"load", "--header", "X-Id: id-{n}", odd.url(), even.url(), "--header",
                      "Content-Type: text/plain", "--header", "X-Empty:", "--post", "[{n},{n}]",
                      "--rate", "100", "--for", "100ms"});
  CHECK_MESSAGE(run.code == 0, run.err);
  CHECK(contains(run.out, "\n200      10 "));
  CHECK(odd.requests().size() == 5);
  CHECK(even.requests().size() == 5);
  for (const http::request& r : even.requests()) {
    const std::string id = r.query.at("id");
    CHECK(id_of(r) % 2 == 0);
    CHECK(r.method == "POST");
    CHECK(r.body == '[' + id + ',' + id + ']');
    CHECK(r.headers.at("x-id") == "id-" + id);
    CHECK(r.headers.at("content-type") == "text/plain");
    CHECK(r.headers.at("x-empty").empty());
  }
}

TEST_CASE("load sends GET unless --post is given, even with an empty body") {
  recording_server server;
  CHECK(json_run{{server.url(), "--rate", "1", "--for", "1s"}}.code == 0);
  CHECK(json_run{{server.url(), "--post", "", "--rate", "1", "--for", "1s"}}.code == 0);
  CHECK(server.requests().at(0).method == "GET");
  CHECK(server.requests().at(1).method == "POST");
  CHECK(!server.requests().at(1).headers.contains("content-type"));
}

TEST_CASE("requests that are due while the server stalls for a second show their wait") {
  recording_server server{[](const http::request& r, const http::way_back& reply) {
    if (id_of(r) == 1) std::this_thread::sleep_for(1s);
    reply({});
  }};
  // With one connection, a closed loop would measure one slow request and 99 fast ones.
  const json_run run{
      {server.url(), "--rate", "100", "--for", "1s", "--connections", "1", "--timeout", "2m"}};
  CHECK(run.code == 0);
  CHECK(run.count("200") == 100);
  CHECK(run.summary("p50_ms") >= 500);
  CHECK(run.summary("p90_ms") >= 900);
  CHECK(run.summary("max_ms") >= 1'000);
  std::int64_t in_seconds = 0;
  for (const auto& line : run.lines)
    if (line.at("type") == "second") in_seconds += line.at("count").as_int64();
  CHECK(in_seconds == 100);
}

TEST_CASE("load keeps sending while earlier requests are unanswered") {
  std::vector<http::way_back> held;
  recording_server server{[&held](const http::request&, const http::way_back& reply) {
    held.push_back(reply);
    if (held.size() < 10) return;
    for (const http::way_back& waiting : held) waiting({});
  }};
  CHECK(json_run{{server.url(), "--rate", "100", "--for", "100ms"}}.count("200") == 10);
}

TEST_CASE("--accepted lists only 2xx, and load uses neither redirects nor proxies") {
  const tools::folder f;
  recording_server other;
  const std::string elsewhere = other.url().substr(0, other.url().find('?'));
  recording_server server{[&elsewhere](const http::request& r, const http::way_back& reply) {
    const unsigned statuses[] = {503, 202, 302};
    reply({.status = statuses[id_of(r) % 3], .headers = {{"Location", elsewhere}}});
  }};
  const std::string file = f.file("accepted", "99\n");
  ::setenv("http_proxy", elsewhere.c_str(), 1);
  const json_run run{{server.url(), "--rate", "90", "--for", "100ms", "--accepted", file}};
  ::unsetenv("http_proxy");
  CHECK(run.code == 0);
  for (const char* status : {"202", "302", "503"}) CHECK(run.count(status) == 3);
  CHECK(numbers_in(file) == std::vector{1, 4, 7});
  CHECK(other.requests().empty());
}

TEST_CASE("load exits with 1 if every connection is refused") {
  const bound_socket closed;
  const json_run run{{closed.url, "--rate", "100", "--for", "50ms"}};
  CHECK(run.code == 1);
  CHECK(run.count("connect_failed") == 5);
  CHECK(contains(run.err, "first connect_failed"));
  CHECK(contains(run.err, "no request got a response"));
}

TEST_CASE("requests to a silent server time out or are not sent, and all are counted") {
  const bound_socket silent;
  REQUIRE(::listen(silent.number, 64) == 0);
  const json_run run{
      {silent.url, "--rate", "1000", "--for", "50ms", "--connections", "2", "--timeout", "100ms"}};
  CHECK(run.code == 1);
  CHECK(run.count("not_sent") >= 40);
  CHECK(run.count("not_sent") + run.count("timeout") == 50);
}

TEST_CASE("a request is not repeated when its reused connection closes") {
  const bound_socket server;
  REQUIRE(::listen(server.number, 4) == 0);
  std::thread respond_once{[&server] {
    const int connection = ::accept(server.number, nullptr, nullptr);
    const std::string response = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
    char request[1'024];
    ::recv(connection, request, sizeof request, 0);
    ::send(connection, response.data(), response.size(), MSG_NOSIGNAL);
    ::recv(connection, request, sizeof request, 0);
    ::close(connection);
  }};
  const json_run run{{server.url, "--rate", "100", "--for", "20ms", "--connections", "1"}};
  respond_once.join();
  CHECK(run.count("200") == 1);
  CHECK(run.count("transfer_failed") == 1);
}

TEST_CASE("a signal ends the load after the requests in flight, with a summary and the file") {
  const tools::folder f;
  for (const int number : {SIGINT, SIGTERM}) {
    recording_server server{
        [number, runner = ::pthread_self()](const http::request& r, const http::way_back& reply) {
          if (id_of(r) == 3) ::pthread_kill(runner, number);
          reply({});
        }};
    const json_run run{
        {server.url(), "--rate", "100", "--for", "1m", "--accepted", f.path + "/accepted"}};
    CHECK(run.code == 128 + number);
    CHECK(run.count("200") >= 3);
    CHECK(run.count("200") + run.count("cancelled") == 6'000);
    CHECK(std::ssize(numbers_in(f.path + "/accepted")) == run.count("200"));
  }
}

TEST_CASE("a request is still retried after the first signal") {
  std::atomic<int> arrivals{0};
  recording_server server{
      [&arrivals, runner = ::pthread_self()](const http::request&, const http::way_back& reply) {
        if (++arrivals == 1) ::pthread_kill(runner, SIGINT);
        reply({.status = arrivals < 3 ? 504U : 200U});
      }};
  const json_run run{{server.url(), "--rate", "1", "--for", "1m", "--connections", "1", "--retry",
                      "--timeout", "1m"}};
  CHECK(run.code == 128 + SIGINT);
  CHECK(run.count("200") == 1);
  CHECK(run.count("cancelled") == 59);
}

TEST_CASE("a second signal abandons the requests in flight") {
  recording_server server{[runner = ::pthread_self()](const http::request&, const http::way_back&) {
    for (const int number : {SIGINT, SIGTERM}) ::pthread_kill(runner, number);
  }};
  const json_run run{{server.url(), "--rate", "1", "--for", "1m", "--connections", "1"}};
  CHECK((run.code == 128 + SIGINT || run.code == 128 + SIGTERM));
  CHECK(run.count("abandoned") == 1);
  CHECK(run.count("cancelled") == 59);
}

TEST_CASE("load exits with 1 if --accepted or standard output cannot be written") {
  recording_server server;
  const json_run run{{server.url(), "--rate", "1", "--for", "1s", "--accepted", "/dev/full"}};
  CHECK(run.code == 1);
  CHECK(contains(run.err, "--accepted: cannot write '/dev/full': No space left"));
  std::ofstream full{"/dev/full"};
  std::ostringstream err;
  CHECK(tools::coppice({"load", server.url(), "--rate", "1", "--for", "1s"}, {full, err}) == 1);
  CHECK(contains(err.str(), "cannot write to standard output"));
}

TEST_CASE("an invalid load command names the mistake and sends nothing") {
  const tools::folder f;
  recording_server server;
  const auto refused = [&](std::vector<std::string> arguments, const std::string& words) {
    arguments.insert(arguments.begin(), {"load", server.url()});
    const auto run = tools::coppice(std::move(arguments));
    CHECK(run.code == 2);
    CHECK_MESSAGE(contains(run.err, words), run.err);
  };
  refused({"--for", "1s"}, "--rate is required");
  for (const std::string rate : {"0", "1.5", "100001", "99999999999999999999"})
    refused({"--rate", rate, "--for", "1s"}, "--rate: '" + rate + "' is invalid");
  for (const std::string time : {"60", "0s", "25h", "s"})
    refused({"--rate", "1", "--for", time}, "--for: '" + time + "' is not a duration");
  for (const std::string flag : {"--timeout", "--connections", "--header", "--allow", "--accepted"})
    refused({"--rate", "1", "--for", "1s", flag, f.path + "/no/file"}, flag + ": ");
  refused({"--rate", "1", "--for", "1s", "--config", f.path + "/none.toml"}, "none.toml");
  CHECK(server.requests().empty());
}

TEST_CASE("load takes its allowed hosts from the cluster file and --allow") {
  const tools::folder f;
  const std::string file = f.file("cluster.toml", R"(
[cluster]
name = "shop"
[tls]
insecure = true
[[node]]
name = "alpha"
address = "alpha.invalid:7101"
)");
  // The file cannot be created, so even a URL that passes the check is never requested.
  const auto error_with = [&f](std::vector<std::string> arguments) {
    arguments.insert(arguments.begin(), {"load", "http://alpha.invalid/", "--rate", "1", "--for",
                                         "1s", "--accepted", f.path + "/no/file"});
    return tools::coppice(std::move(arguments)).err;
  };
  CHECK(contains(error_with({}), "add --allow alpha.invalid"));
  CHECK(contains(error_with({"--allow", "alpha.invalid"}), "--accepted: cannot create"));
  CHECK(contains(error_with({"--config", file}), "--accepted: cannot create"));
  ::setenv("COPPICE_CONFIG", file.c_str(), 1);
  CHECK(contains(error_with({}), "--accepted: cannot create"));
  ::setenv("COPPICE_CONFIG", (file + ".missing").c_str(), 1);
  CHECK(contains(error_with({}), "cluster.toml.missing"));
  CHECK(contains(error_with({"--config", file}), "--accepted: cannot create"));
  ::unsetenv("COPPICE_CONFIG");
}

TEST_CASE("--retry repeats requests that failed for a passing reason, until the timeout") {
  const bound_socket down;
  recording_server server{[](const http::request& r, const http::way_back& reply) {
    reply({.status = id_of(r) == 1 ? 503u : id_of(r) == 2 ? 409u : 200u});
  }};
  const json_run run{{down.url + "?id={n}", server.url(), "--rate", "100", "--for", "100ms",
                      "--retry", "--timeout", "3s"}};
  CHECK(run.count("200") == 8);
  CHECK(run.count("409") == 1);
  CHECK(run.count("503") + run.count("connect_failed") == 1);
  std::map<int, int> arrivals;
  for (const http::request& r : server.requests()) ++arrivals[id_of(r)];
  CHECK(arrivals[1] > 1);
  for (int id = 2; id <= 10; ++id) CHECK(arrivals[id] == 1);
}
