// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/health_port_private.hpp>

#include <chrono>
#include <utility>

namespace coppice::detail {

namespace {

http::response answer_probe(const http::request& asked,
                            const std::function<http::health_report()>& check) {
  const bool is_liveness = asked.path == "/health/live";
  if (!is_liveness && asked.path != "/health/ready")
    return http::refusal(404, "not found", "this port serves only /health/live and /health/ready");
  if (asked.method != "GET") {
    http::response refused = http::refusal(405, "method not allowed", "use GET");
    refused.headers.emplace_back("Allow", "GET, HEAD");
    return refused;
  }
  const http::health_report health = check();
  const bool passes = is_liveness ? health.live : health.ready;
  return {.status = passes ? 200U : 503U,
          .body = std::string{is_liveness ? R"({"live":)" : R"({"ready":)"} +
                  (passes ? "true}" : "false}")};
}

}  // namespace

result<std::unique_ptr<http::server>> open_health_port(const std::string& address,
                                                       std::function<http::health_report()> check) {
  http::server_options options;
  options.address = address;
  options.for_anyone = true;
  options.at_once = [](const http::request&) { return true; };
  // Slow clients must not keep the connections from the probes for long.
  options.limits.request_deadline = options.limits.write_deadline = std::chrono::seconds{2};
  options.limits.body_bytes = 1'024;
  auto server = std::make_unique<http::server>(
      std::move(options), [check = std::move(check)](const http::request& asked) {
        return answer_probe(asked, check);
      });
  if (const auto started = server->start(); !started)
    return error{started.error().code(),
                 "cannot open the health port; check `health` in [[node]]",
                 {},
                 started.error().why()};
  return server;
}

}  // namespace coppice::detail
