// SPDX-License-Identifier: BSD-3-Clause
// Durable counters and a queue as users deploy them, in one process and on three nodes, with Redis
// as the reference. This program does not link Coppice, so it can measure any commit's build.
//
// Usage: bench_service_rows ROW [SERVICE COMMAND]
// Given the two programs of a build, it measures that build and no references.

#include "peers/redis_reference.hpp"
#include "rows.hpp"
#include "service_deployment.hpp"

#include <chrono>
#include <cstdio>
#include <exception>
#include <functional>
#include <optional>
#include <string>
#include <thread>
#include <vector>

namespace {

using namespace coppice::bench;
using namespace std::chrono_literals;

constexpr int samples = 3;
constexpr int cluster_nodes = 3;

struct setup {
  std::string row;
  service_build build;
  bool with_references = true;
};

using sampler = std::function<double()>;

/// Alternates the samples of a figure and its reference, and reports their medians.
void alternate(const setup& how, const char* unit, const sampler& ours, const sampler& reference) {
  std::vector<double> figures, references;
  for (int i = 0; i < samples; ++i) {
    figures.push_back(ours());
    if (how.with_references) references.push_back(reference());
  }
  report(how.row, percentile(figures, 50), unit);
  if (how.with_references) report_reference(how.row, percentile(references, 50), unit);
}

std::optional<redis_reference> start_redis(const setup& how) {
  if (!how.with_references) return std::nullopt;
  return std::optional<redis_reference>{std::in_place};
}

double http_increments_per_second(const service_deployment& service) {
  const http_sample sample = service.load("/increment");
  return sample.requests / sample.seconds;
}

template <int Nodes>
void increments(const setup& how) {
  const service_deployment service{how.build, Nodes};
  const auto redis = start_redis(how);
  alternate(
      how, "increments/s",
      [&] { return service.post("/loop/" + std::to_string(workload::callers)); },
      [&] { return redis->increments_per_second(workload::callers); });
}

void increments_100k(const setup& how) {
  const service_deployment service{how.build, 1};
  service.post("/keys/" + std::to_string(workload::many_keys));
  // The mean over several folds of the log, which a median would hide.
  double sum = 0;
  for (int i = 0; i < 2 * samples; ++i)
    sum += service.post("/loop/" + std::to_string(workload::callers));
  report(how.row, sum / (2 * samples), "increments/s");
}

template <int Nodes>
void increments_http(const setup& how) {
  const service_deployment service{how.build, Nodes};
  const auto redis = start_redis(how);
  alternate(
      how, "increments/s", [&] { return http_increments_per_second(service); },
      [&] { return redis->increments_per_second(workload::callers); });
}

template <int Nodes>
void increment_latency(const setup& how) {
  const service_deployment service{how.build, Nodes};
  const auto redis = start_redis(how);
  alternate(
      how, "us", [&] { return 1e6 / service.post("/loop/1"); },
      [&] { return 1e6 / redis->increments_per_second(1); });
}

template <int Nodes>
void beside_large(const setup& how) {
  const service_deployment service{how.build, Nodes};
  service.post("/fill/" + std::to_string(workload::keys));
  std::optional<service_deployment> small_only;
  if (how.with_references) small_only.emplace(how.build, Nodes);
  alternate(
      how, "increments/s", [&] { return http_increments_per_second(service); },
      [&] { return http_increments_per_second(*small_only); });
}

/// `consumed`: how many messages the service has consumed before, which is updated.
queue_sample queued_increments(const service_deployment& service, double& consumed) {
  const double disk_before = service.disk_bytes();
  const http_sample enqueued = service.load("/enqueue");
  const stopwatch catching_up;
  consumed =
      service.post("/consumed/" + std::to_string(static_cast<long>(consumed + enqueued.requests)));
  return {enqueued.requests / (enqueued.seconds + catching_up.seconds()),
          (service.disk_bytes() - disk_before) / enqueued.requests / 1'000};
}

template <int Nodes>
void queued_http(const setup& how) {
  const service_deployment service{how.build, Nodes};
  const auto redis = start_redis(how);
  double consumed = service.post("/consumed/0");  // activates the counters
  std::vector<double> disk, redis_disk;
  const auto split = [](const queue_sample& sample, std::vector<double>& disk_samples) {
    disk_samples.push_back(sample.disk_kb_per_message);
    return sample.per_second;
  };
  alternate(
      how, "events/s", [&] { return split(queued_increments(service, consumed), disk); },
      [&] { return split(redis->queued_increments(), redis_disk); });
  report(how.row + "_disk", percentile(disk, 50), "kB");
  if (redis) report_reference(how.row + "_disk", percentile(redis_disk, 50), "kB");
}

void drained_file(const setup& how) {
  constexpr std::size_t backlog_bytes = 2'000'000'000;
  const service_deployment service{how.build, 1};
  service.post("/backlog/" + std::to_string(backlog_bytes / workload::large_bytes));
  std::this_thread::sleep_for(1min);
  report(how.row, service.file_bytes() / (1 << 20), "MiB");
}

constexpr row<const setup&> rows[] = {
    {"increments", increments<1>},
    {"increments_cluster", increments<cluster_nodes>},
    {"increments_100k", increments_100k},
    {"increments_http", increments_http<1>},
    {"increments_http_cluster", increments_http<cluster_nodes>},
    {"beside_large", beside_large<1>},
    {"beside_large_cluster", beside_large<cluster_nodes>},
    {"queued_http", queued_http<1>},
    {"queued_http_cluster", queued_http<cluster_nodes>},
    {"increment_latency", increment_latency<1>},
    {"increment_latency_cluster", increment_latency<cluster_nodes>},
    {"drained_file", drained_file},
};

}  // namespace

int main(int argc, char** argv) {
  const strings arguments(argv + 1, argv + argc);
  if (!arguments.empty() && arguments[0] == "--list") return list_rows(rows), 0;
  const auto* chosen = argc == 2 || argc == 4 ? find_row(rows, arguments[0]) : nullptr;
  if (!chosen) {
    std::fprintf(stderr, "usage: bench_service_rows --list | ROW [SERVICE COMMAND]\n");
    return 2;
  }
  try {
    if (argc == 2) chosen->run({arguments[0], {BENCH_SERVICE, BENCH_COMMAND}});
    else chosen->run({arguments[0], {arguments[1], arguments[2]}, false});
  } catch (const std::exception& error) {
    std::fprintf(stderr, "%s: %s\n", arguments[0].c_str(), error.what());
    return 1;
  }
  return 0;
}
