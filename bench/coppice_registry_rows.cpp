// SPDX-License-Identifier: BSD-3-Clause

// A registry on three nodes. peers/otp_registry_rows.erl does the same with `pg`.

#include "coppice_registry_rows.hpp"

#include "coppice_liveness_watch.hpp"
#include "coppice_registry_host.hpp"

#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cmath>
#include <cstddef>
#include <cstdint>
#include <numeric>
#include <optional>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

namespace coppice::bench {

namespace registry_rows {
namespace {

using plain_host = registry_host<plain_value>;

/// Three nodes, each with a `Host` that is made from a number of actors.
template <class Host>
class three_nodes {
 public:
  /// Returns when the nodes are connected.
  explicit three_nodes(unsigned actors) {
    for (const unsigned each : {alpha, beta, gamma}) start(each, actors);
    on_each([](Host&, node& here) {
      const auto is_up = [](const member& m) { return m.opinion == opinion::up; };
      poll_until([&] { return std::ranges::all_of(here.cluster().members(), is_up); },
                 "the nodes have not connected");
    });
  }

  void start(unsigned which, unsigned actors) {
    nodes_.at(which).emplace(config_, node_names.at(which), actors);
  }
  /// Returns when the process has ended.
  void kill(unsigned which) { nodes_.at(which).reset(); }
  const controlled_node<Host>& operator[](unsigned which) const { return nodes_.at(which).value(); }

  /// Runs a step on all running nodes at once, and returns their results.
  template <class Step>
  auto on_each(const Step& step) const {
    std::vector<decltype((*this)[alpha].begin(step))> pending;
    for (const auto& each : nodes_)
      if (each) pending.push_back(each->begin(step));
    std::vector<decltype(pending.front()())> results;
    results.reserve(pending.size());
    for (const auto& finish : pending) results.push_back(finish());
    return results;
  }

  /// Registers `work` beside the earlier workloads, and waits until all nodes list it.
  void add(const workload& work) {
    on_each([work, size = entries_ += work.entries()](Host& host, node& here) {
      host.assign(here, work);
      Host::await_size(here, size);
    });
  }
  void verify(const workload& work) const {
    on_each([work](Host& host, node&) { host.verify(work); });
  }

