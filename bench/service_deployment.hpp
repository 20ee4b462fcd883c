// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "background_process.hpp"
#include "scratch.hpp"
#include "service_workload.hpp"

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <list>
#include <sstream>
#include <stdexcept>
#include <string>

namespace coppice::bench {

/// The programs of the build that is measured.
struct service_build {
  std::string service;  ///< `bench_counter_service`
  std::string command;  ///< `coppice`
};

/// What `wrk` has measured.
struct http_sample {
  double requests = 0, seconds = 0;
};

/// The counter service with a new store: one process, or several nodes and the store process. All
/// requests enter at the first node. Failures throw.
class service_deployment {
 public:
  /// `servers`: the keys of `[store]` for several nodes without a store file.
  service_deployment(const service_build& build, int nodes, const std::string& servers = {}) {
    const std::string cluster_file = folder_.path / "cluster.toml";
    if (nodes > 1) write_cluster_file(cluster_file, nodes, servers);
    if (nodes > 1 && servers.empty())
      processes_.emplace_back(strings{build.command, "store", "serve", cluster_file});
    for (int node = nodes; node > 0; --node) {
      const std::string listener = free_address(100 + node);
      strings command = {build.service, "--log-level", "error", "--listen", listener};
      if (nodes == 1) command.insert(command.end(), {"--data", folder_.file()});
      else command.insert(command.end(), {"--config", cluster_file, "--node", node_name(node)});
      processes_.emplace_back(command);
      url_ = "http://" + listener;
      await_start(build.service, [this] { return try_post("/increment/0").failure.empty(); });
    }
    write_wrk_script();
    post("/loop/" + std::to_string(workload::callers));  // activates the counters
  }

  /// Sends one request, and returns the number in its response.
  double post(const std::string& path) const {
    const outcome response = try_post(path);
    if (!response.failure.empty())
      throw std::runtime_error("POST " + path + ": " + response.failure + ": " + response.output);
    return std::stod(response.output);
  }

  /// Sends requests for `route` with random keys, in a closed loop for one sample. Those for
  /// `/once` have a random idempotency key, as long as a UUID.
  http_sample load(const std::string& route) const {
    const outcome wrk = run({"wrk", "-t1", "-c" + std::to_string(workload::callers),
                             "-d" + std::to_string(workload::sample.count()), "-s", wrk_script(),
                             url_, "--", route, std::to_string(workload::keys)},
                            std::chrono::seconds{30});
    std::istringstream summary{wrk.output.substr(wrk.output.rfind(':') + 1)};
    http_sample sample;
    int errors = 0;
    if (!wrk.failure.empty() || !(summary >> sample.requests >> sample.seconds >> errors) ||
        errors != 0)
      throw std::runtime_error("wrk (Debian: wrk) has failed: " + wrk.failure + wrk.output);
    return sample;
  }

  double disk_bytes() const {
    double bytes = 0;
    for (const background_process& process : processes_) bytes += process.disk_bytes();
    return bytes;
  }

  /// The size of the store file and its write-ahead log.
  double file_bytes() const {
    return static_cast<double>(std::filesystem::file_size(folder_.file()) +
                               std::filesystem::file_size(folder_.file() + "-wal"));
  }

 private:
  static std::string node_name(int node) { return "node" + std::to_string(node); }
  static std::string free_address(int host_number) {
    return bench::free_address("127.0.1." + std::to_string(host_number));
  }

  void write_cluster_file(const std::string& path, int nodes, const std::string& servers) const {
    // Deployments that share servers need different names.
    const std::string name = servers.empty() ? "counters" : folder_.path.filename().string();
    std::ofstream file{path};
    file << "[cluster]\nname = \"" << name << "\"\n[tls]\ninsecure = true\n[store]\n"
         << (servers.empty() ? "file = \"" + folder_.file() + '"' : servers) << '\n';
    for (int node = 1; node <= nodes; ++node)
      file << "[[node]]\nname = \"" << node_name(node) << "\"\naddress = \"" << free_address(node)
           << "\"\n";
  }

  std::string wrk_script() const { return folder_.path / "load.lua"; }
  void write_wrk_script() const {
    std::ofstream{wrk_script()} << R"(
local requests, random = {}, nil
function init(args)
  if args[1] == "/once" then random = io.open("/dev/urandom") end
  for key = 1, tonumber(args[2]) do
    local headers = {["Idempotency-Key"] = random and string.rep("%02x", 18)}
    requests[key] = wrk.format("POST", args[1] .. "/" .. (key - 1), headers, "")
  end
end
function request()
  local text = requests[math.random(#requests)]
  return random and text:format(random:read(18):byte(1, 18)) or text
end
function done(all)
  local e = all.errors
  print("summary:", all.requests, all.duration / 1e6,
        e.status + e.connect + e.read + e.write + e.timeout)
end
)";
  }

  outcome try_post(const std::string& path) const {
    return run({"curl", "--silent", "--fail-with-body", "--noproxy", "*", "-d", "", url_ + path},
               std::chrono::minutes{10});
  }

  scratch folder_;
  std::list<background_process> processes_;
  std::string url_;
};

}  // namespace coppice::bench
