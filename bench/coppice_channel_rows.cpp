// SPDX-License-Identifier: BSD-3-Clause

// A channel with members on three nodes. peers/otp_remote_rows.erl does the same with `pg`.

#include "coppice_channel_rows.hpp"

#include "coppice_nodes.hpp"

#include <coppice/runtime/cluster/channel.hpp>

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <thread>
#include <utility>

namespace coppice::bench {

namespace channel_rows {

constexpr unsigned members = 10'000, nodes = 3, events_per_round = 10;
constexpr std::size_t payload_bytes = 64;

struct bulletin {
  static constexpr std::string_view name = "bench.bulletin";
  std::string to;
  std::uint64_t number = 0;  ///< 0: a probe, before the measurement
  std::string payload{};
  static constexpr auto key = &bulletin::to;
};
struct receipt {
  static constexpr std::string_view name = "bench.receipt";
  enum class kind : std::uint8_t { probed, round_done, wrong_event };
  kind what = kind::probed;
  unsigned node = 0;
  int to = 0;
  static constexpr auto key = &receipt::to;
};

/// What the members of one node share.
struct audience {
  unsigned node;
  unsigned size = (members + node) / nodes;
  std::atomic<std::uint64_t> rounds_done{0};  ///< the sum over the members
};

class reader : public actor<bulletin> {
 public:
  reader(const channel_ref<bulletin>& bulletins, ref<receipt> receipts, audience* all,
         bool starts_last)
      : receipts_(std::move(receipts)), all_(*all) {
    join(*this, bulletins, "all");
    if (starts_last) join(*this, bulletins, "probe");
  }
  void on(const bulletin& b) {
    using enum receipt::kind;
    if (b.number == 0) report(probed);
    else if (b.number != ++last_ || b.payload.size() != payload_bytes) report(wrong_event);
    else if (last_ % events_per_round == 0 && ++all_.rounds_done % all_.size == 0)
      report(round_done);
  }

 private:
  void report(receipt::kind what) { send(receipts_, receipt{what, all_.node}); }

  const ref<receipt> receipts_;
  audience& all_;
  std::uint64_t last_ = 0;
};

struct progress {
  std::atomic<unsigned> probed_nodes{0};  ///< a bit for each
  std::atomic<bool> has_failed{false};
  gate round;
};

class collector : public actor<receipt> {
 public:
  collector(const channel_ref<receipt>& receipts, progress* to) : to_(*to) {
    join(*this, receipts, 0);
  }
  void on(const receipt& r) {
    if (r.what == receipt::kind::wrong_event) to_.has_failed = true;
    if (r.what == receipt::kind::probed) to_.probed_nodes |= 1U << r.node;
    else if (to_.has_failed || ++receipts_ % nodes == 0) to_.round.open();
  }

 private:
  progress& to_;
  std::uint64_t receipts_ = 0;
};

/// `seen` is null except on the node that sends.
ref<bulletin> add_audience(children& top, audience& all, progress* seen = nullptr) {
  auto bulletins = top.channel<bulletin>("bulletins");
  const auto receipts = top.channel<receipt>("receipts");
  for (unsigned i = 1; i <= all.size; ++i)
    top.add<reader>(std::to_string(i), bulletins, receipts, &all, i == all.size);
  if (seen) top.add<collector>("collector", receipts, seen);
  return bulletins;
}

double deliveries_per_second() {
  const cluster_on_loopback cluster{{.nodes = {"alpha", "beta", "gamma"}}};
  audience here{0}, on_beta{1}, on_gamma{2};
  const far_node beta{cluster, "beta", [&](children& top) { add_audience(top, on_beta); }};
  const far_node gamma{cluster, "gamma", [&](children& top) { add_audience(top, on_gamma); }};
  progress seen;
  ref<bulletin> added;
  node alpha{cluster.options("alpha"),
             [&](children& top) { added = add_audience(top, here, &seen); }};
  alpha.start().value();
  const ref<bulletin> bulletins = std::exchange(added, {});  // must not outlive its node
  for (const stopwatch waited; seen.probed_nodes != (1U << nodes) - 1;) {
    check(waited.seconds() < 30, "the channel does not reach all nodes");
    alpha.outside().send(bulletins, bulletin{"probe"});
    std::this_thread::sleep_for(20ms);
  }
  std::uint64_t sent = 0;
  const auto send_for = [&](std::chrono::duration<double> time) {
    const std::uint64_t before = sent;
    const stopwatch running;
    do {
      for (unsigned i = 0; i < events_per_round; ++i)
        alpha.outside().send(bulletins, bulletin{"all", ++sent, std::string(payload_bytes, 'x')});
      seen.round.wait();
      check(!seen.has_failed, "a member has missed an event, or got one twice");
    } while (running.seconds() < time.count());
    return static_cast<double>((sent - before) * members) / running.seconds();
  };
  send_for(remote_sending / 5);
  return send_for(remote_sending);
}

}  // namespace channel_rows

void broadcast(std::chrono::seconds) {
  report("broadcast", channel_rows::deliveries_per_second(), "msgs/s");
}

void broadcast_relayed(std::chrono::seconds) {
  report("broadcast_relayed", channel_rows::deliveries_per_second(), "msgs/s");
}

}  // namespace coppice::bench
