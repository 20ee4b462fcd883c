// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/metrics.hpp>
#include <coppice/runtime/http/client.hpp>
#include <coppice/runtime/http/http.hpp>
#include <coppice/runtime/node/node.hpp>

#include <doctest/doctest.h>

#include <chrono>
#include <cstdlib>
#include <ctime>
#include <fstream>
#include <memory>
#include <string>

#include "folders.hpp"
#include "ports.hpp"
#include "scratch.hpp"

using namespace coppice;
using namespace std::chrono_literals;

namespace {

struct done {};
struct enter {
  using reply = done;
};
class gate : public actor<enter> {
 public:
  done on(const enter&) {
    entered_.add();
    took_.add(3ms);
    return {};
  }

 private:
  metrics::counter entered_{"gate_entered_total", "Who entered: \\ and\nothers.", {{"a", "\"b\\"}}};
  metrics::histogram took_{"gate_check_seconds", "To look at one ticket."};
};

/// What a node with such an actor shows to Prometheus. Beside it in the cluster is one that is
/// away.
std::string shown(const tools::scratch& scratch) {
  const std::string address = test_ports::free_address();
  cluster_config config;
  config.cluster.name = "shop";
  config.tls.insecure = true;
  config.nodes = {{.name = "alpha", .address = "unix:" + (scratch.path / "a").string()},
                  {.name = "beta", .address = "unix:" + (scratch.path / "b").string()}};
  config.nodes[0].http = address;
  config.actors.mailbox_reserve_bytes = 1 << 20;
  node_options options;
  options.workers = 2;
  options.log.level = log_level::off;
  options.config = std::make_shared<const cluster_config>(std::move(config));
  options.node = "alpha";

  ref<enter> at;
  node shop{std::move(options), [&](children& c) { at = c.add<gate>("gate"); }};
  REQUIRE(shop.start());
  REQUIRE(shop.outside().ask(at, enter{}, 60s));
  CHECK(metrics::value(shop.system(), "gate_entered_total", {{"a", "\"b\\"}}) == 1);
  const auto answer = http::get({.address = address, .path = "/metrics", .deadline = 60s});
  REQUIRE(answer);
  CHECK(answer->status == 200);
  CHECK(shop.stop(60s));
  return answer->body;
}

/// The value of the series that is written so; below zero: it is not there.
double value(const std::string& text, const std::string& series) {
  const auto at = text.find('\n' + series + ' ');
  return at == std::string::npos ? -1 : std::atof(text.c_str() + at + series.size() + 2);
}

}  // namespace

TEST_CASE("a node shows what its actors count, and its process, as Prometheus wants it") {
  const tools::scratch scratch;
  const std::string text = shown(scratch);
  CAPTURE(text);
  CHECK(text.find("# HELP gate_entered_total Who entered: \\\\ and\\nothers.\n"
                  "# TYPE gate_entered_total counter\n"
                  "gate_entered_total{a=\"\\\"b\\\\\"} 1\n") != std::string::npos);
  CHECK(value(text, "gate_check_seconds_count") == 1);
  CHECK(value(text, "gate_check_seconds_sum") == doctest::Approx(0.003));
  CHECK(value(text, "gate_check_seconds_bucket{le=\"0.0025\"}") == 0);
  CHECK(value(text, "gate_check_seconds_bucket{le=\"0.005\"}") == 1);
  CHECK(value(text, "gate_check_seconds_bucket{le=\"+Inf\"}") == 1);
  CHECK(value(text, "coppice_series_left_out_total") == 0);
  CHECK(value(text, "coppice_mailbox_reserve_used_bytes") == 0);
  CHECK(value(text, "coppice_mailbox_reserve_limit_bytes") == 1 << 20);
  CHECK(value(text, "coppice_member_opinion{member=\"beta\",opinion=\"unknown\"}") == 1);

  CHECK(value(text, "process_cpu_seconds_total") > 0);
  CHECK(value(text, "process_resident_memory_bytes") > 1e6);
  const double open = value(text, "process_open_fds");
  CHECK(open > 3);
  CHECK(open < value(text, "process_max_fds"));
  const double since =
      static_cast<double>(std::time(nullptr)) - value(text, "process_start_time_seconds");
  CHECK(since > -5);  // the kernel knows the date of the machine's start to a second or so
  CHECK(since < 3'600);

  std::ofstream{scratch.path / "metrics"} << text;
  const std::string check = "'" + source_path("tests/runtime/promtool.sh") + "' '" +
                            build_path("promtool") + "' check metrics <" +
                            (scratch.path / "metrics").string() + " >" +
                            (scratch.path / "said").string() + " 2>&1";
  CHECK(std::system(check.c_str()) == 0);
  CHECK(scratch.text("said").empty());
}