 private:
  const cluster_on_loopback config_{{.nodes = {node_names.begin(), node_names.end()}}};
  std::array<std::optional<controlled_node<Host>>, node_names.size()> nodes_;
  std::size_t entries_ = 0;
};

/// Once all nodes list it, each registry has reached its peers.
constexpr workload warm_up{.prefix = 'w', .actors = 3, .keys_per_actor = 100};

// ---- registrations ------------------------------------------------------------------------------

template <class Value>
double registrations_per_second(const workload& work) {
  three_nodes<registry_host<Value>> nodes{work.actors_per_node()};
  nodes.add(warm_up);
  const stopwatch running;
  nodes.add(work);
  const double seconds = running.seconds();
  nodes.verify(work);
  return work.entries() / seconds;
}

// ---- lookups ------------------------------------------------------------------------------------

constexpr workload sought{
    .prefix = 's', .actors = 1'000, .keys_per_actor = 1, .actors_per_key = 10};

/// The sought entries are registered between the two halves of the others.
void fill_for_lookups(three_nodes<plain_host>& nodes, unsigned others) {
  const workload before{.prefix = 'a', .actors = 500, .keys_per_actor = others / 1'000};
  workload after = before;
  after.prefix = 'b';
  for (const workload& each : {before, sought, after}) nodes.add(each);
  nodes.verify(sought);
}

double microseconds_per_lookup(const three_nodes<plain_host>& nodes) {
  return nodes[alpha].run([](plain_host& host, node&) {
    constexpr unsigned passes = 100;
    std::vector<std::string> keys(sought.keys());
    for (unsigned i = 0; i < keys.size(); ++i) keys[i] = sought.key(i);
    std::size_t found = 0;
    const stopwatch running;
    for (unsigned pass = 0; pass < passes; ++pass)
      for (const std::string& key : keys) found += find_entries(host.list(), key).size();
    const double seconds = running.seconds();
    check(found == std::size_t{passes} * sought.entries(), "a lookup has missed entries");
    return seconds * 1e6 / (passes * sought.keys());
  });
}

// ---- a node that is killed, and one that returns ------------------------------------------------

struct watched_host : plain_host {
  using plain_host::plain_host;
  void build(children& top) {
    plain_host::build(top);
    watch.add_to(top);
  }

  liveness_watch watch;
};

struct failure_times {
  double return_ms = 0, remove_ms = 0;
  std::vector<liveness_watch::reading> during_return{};  ///< of each node
};

/// The entries of beta, which must outlast both failures.
constexpr workload lasting{
    .prefix = 'l', .actors = 10, .keys_per_actor = 10, .first_node = beta, .nodes = 1};

void await_requests_to_all(const three_nodes<watched_host>& nodes) {
  nodes.on_each([](watched_host& host, node&) {
    poll_until([&] { return host.watch.replying_nodes() == node_names.size(); },
               "the group's requests do not reach all nodes");
  });
}

/// Restarts gamma while alpha has so many entries, and then kills alpha.
failure_times measure_failures(unsigned entries) {
  const workload large{.actors = 1'000, .keys_per_actor = entries / 1'000, .nodes = 1};
  const auto take_reading = [](watched_host& host, node&) { return host.watch.take(); };
  three_nodes<watched_host> nodes{large.actors};
  nodes.add(lasting);
  nodes.add(large);
  await_requests_to_all(nodes);
  nodes.kill(gamma);
  nodes.on_each([](watched_host&, node& here) {
    poll_until([&] { return here.cluster().members().at(gamma).opinion == opinion::unreachable; },
               "the killed node has not become unreachable");
  });
  std::this_thread::sleep_for(100ms);  // the watches have then heard of it
  nodes.on_each(take_reading);

  failure_times times;
  const stopwatch returning;
  nodes.start(gamma, 0);
  nodes[gamma].run([size = entries + lasting.entries()](watched_host&, node& here) {
    plain_host::await_size(here, size);
  });
  times.return_ms = returning.seconds() * 1e3;
  await_requests_to_all(nodes);
  std::this_thread::sleep_for(300ms);  // a late probe takes effect at a later poll
  times.during_return = nodes.on_each(take_reading);
  nodes[gamma].run([large](watched_host& host, node&) { host.verify(large); });

  const stopwatch removing;
  nodes[alpha].signal(SIGKILL);
  const auto await_removal = [](watched_host&, node& here) {
    plain_host::await_size(here, lasting.entries());
  };
  for (const unsigned survivor : {beta, gamma}) nodes[survivor].run(await_removal);
  times.remove_ms = removing.seconds() * 1e3;
  nodes.kill(alpha);
  nodes.verify(lasting);
  return times;
}

void report_failures(const failure_times& times, const std::string& size) {
  liveness_watch::reading all;
  for (const liveness_watch::reading& each : times.during_return) {
    all.longest_silence = std::max(all.longest_silence, each.longest_silence);
    all.suspicions += each.suspicions;
    all.bypasses += each.bypasses;
  }
  const std::string returning = "registry_return" + size;
  report("registry_remove" + size, times.remove_ms, "ms");
  report(returning, times.return_ms, "ms");
  report(returning + "_silence", static_cast<double>(all.longest_silence.count()), "ms");
  report(returning + "_suspicions", static_cast<double>(all.suspicions), "changes");
  report(returning + "_bypasses", static_cast<double>(all.bypasses), "bypasses");
}

// ---- an idle registry ---------------------------------------------------------------------------

struct poke {
  static constexpr std::string_view name = "bench.poke";
  using reply = done;
};
struct pokes_due {};

/// Asks its counterpart on each peer once a second.
class poker : public actor<poke, pokes_due> {
 public:
  explicit poker(std::atomic<unsigned>* replies) : replies_(*replies) {}
  void started() {
    cluster& nodes = cluster_of(*this);
    for (const std::string name : node_names)
      if (name != nodes.self()) peers_.push_back(nodes.at<poke>(name + ':' + path()).value());
    send_every(1s, pokes_due{});
  }
  void on(const pokes_due&) {
    for (const ref<poke>& peer : peers_)
      ask(peer, poke{}, 10s).then([this](const result<done>& reply) { replies_ += reply ? 1 : 0; });
  }
  done on(const poke&) { return {}; }

 private:
  std::vector<ref<poke>> peers_;
  std::atomic<unsigned>& replies_;
};

/// A node without a registry, and with at most one `poker`.
struct poking_host {
  explicit poking_host(unsigned actors) : has_poker(actors > 0) {}
  void build(children& top) {
    if (has_poker) top.add<poker>("poker", &replies);
  }

  const bool has_poker;
  std::atomic<unsigned> replies{0};
};

/// The voluntary context switches of all threads so far, as the mean of the nodes.
template <class Host>
double wake_ups(const three_nodes<Host>& nodes) {
  const std::vector<long> counts = nodes.on_each([](Host&, node&) {
    rusage used{};
    check(::getrusage(RUSAGE_SELF, &used) == 0, "cannot read the context switches");
    return used.ru_nvcsw;
  });
  return static_cast<double>(std::reduce(counts.begin(), counts.end())) / node_names.size();
}

// ---- memory -------------------------------------------------------------------------------------

struct memory_use {
  double resident = 0, counted = 0;
};

template <class Host>
std::vector<memory_use> memory_of(const three_nodes<Host>& nodes) {
  return nodes.on_each([](Host&, node& here) {
    return memory_use{resident_bytes(), static_cast<double>(Host::counted_bytes(here))};
  });
}

void report_growth(const std::string& name, memory_use before, memory_use after, unsigned items) {
  report(name, (after.resident - before.resident) / items, "bytes");
  report_reference(name, (after.counted - before.counted) / items, "bytes");
}

/// Gives each actor of alpha an empty assignment, so that the memory for those messages exists.
template <class Host>
void warm_up_actors(const three_nodes<Host>& nodes, unsigned actors) {
  nodes[alpha].run([actors](Host& host, node& here) {
    host.assign(here, {.actors = actors, .nodes = 1});
    host.await_handled(actors);
  });
}

/// `work` has only actors of alpha.
template <class Value>
void report_entry_bytes(const std::string& name, const workload& work) {
  three_nodes<registry_host<Value>> nodes{work.actors};
  warm_up_actors(nodes, work.actors);
  nodes.add(warm_up);
  const auto before = memory_of(nodes);
  nodes.add(work);
  const auto after = memory_of(nodes);
  nodes.verify(work);
  report_growth(name, before[alpha], after[alpha], work.entries());
  report_growth(name + "_peer", before[beta], after[beta], work.entries());
}

void report_follower_bytes(const std::string& name, const workload& work) {
  const three_nodes<plain_host> nodes{work.actors};
  warm_up_actors(nodes, work.actors);
  const auto before = memory_of(nodes);
  nodes[alpha].run([work](plain_host& host, node& here) {
    host.assign(here, work, true);
    host.await_handled(2 * work.actors + work.entries());
  });
  report_growth(name, before[alpha], memory_of(nodes)[alpha], work.entries());
}

}  // namespace
}  // namespace registry_rows

using namespace registry_rows;

void registry_add(std::chrono::seconds) {
  const workload work{.actors = 3'000, .keys_per_actor = 100};
  report("registry_add", registrations_per_second<plain_value>(work), "entries/s");
}

void registry_add_refs(std::chrono::seconds) {
  const workload work{.actors = 90'000, .keys_per_actor = 1};
  report("registry_add_refs", registrations_per_second<value_with_ref>(work), "entries/s");
}

void registry_add_shared(std::chrono::seconds) {
  const workload work{.actors = 3'000, .keys_per_actor = 100, .actors_per_key = 30};
  report("registry_add_shared", registrations_per_second<plain_value>(work), "entries/s");
}

void registry_lookup(std::chrono::seconds) {
  three_nodes<plain_host> large{sought.actors_per_node()}, small{sought.actors_per_node()};
  fill_for_lookups(large, 1'000'000);
  fill_for_lookups(small, 1'000);
  std::vector<double> in_large, in_small;
  for (int turn = 0; turn < 21; ++turn) {
    in_large.push_back(microseconds_per_lookup(large));
    in_small.push_back(microseconds_per_lookup(small));
  }
  report("registry_lookup", percentile(in_large, 50), "us");
  report_reference("registry_lookup", percentile(in_small, 50), "us");
}

void registry_remove(std::chrono::seconds) {
  const failure_times small = measure_failures(100'000), large = measure_failures(1'000'000);
  report_failures(small, "");
  report_failures(large, "_1m");
  report("registry_remove_growth", large.remove_ms / small.remove_ms, "times");
  report("registry_return_growth", large.return_ms / small.return_ms, "times");
}

void registry_idle(std::chrono::seconds) {
  constexpr std::chrono::seconds idle_time{5};
  const workload work{.actors = 30, .keys_per_actor = 100};
  three_nodes<plain_host> listing{work.actors_per_node()};
  const three_nodes<poking_host> poking{1}, empty{0};
  listing.add(work);
  const auto read_all = [&] {
    return std::array{wake_ups(listing), wake_ups(poking), wake_ups(empty)};
  };
  std::this_thread::sleep_for(1'500ms);
  poking.on_each([](poking_host& host, node&) { host.replies = 0; });
  const auto before = read_all();
  const stopwatch idle;
  std::this_thread::sleep_for(idle_time);
  const auto after = read_all();
  const double seconds = idle.seconds();
  for (const unsigned replies :
       poking.on_each([](poking_host& host, node&) { return host.replies.load(); }))
    check(std::abs(replies / 2.0 - seconds) <= 1.5, "the reference has not asked once a second");
  listing.verify(work);
  report("registry_idle", (after[0] - before[0]) / seconds, "Hz");
  report_reference("registry_idle", (after[1] - before[1]) / seconds, "Hz");
  report("registry_idle_baseline", (after[2] - before[2]) / seconds, "Hz");
}

void registry_bytes(std::chrono::seconds) {
  const workload unique{.actors = 2'000, .keys_per_actor = 100, .nodes = 1};
  const workload one_each{.actors = 30'000, .keys_per_actor = 1, .nodes = 1};
  workload shared = unique, long_keys = unique;
  shared.actors_per_key = 10;
  long_keys.key_bytes = 36;
  report_entry_bytes<plain_value>("registry_bytes", unique);
  report_entry_bytes<plain_value>("registry_bytes_shared", shared);
  report_entry_bytes<plain_value>("registry_bytes_long", long_keys);
  report_entry_bytes<plain_value>("registry_bytes_actors", one_each);
  report_entry_bytes<value_with_ref>("registry_bytes_refs", one_each);
  report_follower_bytes("registry_bytes_follower", unique);
}

}  // namespace coppice::bench
