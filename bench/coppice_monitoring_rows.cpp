// SPDX-License-Identifier: BSD-3-Clause
#include "coppice_monitoring_rows.hpp"
#include "coppice_served.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/client.hpp>

#include <atomic>
#include <thread>
#include <vector>

namespace coppice::bench {

namespace {

constexpr int monitoring_turns = 9, open_pages = 10;
constexpr std::uint32_t monitored_connections = 64, monitored_keys = 1'000;

struct tally {
  std::uint64_t count = 0;
};
struct increment {
  static constexpr std::string_view name = "bench.increment";
  std::string of;
  static constexpr auto key = &increment::of;
  using reply = tally;
};

class tally_keeper : public durable<tally, increment> {
 public:
  tally on(const increment&) { return {++change().count}; }
};

class tally_api : public actor<http::request> {
 public:
  explicit tally_api(ref<increment> tallies) : tallies_(std::move(tallies)) {}
  void on(const http::request&, reply_slot<http::response> slot) {
    ask(tallies_, increment{std::to_string(next_++ % monitored_keys)}, 10s)
        .then([slot = std::move(slot)](const result<tally>& got) mutable {
          if (got) slot.answer(http::response{.body = std::to_string(got->count)});
          else slot.answer(got.error());
        });
  }

 private:
  ref<increment> tallies_;
  std::uint32_t next_ = 0;
};

/// One node with HTTP in front of durable actors.
class monitored_service {
 public:
  explicit monitored_service(double sample)
      : cluster_({.nodes = {"alpha"}, .admin_http = true, .trace_sample = sample}),
        process_([this](const tell& where) { serve(where); }) {}

  double requests_per_second() const {
    return asked_by_wrk(process_.url(), monitored_connections, 2s);
  }
  /// False: it has failed.
  bool poll(const char* route) const {
    const auto got = http::get({.address = cluster_.config().nodes[0].http, .path = route});
    return got && got->status == 200;
  }

 private:
  void serve(const tell& where) const {
    node_options options = cluster_.options("alpha");
    options.data = folder_.file();
    node here{options, [&where](children& top) {
                const auto api = top.add<tally_api>("api", top.keyed<tally_keeper>("tallies"));
                const http::listener_options at{.address = "127.0.0.1:0"};
                top.add<porter>("porter", top.add<http::listener>("door", at, api), &where);
              }};
    here.start().value();
    std::this_thread::sleep_for(1h);
  }

  const scratch folder_;
  const cluster_on_loopback cluster_;
  const served process_;
};

/// Each page polls what the overview needs, twice as often as a real one.
double with_open_pages(const monitored_service& service) {
  std::atomic<bool> failed{false};
  std::vector<std::jthread> pages;
  pages.reserve(open_pages);
  for (int i = 0; i < open_pages; ++i)
    pages.emplace_back([&, i](const std::stop_token& closed) {
      for (std::this_thread::sleep_for(i * 100ms); !closed.stop_requested();
           std::this_thread::sleep_for(1s))
        if (!service.poll("/api/dashboard/cluster") || !service.poll("/api/dashboard/timeline"))
          failed = true;
    });
  const double rate = service.requests_per_second();
  check(!failed, "a dashboard's request has failed");
  return rate;
}

/// Reports the pair with the median ratio, because the machine's speed drifts between pairs.
void report_median_pair(const char* row, const std::function<double()>& ours,
                        const std::function<double()>& reference) {
  std::vector<std::pair<double, double>> pairs;
  for (int i = 0; i < monitoring_turns; ++i) {
    const double first = (i % 2 == 0 ? ours : reference)(),
                 second = (i % 2 == 0 ? reference : ours)();
    pairs.emplace_back(i % 2 == 0 ? first : second, i % 2 == 0 ? second : first);
  }
  std::sort(pairs.begin(), pairs.end(),
            [](const auto& a, const auto& b) { return a.first / a.second < b.first / b.second; });
  report(row, pairs[monitoring_turns / 2].first, "requests/s");
  report_reference(row, pairs[monitoring_turns / 2].second, "requests/s");
}

}  // namespace

void traced_http(std::chrono::seconds) {
  const monitored_service traced{0.01}, plain{0};
  report_median_pair(
      "traced_http", [&] { return traced.requests_per_second(); },
      [&] { return plain.requests_per_second(); });
}

void dashboards_10(std::chrono::seconds) {
  const monitored_service service{0};
  report_median_pair(
      "dashboards_10", [&] { return with_open_pages(service); },
      [&] { return service.requests_per_second(); });
}

}  // namespace coppice::bench
