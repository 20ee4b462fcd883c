// SPDX-License-Identifier: BSD-3-Clause
// Durable counters and a queue as users deploy them, in one process and on three nodes, with Redis
// as the reference. This program does not link Coppice, so it can measure any commit's build.
//
// Usage: bench_service_rows ROW [SERVICE COMMAND]
// Given the two programs of a build, it measures that build and no references. It then lacks the
// rows on servers, because an earlier build may not know `require_standby`.

#include "peers/redis_reference.hpp"
#include "rows.hpp"
#include "service_deployment.hpp"
#include "store_servers.hpp"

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

double increments_per_second(const service_deployment& service) {
  return service.post("/loop/" + std::to_string(workload::callers));
}

double lone_increment_us(const service_deployment& service) {
  return 1e6 / service.post("/loop/1");
}

double http_increments_per_second(const service_deployment& service,
                                  const std::string& route = "/increment") {
  const http_sample sample = service.load(route);
  return sample.requests / sample.seconds;
}

template <int Nodes>
void increments(const setup& how) {
  const service_deployment service{how.build, Nodes};
  const auto redis = start_redis(how);
  alternate(
      how, "increments/s", [&] { return increments_per_second(service); },
      [&] { return redis->increments_per_second(workload::callers); });
}

void increments_100k(const setup& how) {
  const service_deployment service{how.build, 1};
  service.post("/keys/" + std::to_string(workload::many_keys));
  // The mean over several folds of the log, which a median would hide.
  double sum = 0;
  for (int i = 0; i < 2 * samples; ++i) sum += increments_per_second(service);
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
      how, "us", [&] { return lone_increment_us(service); },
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

void quorum_increments(const setup& how) {
  const quorum_postgresql servers;
  const service_deployment service{how.build, cluster_nodes, servers.store()},
      on_file{how.build, cluster_nodes};
  alternate(
      how, "increments/s", [&] { return increments_per_second(service); },
      [&] { return increments_per_second(on_file); });
}

void quorum_idempotent(const setup& how) {
  const quorum_postgresql servers;
  const service_deployment service{how.build, cluster_nodes, servers.store()};
  service.load("/once");
  alternate(
      how, "increments/s", [&] { return http_increments_per_second(service, "/once"); },
      [&] { return http_increments_per_second(service); });
}

void quorum_latency(const setup& how) {
  const quorum_postgresql servers;
  const service_deployment service{how.build, cluster_nodes, servers.store()},
      unchecked{how.build, cluster_nodes, servers.store(false)};
  alternate(
      how, "us", [&] { return lone_increment_us(service); },
      [&] { return lone_increment_us(unchecked); });
}

/// One sample of each workload on each store.
void stores(const setup& how) {
  const auto measure = [&how](const std::string& store, const std::string& servers) {
    const service_deployment service{how.build, cluster_nodes, servers};
    report(store + "_increments", increments_per_second(service), "increments/s");
    report(store + "_http", http_increments_per_second(service), "increments/s");
    report(store + "_latency", lone_increment_us(service), "us");
    double consumed = service.post("/consumed/0");
    report(store + "_queued", queued_increments(service, consumed).per_second, "events/s");
    service.load("/once");
    report(store + "_idempotent", http_increments_per_second(service, "/once"), "increments/s");
  };
  measure("file", {});
  measure("postgresql", quorum_postgresql{}.store());
  measure("etcd", etcd_cluster{}.store());
}

constexpr row<const setup&> server_rows[] = {
    {"quorum_increments", quorum_increments},
    {"quorum_idempotent", quorum_idempotent},
    {"quorum_latency", quorum_latency},
    {"stores", stores},
};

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
  if (!arguments.empty() && arguments[0] == "--list") {
    list_rows(rows);
    if (argc == 2) list_rows(server_rows);
    return 0;
  }
  const auto* chosen = argc == 2 || argc == 4 ? find_row(rows, arguments[0]) : nullptr;
  if (!chosen && argc == 2) chosen = find_row(server_rows, arguments[0]);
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
