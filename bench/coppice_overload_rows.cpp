// SPDX-License-Identifier: BSD-3-Clause
// Each row measures capacity, and then sends half of it, a multiple of it, and half of it again.
#include "coppice_overload_rows.hpp"

#include "coppice_load.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/fetch.hpp>
#include <coppice/runtime/http/listener.hpp>

#include <sys/resource.h>

#include <algorithm>
#include <cmath>
#include <functional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

namespace coppice::bench {

namespace {

using std::chrono::steady_clock;

constexpr period baseline{0, 1'500}, overload{baseline.end, baseline.end + 6'000};
constexpr period sustained{overload.begin + 2 * request_deadline, overload.end};
constexpr period recovery{overload.end, overload.end + 2'500};
constexpr double unrelated_per_second = 100;
/// After the overload, a latency is normal up to this multiple of the baseline's 99th percentile.
constexpr double normal_latency_factor = 2;
constexpr std::uint32_t concurrency = 4;  // of the pool and of the guard
constexpr std::uint32_t spread_keys = 2'000;

struct job_count {
  std::uint64_t jobs = 0;
};
using durable_handler = job_handler<durable<job_count, job, critical_job>>;
using concurrent_handler = job_handler<actor<interleaved<job>, interleaved<critical_job>>>;

struct overload_spec {
  std::string row;
  double factor = 5;  ///< of capacity
  double critical_share = 0;
  bool includes_onset = false;  ///< in the latency of the unrelated key
};

struct receiver_set {
  /// The keyed group that gets the requests for an unrelated key. Empty: the first receiver.
  job_ref unrelated;
  std::vector<std::string> names;
  std::vector<destination> destinations;

  void add(std::string name, destination where) {
    names.push_back(std::move(name));
    destinations.push_back(std::move(where));
  }
};

double peak_resident_in(steady_clock::time_point start, period during) {
  const auto at = [start](double ms) { return start + std::chrono::duration<double>{ms / 1'000}; };
  std::this_thread::sleep_until(at(during.begin));
  double peak = resident_bytes();
  while (steady_clock::now() < at(during.end)) {
    std::this_thread::sleep_for(50ms);
    peak = std::max(peak, resident_bytes());
  }
  return peak;
}

/// `variant`: `@` and the receiver's name, or empty if the row has only one.
void report_receiver(const overload_spec& spec, const std::string& variant,
                     const request_list& requests, double capacity) {
  const request_list measured = due_in(requests, sustained);
  report(spec.row + variant, goodput(requests, sustained), "replies/s");
  report_reference(spec.row + variant, capacity, "replies/s");
  report(spec.row + "_late" + variant,
         failed_percent(select(measured, [](const auto& r) { return r.was_executed; })), "%");
  if (spec.critical_share > 0)
    report(spec.row + "_failed" + variant,
           failed_percent(select(measured, [](const auto& r) { return r.is_critical; })), "%");
  const double normal_latency = normal_latency_factor * latency_p99(due_in(requests, baseline));
  report(spec.row + "_recovery" + variant, recovery_time(requests, recovery, normal_latency), "ms");
}

using receiver_builder = std::function<void(children&, execution_log*, receiver_set&)>;

void measure(const overload_spec& spec, const receiver_builder& build) {
  receiver_set receivers;
  loaded_node service{
      [&](children& top, execution_log* executions) { build(top, executions, receivers); }};
  // Moved, because refs must not outlive their node.
  std::vector<destination> streams = std::move(receivers.destinations);
  const std::vector<double> capacity = service.measure_capacity(streams);
  const auto unrelated = static_cast<std::uint32_t>(streams.size());
  std::vector<arrivals> load = {{unrelated, {0, recovery.end}, unrelated_per_second}};
  for (std::uint32_t i = 0; i < unrelated; ++i) {
    load.push_back({i, baseline, capacity[i] / 2, streams[i].keys});
    load.push_back({i, overload, capacity[i] * spec.factor, streams[i].keys, spec.critical_share});
    load.push_back({i, recovery, capacity[i] / 2, streams[i].keys});
  }
  const job_ref other_group = std::move(receivers.unrelated);
  streams.push_back({.to = other_group ? other_group : streams[0].to,
                     .work = workload::none,
                     .first_key = streams[0].keys});

  // The schedule holds all outcomes, so recording them does not grow the resident memory.
  request_list schedule = make_schedule(load);
  double growth = 0;
  service.run(schedule, streams, [&growth](steady_clock::time_point start) {
    const double first = peak_resident_in(start, {sustained.begin, sustained.begin + 1'000});
    growth = peak_resident_in(start, {sustained.end - 1'000, sustained.end}) - first;
  });

  for (std::uint32_t i = 0; i < unrelated; ++i)
    report_receiver(spec, unrelated > 1 ? "@" + receivers.names[i] : "", of_stream(schedule, i),
                    capacity[i]);
  const request_list measured = due_in(schedule, sustained);
  report(spec.row + "_unrelated_p99",
         latency_p99(
             of_stream(spec.includes_onset ? due_in(schedule, overload) : measured, unrelated)),
         "ms");
  report(spec.row + "_rss", growth / (1 << 20), "MiB");
  report(spec.row + "_lag_p99", lag_p99(measured), "ms");
}

void add_each_kind(children& top, execution_log* executions, receiver_set& all) {
  all.add("durable_key", {top.keyed<durable_handler>("accounts", executions)});
  all.add("pool", {top.replicas<serial_handler>(
                      {.id = "pool", .replicas = concurrency, .max_in_flight = 1}, executions)});
  all.add("mailbox", {top.add<serial_handler>("mailbox", executions)});
  const job_ref target = top.add<concurrent_handler>("target", executions);
  all.add("guard", {top.guard({.id = "guard", .max_in_flight = concurrency}, target)});
}

void measure_side_by_side(const overload_spec& spec) { measure(spec, &add_each_kind); }

/// For each stream, its lowest goodput in a window of two deadlines after the first deadline.
std::vector<double> worst_windows(loaded_node& service, const std::vector<destination>& streams,
                                  const std::vector<double>& capacity, double factor,
                                  bool is_ramp) {
  const int ramp = is_ramp ? 6 : 0;  // in deadlines
  // A backlog of one deadline forms in 1 / (factor - 1) deadlines.
  const double end = (ramp + 4 + 1.2 / (factor - 1)) * request_deadline;
  std::vector<arrivals> load;
  for (std::uint32_t i = 0; i < streams.size(); ++i)
    for (int step = 0; step <= ramp; ++step)
      load.push_back(
          {.stream = i,
           .during = {step * request_deadline, step < ramp ? (step + 1) * request_deadline : end},
           .per_second = capacity[i] * std::pow(factor, (step + 1.0) / (ramp + 1)),
           .is_regular = true});
  request_list schedule = make_schedule(load);
  service.run(schedule, streams);
  std::vector<double> worst = capacity;
  for (std::uint32_t i = 0; i < streams.size(); ++i) {
    const request_list own = of_stream(schedule, i);
    for (int ms = 0; ms + 3 * request_deadline <= end; ms += 50)
      worst[i] =
          std::min(worst[i], goodput(own, {ms + request_deadline, ms + 3 * request_deadline}));
  }
  return worst;
}

// ---- over HTTP ---------------------------------------------------------------------------------

constexpr std::chrono::milliseconds http_deadline{static_cast<int>(request_deadline)};
/// More than the load can have in flight, so that no request waits in the client.
constexpr std::uint32_t client_connections = 1'000;

/// Serves a request by passing the job in its URL to the keyed group.
class job_endpoint : public actor<interleaved<http::request>> {
 public:
  explicit job_endpoint(job_ref accounts) : accounts_(std::move(accounts)) {}

  task<result<http::response>> on(const http::request& r) {
    const job asked_for{std::stoull(r.path.substr(1)),
                        static_cast<workload>(std::stoi(r.query.at("work"))),
                        std::stoull(r.query.at("number"))};
    auto asking = ask(accounts_, asked_for, http_deadline);
    const auto reply = co_await asking;
    if (!reply) co_return reply.error();
    co_return http::response{};
  }

 private:
  job_ref accounts_;
};

/// Sends each job to a `job_endpoint` over HTTP.
class job_client : public actor<job, critical_job> {
 public:
  job_client(ref<http::get_listener_state> listener, ref<http::fetch> web)
      : listener_(std::move(listener)), web_(std::move(web)) {}

  task<> started() {
    auto asking = ask(listener_, http::get_listener_state{}, 5s);
    const auto state = co_await asking;
    url_ = "http://" + state.value().address + "/";
  }
  template <class Job>
  void on(const Job& j, reply_slot<done> caller) {
    const std::string query = std::to_string(j.account) +
                              "?work=" + std::to_string(static_cast<int>(j.work)) +
                              "&number=" + std::to_string(j.number);
    ask(web_, http::fetch{.method = "POST", .url = url_ + query}, http_deadline)
        .then([caller = std::move(caller)](const result<http::response>& r) mutable {
          if (!r) caller.answer(r.error());
          else if (r->status == 200) caller.answer(done{});
          else caller.answer(error{errc::failed, "HTTP status " + std::to_string(r->status)});
        });
  }

 private:
  ref<http::get_listener_state> listener_;
  ref<http::fetch> web_;
  std::string url_;
};

/// Both ends of each connection are in this process, which exceeds the usual limit of 1,024.
void raise_open_file_limit() {
  rlimit files{};
  check(::getrlimit(RLIMIT_NOFILE, &files) == 0, "cannot read the limit on open files");
  files.rlim_cur = files.rlim_max;
  check(::setrlimit(RLIMIT_NOFILE, &files) == 0, "cannot raise the limit on open files");
}

void measure_over_http(const overload_spec& spec) {
  raise_open_file_limit();
  measure(spec, [](children& top, execution_log* executions, receiver_set& all) {
    const job_ref accounts = top.keyed<durable_handler>("accounts", executions);
    const auto listener =
        top.add<http::listener>("listener", http::listener_options{.address = "127.0.0.1:0"},
                                ref<http::request>{top.add<job_endpoint>("endpoint", accounts)});
    const auto web = top.add<http::client>(
        "web",
        http::client_options{.connections = client_connections, .per_host = client_connections});
    all.add("durable_key", {top.add<job_client>("client", listener, web)});
  });
}

}  // namespace

void overload_5x(std::chrono::seconds) { measure_side_by_side({"overload_5x"}); }

void overload_20x(std::chrono::seconds) {
  measure_side_by_side({.row = "overload_20x", .factor = 20});
}

void overload_critical(std::chrono::seconds) {
  measure_side_by_side({.row = "overload_critical", .critical_share = 0.1});
}

void overload_http(std::chrono::seconds) { measure_over_http({"overload_http"}); }

void overload_hot_key(std::chrono::seconds) {
  measure_over_http({.row = "overload_hot_key", .factor = 20, .includes_onset = true});
}

void overload_sweep(std::chrono::seconds) {
  receiver_set receivers;
  loaded_node service{
      [&](children& top, execution_log* log) { add_each_kind(top, log, receivers); }};
  const std::vector<destination> streams = std::move(receivers.destinations);
  const std::vector<double> capacity = service.measure_capacity(streams);
  for (const int percent : {105, 115, 150, 200, 500, 2'000})
    for (const bool is_ramp : {false, true}) {
      const auto worst = worst_windows(service, streams, capacity, percent / 100.0, is_ramp);
      for (std::size_t i = 0; i < worst.size(); ++i) {
        const std::string name = "overload_sweep@" + receivers.names[i] +
                                 (is_ramp ? "_ramp_" : "_step_") + std::to_string(percent);
        report(name, worst[i], "replies/s");
        report_reference(name, capacity[i], "replies/s");
      }
      std::this_thread::sleep_for(1'100ms);  // until the receivers have forgotten the overload
    }
}

void overload_cpu(std::chrono::seconds) {
  measure({"overload_cpu"}, [](children& top, execution_log* executions, receiver_set& all) {
    all.add("durable_keys",
            {top.keyed<durable_handler>("accounts", executions), workload::computes, spread_keys});
    all.unrelated = top.keyed<durable_handler>("other_accounts", executions);
  });
}

}  // namespace coppice::bench
