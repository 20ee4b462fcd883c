// SPDX-License-Identifier: BSD-3-Clause
// A listener's metrics agree with what its clients receive.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/metrics.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/http/listener.hpp>

#include <doctest/doctest.h>

#include <map>
#include <string>
#include <vector>

#include "http/tools.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct slow_reply_due {};

/// `/201` returns that status, `/slow` takes 60 ms, and `/hang` gets no reply.
class status_page : public actor<http::request, slow_reply_due> {
 public:
  void on(const http::request& r, reply_slot<http::response> slot) {
    if (r.path == "/disabled")
      return slot.answer(http::response{.status = 503, .headers = {{"Coppice-Disabled", "true"}}});
    if (r.path == "/slow") send_after("slow", 60ms, slow_reply_due{});
    if (r.path == "/slow" || r.path == "/hang") held_.push_back(std::move(slot));
    else slot.answer(http::response{.status = static_cast<unsigned>(std::stoul(r.path.substr(1)))});
  }
  void on(const slow_reply_due&) { held_.back().answer(http::response{}); }

 private:
  std::vector<reply_slot<http::response>> held_;
};

std::string get(const std::string& path) {
  return "GET " + path + " HTTP/1.1\r\nHost: test\r\nConnection: close\r\n\r\n";
}

using code_counts = std::map<std::string, double>;

struct measured_door {
  explicit measured_door(http::listener_options options = {}) {
    options.address = "127.0.0.1:0";
    door = actors.spawn<http::listener>({.id = "door"}, options,
                                        actors.spawn<status_page>({.id = "page"}));
    address = state().address;
  }
  http::listener_state state() { return talk.ask(door, http::get_listener_state{}, 10s).value(); }
  /// Returns the status that the client receives.
  std::string exchange(const std::string& request) const {
    tools::peer client{address};
    client.send(request);
    return client.received("\r\n\r\n") ? client.text().substr(9, 3) : "none";
  }
  double value(std::string_view name) {
    return metrics::value(actors, name, {{"door", "/door"}}).value_or(-1);
  }
  /// The codes that have been counted.
  code_counts responses() {
    code_counts all;
    for (const detail::metric_reading& reading : detail::core_of(actors).metrics.read())
      if (reading.name == "coppice_http_responses_total")
        for (const auto& s : reading.samples)
          if (s.value > 0) all[s.labels.front().second] = s.value;
    return all;
  }

  coppice::system actors;
  outside talk{actors};
  http::listener::address door;
  std::string address;
};

}  // namespace

TEST_CASE("responses are counted by status code, and timed until the reply") {
  measured_door site;
  CHECK(metrics::value(site.actors, "coppice_http_responses_total",
                       {{"door", "/door"}, {"code", "500"}}) == 0);
  CHECK(site.exchange(get("/slow")) == "200");
  CHECK(site.exchange(get("/404")) == "404");
  CHECK(site.exchange(get("/404")) == "404");
  CHECK(site.exchange(get("/42")) == "500");  // an invalid status is replaced
  CHECK(site.responses() == code_counts{{"200", 1}, {"404", 2}, {"500", 1}});
  CHECK(site.value("coppice_http_seconds_count") == 4);
  CHECK(site.value("coppice_http_seconds_sum") >= 0.05);
}

TEST_CASE("the 503 of a disabled route is not counted as a server error") {
  measured_door site;
  CHECK(site.exchange(get("/disabled")) == "503");
  CHECK(site.exchange(get("/503")) == "503");
  CHECK(site.responses() == code_counts{{"503", 1}, {"disabled", 1}});
}

TEST_CASE("the idle time of a connection is not part of the next request's latency") {
  measured_door site;
  tools::peer client{site.address};
  std::this_thread::sleep_for(100ms);
  const auto before = std::chrono::steady_clock::now();
  client.send(get("/200"));
  REQUIRE(client.ended());
  const std::chrono::duration<double> seen = std::chrono::steady_clock::now() - before;
  CHECK(site.value("coppice_http_seconds_count") == 1);
  CHECK(site.value("coppice_http_seconds_sum") <= seen.count());
}

TEST_CASE("non-standard status codes share one series for each class") {
  measured_door site;
  for (const std::string status : {"298", "299", "499", "599", "600", "999"})
    CHECK(site.exchange(get('/' + status)) == status);
  CHECK(site.responses() == code_counts{{"2xx", 2}, {"4xx", 1}, {"5xx", 3}});
}

TEST_CASE("the server's own responses are counted once, with the status that the client got") {
  measured_door site{{.body_bytes = 10, .deadline = 1s}};
  CHECK(site.exchange("nonsense\r\n\r\n") == "400");
  CHECK(site.exchange("POST /200 HTTP/1.1\r\nHost: test\r\nContent-Length: 11\r\n\r\n") == "413");
  CHECK(site.exchange("GET /200 HTTP/1.1\r\n") == "408");
  CHECK(site.exchange(get("/hang")) == "504");  // both the server and the listener's ask time out
  REQUIRE(tools::eventually_equals([&site] { return site.state().in_flight; }, 0));
  CHECK(site.exchange(get("/200")) == "200");
  CHECK(site.responses() ==
        code_counts{{"200", 1}, {"400", 1}, {"408", 1}, {"413", 1}, {"504", 1}});
  CHECK(site.value("coppice_http_seconds_count") == 5);
  CHECK(site.value("coppice_http_seconds_sum") >= 1.9);
}

TEST_CASE("a refused connection counts as 503, and a client that gives up as abandoned") {
  measured_door site{{.connections = 1}};
  tools::peer impatient{site.address};
  impatient.send(get("/hang"));
  REQUIRE(tools::eventually_equals([&site] { return site.state().in_flight; }, 1));
  CHECK(site.exchange("") == "503");
  impatient.close();
  CHECK(
      tools::eventually_equals([&site] { return site.value("coppice_http_abandoned_total"); }, 1));
  CHECK(site.responses() == code_counts{{"503", 1}});
  CHECK(site.value("coppice_http_seconds_count") == 2);
}
