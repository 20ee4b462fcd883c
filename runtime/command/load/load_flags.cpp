// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/exit_codes_private.hpp>
#include <coppice/runtime/command/flag_values.hpp>
#include <coppice/runtime/command/load/load.hpp>
#include <coppice/runtime/command/load/load_flags.hpp>
#include <coppice/runtime/command/load/load_hosts.hpp>
#include <coppice/runtime/command/load/load_owner.hpp>

#include <filesystem>
#include <memory>
#include <ostream>
#include <utility>
#include <vector>

#include <CLI/CLI.hpp>

namespace coppice::command::load {

namespace {

/// The command line before validation.
struct load_flags {
  request_template requests{};
  std::string rate{};
  std::string duration{};
  std::string timeout = "10s";
  std::string connections = "256";
  std::vector<std::string> allowed{};
  std::optional<std::string> accepted_file{};
  std::optional<std::string> cluster_file{};
  bool json = false;
  bool retry = false;
};

/// A cluster file that the user named must exist; the default one is optional.
result<void> check_urls(const load_flags& flags) {
  allowed_hosts hosts;
  cluster_config cluster;
  const std::string cluster_file = flags.cluster_file.value_or("cluster.toml");
  if (std::error_code ignored;
      flags.cluster_file || std::filesystem::exists(cluster_file, ignored)) {
    const auto config = read_config(cluster_file);
    if (!config) return config.error();
    cluster = *config;
  }
  hosts.add_cluster(cluster);
  for (const std::string& host : flags.allowed)
    if (auto added = hosts.add(host); !added) return added;
  for (const std::string& url : flags.requests.urls)
    if (auto checked = hosts.check(url); !checked) return checked;
  std::vector<std::string> unconfirmed = flags.requests.urls;
  for (const std::string& host : flags.allowed)
    std::erase_if(unconfirmed, [&host](const std::string& url) { return has_host(url, host); });
  return check_owner(cluster, unconfirmed);
}

result<load_options> validate(const load_flags& flags) {
  const auto rate = parse_count("--rate", flags.rate, 100'000);
  if (!rate) return rate.error();
  const auto duration = parse_duration("--for", flags.duration);
  if (!duration) return duration.error();
  const auto timeout = parse_duration("--timeout", flags.timeout);
  if (!timeout) return timeout.error();
  const auto connections = parse_count("--connections", flags.connections, 10'000);
  if (!connections) return connections.error();
  for (const std::string& header : flags.requests.headers)
    if (const auto checked = check_header(header); !checked) return checked.error();
  if (const auto checked = check_urls(flags); !checked) return checked.error();
  return load_options{.requests = flags.requests,
                      .timing = {.rate = *rate, .duration = *duration, .timeout = *timeout},
                      .connections = *connections,
                      .accepted_file = flags.accepted_file,
                      .json = flags.json,
                      .retry = flags.retry};
}

void declare_flags(CLI::App& app, load_flags& flags) {
  // Binding an optional directly would treat an empty value as an absent flag.
  const auto add_optional = [&app](const char* flag, std::optional<std::string>& value,
                                   const char* help) {
    return app.add_option_function<std::string>(
        flag, [&value](const std::string& text) { value = text; }, help);
  };
  app.add_option("url", flags.requests.urls, "http or https URLs, used in turn")->required();
  app.add_option("--rate", flags.rate, "requests per second, over all URLs")
      ->type_name("NUMBER")
      ->required();
  app.add_option("--for", flags.duration, "how long to send, e.g. 500ms, 60s, 5m or 1h")
      ->type_name("DURATION")
      ->required();
  add_optional("--post", flags.requests.body, "send POST with this body; default: GET")
      ->type_name("BODY");
  app.add_option("--header", flags.requests.headers, "add 'Name: value'; repeatable")
      ->allow_extra_args(false);
  app.add_option("--timeout", flags.timeout,
                 "limit on the wait for a free connection, and then on the request")
      ->type_name("DURATION")
      ->capture_default_str();
  app.add_option("--connections", flags.connections, "maximum number of requests in flight")
      ->type_name("NUMBER")
      ->capture_default_str();
  add_optional("--accepted", flags.accepted_file, "write the numbers that got 2xx, one per line")
      ->type_name("FILE");
  app.add_option("--allow", flags.allowed,
                 "permit a host besides loopback and those of the cluster file; repeatable")
      ->type_name("HOST")
      ->allow_extra_args(false);
  add_optional("--config", flags.cluster_file,
               "the cluster file; default: cluster.toml, if it exists")
      ->type_name("FILE")
      ->envname("COPPICE_CONFIG");
  app.add_flag(
      "--retry", flags.retry,
      "within --timeout, repeat a request that lost its connection or got 500, 502, 503 or 504, "
      "at the next URL with the same path");
  app.add_flag("--json", flags.json, "print one JSON object per line");
  app.footer(
      "{n} in a URL, body or header is replaced with the request's number, starting at 1.\n"
      "Latency counts from the time at which a request was due.\n"
      "Exit codes: 0 the run completed and a request got a response, with any status;\n"
      "1 no response, or a failed write; 2 invalid arguments; 130 or 143 ended by a signal.");
}

}  // namespace

void add_command(CLI::App& parent, const terminal& to, std::function<int()>& action) {
  CLI::App* const app = parent.add_subcommand(
      "load", "Sends HTTP requests at a constant rate and reports their latencies.");
  const auto flags = std::make_shared<load_flags>();
  declare_flags(*app, *flags);
  const auto execute = [flags, &to] {
    const auto options = validate(*flags);
    if (options) return generate(*options, to);
    to.err << "coppice load: " << sentence(options.error()) << '\n';
    return exit_usage;
  };
  app->final_callback([&action, execute] { action = execute; });
}

}  // namespace coppice::command::load
