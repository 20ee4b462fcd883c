// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <random>
#include <string>
#include <vector>

/// A service that a seed generates, and the checks of what it does while its nodes come and go.
namespace generated {

using namespace std::chrono_literals;
using millis = std::chrono::milliseconds;

/// The random source of the service. It is separate from the simulation's, so a change in the
/// library does not change the groups and nodes of a seed.
class random_source {
 public:
  explicit random_source(std::uint64_t seed) : engine_(seed) {}

  std::size_t below(std::size_t end) { return engine_() % end; }
  bool one_in(std::size_t count) { return below(count) == 0; }
  millis up_to(millis longest) {
    return millis{below(static_cast<std::size_t>(longest.count()) + 1)};
  }
  template <class T>
  T among(const std::vector<T>& all) {
    return all[below(all.size())];
  }

 private:
  std::mt19937_64 engine_;
};

enum class kind : std::uint8_t {
  plain_keys,
  durable_keys,
  replicas,
  plain_singleton,
  durable_singleton
};
enum class queueing : std::uint8_t { none, by_key, without_key };

/// One group. If it has a queue, all its messages pass through that queue.
struct group_plan {
  std::string id{};
  kind of = kind::plain_keys;
  queueing queue = queueing::none;
  std::size_t keys = 1;
  std::uint32_t replicas = 1, max_in_flight = 0;
  millis stopping{0};  ///< how long that hook of a plain actor takes
  bool is_in_memory = false;  ///< plain keys or a plain singleton, with a state
  millis checkpoint{0};

  bool keeps_history() const { return is_durable() || is_in_memory; }
  bool is_durable() const { return of == kind::durable_keys || of == kind::durable_singleton; }
  bool is_singleton() const { return of >= kind::plain_singleton; }
  bool has_one_instance() const { return of == kind::plain_keys || of == kind::plain_singleton; }
  bool is_ordered() const { return of != kind::replicas || queue == queueing::by_key; }
};

/// The groups and the cluster of one seed.
struct service_plan {
  explicit service_plan(random_source& random) : nodes(2 + random.below(6)) {
    callers = random.one_in(2) ? 0 : random.below(nodes - 1);
    const bool has_backlog = random.one_in(8);
    // A backlog's host stops first, so a second host must run from the beginning.
    const std::size_t first_hosts = has_backlog ? 2 : 1;
    late_hosts = random.one_in(2) ? 0 : random.below(nodes - callers - first_hosts + 1);
    if (random.one_in(3)) link_delay = 1ms + random.up_to(19ms);
    if (random.one_in(5)) bytes_per_ms = 1'250;
    store_latency = random.one_in(3) ? 5ms + random.up_to(20ms) : random.up_to(2ms);
    busy_groups = 2 + random.below(3);
    for (std::size_t i = 0; i < busy_groups; ++i) add_group(random, random.one_in(5));
    if (has_backlog) add_group(random, false);
  }

  bool is_host(std::size_t node) const { return node >= callers; }
  bool is_late(std::size_t node) const { return node >= nodes - late_hosts; }
  /// Whether a further group follows the busy ones. It gets only a backlog that outlasts a stop.
  bool has_backlog() const { return groups.size() > busy_groups; }

  std::string description() const {
    std::string text = std::to_string(nodes) + " nodes, of which the first " +
                       std::to_string(callers) + " only call and the last " +
                       std::to_string(late_hosts) + " start later; links " +
                       std::to_string(link_delay.count()) + " ms, store " +
                       std::to_string(store_latency.count()) + " ms; groups";
    for (const group_plan& each : groups) text += ' ' + each.id;
    return has_backlog() ? text + " (with a backlog)" : text;
  }

  std::size_t nodes, callers = 0, late_hosts = 0;
  millis link_delay{0}, store_latency{0};
  std::size_t bytes_per_ms = 1'000'000;
  std::size_t busy_groups = 0;
  std::vector<group_plan> groups;

 private:
  void add_group(random_source& random, bool has_queue) {
    static constexpr std::array names{"plain-keys", "durable-keys", "replicas", "plain-singleton",
                                      "durable-singleton"};
    group_plan made;
    made.of = has_queue ? random.among<kind>({kind::replicas, kind::replicas, kind::plain_keys,
                                              kind::durable_keys})
              : random.one_in(4) ? kind::plain_keys
                                 : static_cast<kind>(random.below(names.size()));
    made.id = names.at(static_cast<std::size_t>(made.of)) + ('-' + std::to_string(groups.size()));
    if (made.has_one_instance() && !random.one_in(3)) {
      made.is_in_memory = true;
      if (random.one_in(2)) made.checkpoint = 10ms + random.up_to(500ms);
      made.id.replace(0, made.id.find('-'), made.checkpoint > 0ms ? "checkpointed" : "in-memory");
    }
    if (has_queue) {
      const bool lacks_key = made.of == kind::replicas && random.one_in(2);
      made.queue = lacks_key ? queueing::without_key : queueing::by_key;
      made.id = (lacks_key ? "queued-" : "queued-by-key-") + made.id;
    }
    if (!made.is_singleton() && made.is_ordered()) made.keys = 1 + random.below(6);
    if (made.of == kind::replicas) {
      made.replicas = static_cast<std::uint32_t>(1 + random.below(3));
      made.max_in_flight = random.one_in(3) ? 2 : 0;
    }
    if (random.one_in(3)) made.stopping = random.up_to(60ms);
    groups.push_back(made);
  }
};

}  // namespace generated
