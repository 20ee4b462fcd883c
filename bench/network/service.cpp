// SPDX-License-Identifier: BSD-3-Clause
// The service that `bench_network_rows` measures. `--against` also compiles this file with other
// commits, so it uses only the API of release 0.6. `--serve` selects what it offers:
//
// echo      a TCP listener that echoes frames with a length of two bytes
// plain     POST /counters/KEY to one plain actor, the event stream /events, the WebSocket /socket
// sampled   the same, and GET /cpu/listener and /cpu/router respond with that actor's CPU seconds
// durable   POST /counters/KEY to a durable actor for each key

#include "actor_sampler.hpp"

#include <coppice/runtime/durable/durable.hpp>
#include <coppice/runtime/http/listener.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/node/node.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/tcp/listener.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace {

namespace http = coppice::http;
namespace tcp = coppice::tcp;
using coppice::bench::actor_sampler;

constexpr std::uint32_t max_connections = 20'000;

class echo : public coppice::actor<tcp::frame> {
 public:
  explicit echo(const tcp::accepted& a) : socket_(a.socket) {}
  void on(const tcp::frame& f) { socket_.write(f.bytes); }

 private:
  tcp::socket socket_;
};

struct count {
  std::uint64_t value = 0;
};
struct add {
  static constexpr std::string_view name = "bench.add";
  std::string id;
  std::uint64_t amount = 0;
  static constexpr auto key = &add::id;
  using reply = count;
};
struct notice {
  static constexpr std::string_view name = "bench.notice";
  std::string text;
  using reply = coppice::done;
};
struct cpu_time {
  double seconds = 0;
};
struct get_cpu_seconds {
  std::string actor;
  using reply = cpu_time;
};

class plain_counter : public coppice::actor<add, get_cpu_seconds> {
 public:
  explicit plain_counter(actor_sampler* sampler) : sampler_(sampler) {}

  count on(const add& request) {
    if (sampler_) sampler_->sample_this_thread();
    return {value_ += request.amount};
  }
  cpu_time on(const get_cpu_seconds& of) { return {sampler_->cpu_seconds(of.actor)}; }

 private:
  actor_sampler* sampler_;  ///< null unless the service is `sampled`
  std::uint64_t value_ = 0;
};

class durable_counter : public coppice::durable<count, add> {
 public:
  count on(const add& request) { return {change().value += request.amount}; }
};

void add_plain_routes(coppice::children& top, http::routes& api, actor_sampler* sampler) {
  const auto counter = top.add<plain_counter>("counter", sampler);
  api.post<add>("/counters/{id}", counter);
  api.events("/events", top.topic<notice>("notices"));
  api.socket<add>("/socket", counter);
  if (sampler) api.get<get_cpu_seconds>("/cpu/{actor}", counter);
}

}  // namespace

int main(int argc, char** argv) {
  coppice::program service{"network", "Serves the network rows of the benchmark."};
  std::string mode = "plain", address = "127.0.0.1:8080", certificate, key;
  service.option("--serve", mode, "echo, plain, sampled or durable");
  service.option("--listen", address, "the address of the listener");
  service.option("--certificate", certificate, "a PEM file, which enables TLS");
  service.option("--key", key, "a PEM file");
  actor_sampler sampler;
  return service.run(argc, argv, [&](coppice::children& top) {
    if (mode == "echo") {
      const tcp::listener_options options{
          .address = address, .length_bytes = 2, .tls_certificate = certificate, .tls_key = key};
      top.add<tcp::listener>("listener", options, top.dynamic<echo, tcp::accepted>("connections"));
      return;
    }
    http::routes api{{.streams = max_connections}};
    if (mode == "durable") api.post<add>("/counters/{id}", top.keyed<durable_counter>("counters"));
    else add_plain_routes(top, api, mode == "sampled" ? &sampler : nullptr);
    const http::listener_options options{.address = address,
                                         .connections = max_connections,
                                         .tls_certificate = certificate,
                                         .tls_key = key};
    const auto router = top.add<http::router>("router", api);
    sampler.watch("router", router);
    sampler.watch("listener", top.add<http::listener>("listener", options, router));
  });
}
