// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/spec.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <sstream>
#include <string>
#include <vector>

/// The description of one run: its topology, options, workload and fault schedule.
namespace topology {

using namespace coppice;
using namespace std::chrono_literals;
using std::chrono::milliseconds;

enum class part : std::uint8_t {
  plain,
  replicas,
  singleton,
  durable_singleton,
  keyed,
  durable_keyed,
  guard,
  queue
};
inline const char* name_of(part kind) {
  constexpr const char* names[] = {"plain", "replicas",      "singleton", "durable_singleton",
                                   "keyed", "durable_keyed", "guard",     "queue"};
  return names[static_cast<int>(kind)];
}

/// One link of the chain. The last stage is the consumer; earlier stages with a handler are relays.
struct stage {
  part kind = part::plain;
  std::string id{};
  group_spec group{};  ///< used by stages with a handler
  guard_spec guard{};
  queue_spec queue{};

  bool has_handler() const { return kind != part::guard && kind != part::queue; }
  bool is_group() const { return kind != part::guard && kind != part::plain; }
  bool is_keyed() const { return kind == part::keyed || kind == part::durable_keyed; }
  bool is_durable() const { return kind == part::durable_keyed || kind == part::durable_singleton; }
};

/// The kinds up to `rolling_restart` are graceful.
enum class fault_kind : std::uint8_t {
  drain,
  restart,
  rolling_restart,
  kill,
  power_off,
  pause,
  store_outage,
  store_partition,
  partition,
  one_way_partition,
  link_reset
};
inline const char* name_of(fault_kind kind) {
  constexpr const char* names[] = {
      "drain",     "restart",      "rolling_restart", "kill",      "power_off",
      "pause",     "store_outage", "store_partition", "partition", "one_way_partition",
      "link_reset"};
  return names[static_cast<int>(kind)];
}

struct fault {
  fault_kind kind = fault_kind::kill;
  std::size_t node = 0;
  milliseconds delay{0};  ///< since the previous fault was injected
  milliseconds duration{0};
};

/// What the handlers do with some of the messages, besides applying them.
struct handler_plan {
  milliseconds work{0};  ///< how long the consumer takes for every message
  bool fails = false, defers = false, throws = false;
  bool overruns = false;  ///< succeeds only after the attempt timeout
  bool erases = false, saves = false;  ///< durable handlers call `erase()`, `save_so_far()`
};

inline std::string node_name(std::size_t node) { return "node" + std::to_string(node); }

struct plan {
  std::uint64_t seed = 0;
  std::size_t nodes = 1;
  std::size_t keys = 0;  ///< 0: messages have no key
  bool small_limits = false;
  bool fast_detection = true;  ///< the `loopback` liveness profile instead of the default one
  milliseconds attempt_timeout = queue_spec{}.each;
  std::vector<stage> stages{};
  handler_plan handlers{};
  /// Producers send a burst at the start, and around the beginning and the end of each fault.
  std::size_t burst_size = 0;
  milliseconds burst_duration{0};
  milliseconds request_timeout{0};
  milliseconds dead_letter_age{0};  ///< how long dead letters wait before they are retried
  std::vector<fault> faults{};

  bool has_abrupt_faults() const {
    return std::any_of(faults.begin(), faults.end(),
                       [](const fault& f) { return f.kind > fault_kind::rolling_restart; });
  }
};

inline void describe_limits(std::ostream& out, const stage& s) {
  if (s.kind == part::queue)
    out << "(in_hand " << s.queue.in_hand << ", tries " << s.queue.retry.tries << ", most "
        << s.queue.most << ')';
  else if (s.kind == part::guard)
    out << "(in_hand " << s.guard.in_hand << ", each " << s.guard.each.count() << " ms)";
  else if (s.is_keyed())
    out << "(capacity " << s.group.child.capacity << ", most " << s.group.most << ", idle "
        << s.group.idle.count() << " ms)";
  else out << "(capacity " << s.group.child.capacity << ", in_hand " << s.group.in_hand << ')';
}

inline std::string describe(const plan& p) {
  std::ostringstream out;
  out << "seed " << p.seed << ": " << p.nodes << " node(s), " << p.keys << " key(s), "
      << (p.small_limits ? "small limits, " : "default options, ")
      << (p.fast_detection ? "loopback" : "default") << " liveness, bursts of " << p.burst_size
      << " in " << p.burst_duration.count() << " ms\ntopology: producer";
  for (const stage& s : p.stages) {
    out << " -> " << s.id;
    if (p.small_limits) describe_limits(out, s);
  }
  const handler_plan& h = p.handlers;
  out << "\nhandlers: take " << h.work.count() << " ms of " << p.attempt_timeout.count()
      << (h.fails ? ", fail" : "") << (h.defers ? ", not_now" : "") << (h.throws ? ", throw" : "")
      << (h.overruns ? ", overrun" : "") << (h.erases ? ", erase" : "")
      << (h.saves ? ", save_so_far" : "") << "\nfaults:" << (p.faults.empty() ? " none\n" : "\n");
  for (const fault& f : p.faults)
    out << "  +" << f.delay.count() << " ms: " << name_of(f.kind) << ' ' << node_name(f.node)
        << " for " << f.duration.count() << " ms\n";
  return out.str();
}

}  // namespace topology
