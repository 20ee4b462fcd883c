// SPDX-License-Identifier: BSD-3-Clause
// Overload together with node and network faults. Each seed draws a receiver, its options, a guard
// or a queue in front of it, a load of 3 to 20 times its capacity, and faults. A calm phase
// follows, in which every request must succeed, pools must shrink and modes must turn off. No
// request answered `overloaded` may have run, and durable actors and queues keep their guarantees.
// `./dev replay SEED overload_chaos` prints the log of one run, with the number of each request.
#include "overload_cluster.hpp"
#include "seeds.hpp"

#include <doctest/doctest.h>

#include <algorithm>
#include <map>
#include <random>
#include <set>
#include <sstream>
#include <tuple>

using namespace coppice;
using namespace overload_simulation;
using namespace std::chrono_literals;

namespace {

constexpr std::size_t node_count = overload_cluster::nodes;
constexpr milliseconds work_time = 100ms, request_timeout = 600ms, overload_time = 4s;

enum class fault_kind : std::uint8_t { restart, kill, power_off, stall, partition, one_way, reset };

struct planned_fault {
  fault_kind kind;
  std::size_t node;
  milliseconds at, lasts;
};

struct overload_plan {
  service_spec service{.work = work_time};
  bool has_priorities = false;
  std::size_t keys = 1;
  std::size_t slots = 1;  ///< handlers that can run at once, before a pool grows
  std::size_t factor = 1;  ///< the load as a multiple of the capacity
  std::vector<planned_fault> faults{};

  bool is_pool() const { return service.receiver == receiver_kind::pool; }
  bool grows() const { return service.group.max_replicas > 0; }
};

class plan_generator {
 public:
  explicit plan_generator(std::uint64_t seed) : seed_(seed), random_(seed) {}

  overload_plan draw() {
    draw_receiver();
    draw_faults();
    plan_.has_priorities = any(2) == 0;
    plan_.factor = 3 + any(18);
    if (any(3) == 0) plan_.service.group.max_wait = milliseconds{50 + any(400)};
    if (any(4) == 0) draw_guard();
    if (seed_ % 4 == 3) draw_queue();
    return plan_;
  }

 private:
  std::size_t any(std::size_t below) { return random_() % below; }

  /// Consecutive seeds cover all receivers.
  void draw_receiver() {
    using enum receiver_kind;
    constexpr receiver_kind kinds[] = {pool,  pool,      durable,          pool,
                                       keyed, singleton, durable_singleton};
    const std::size_t choice = seed_ % std::size(kinds);
    plan_.service.receiver = kinds[choice];
    group_options& group = plan_.service.group;
    if (any(2) == 0) group.role = "back";
    if (kinds[choice] == keyed || kinds[choice] == durable) plan_.slots = plan_.keys = 1 + any(3);
    if (!plan_.is_pool()) return;
    group.replicas = static_cast<std::uint32_t>(choice == 1 ? 2 : 1 + any(2));
    if (choice != 0) group.max_in_flight = static_cast<std::uint32_t>(1 + any(2));
    if (choice == 1) group.max_replicas = static_cast<std::uint32_t>(3 + any(6));
    plan_.slots = std::size_t{group.replicas} * (group.role.empty() ? 3 : 2);
  }

  void draw_faults() {
    const bool only_graceful = any(4) == 0;
    for (std::size_t left = any(4); left > 0; --left)
      plan_.faults.push_back({only_graceful ? fault_kind::restart : static_cast<fault_kind>(any(7)),
                              any(node_count), milliseconds{any(overload_time.count())},
                              milliseconds{100 + any(2'000)}});
  }

  void draw_guard() {
    guard_options& guard = plan_.service.guard.emplace(guard_options{.id = "guard"});
    if (any(3) > 0) guard.max_in_flight = static_cast<std::uint32_t>(1 + any(4));
    if (any(4) == 0) guard.per_second = 20;
    if (any(3) == 0) guard.max_wait = milliseconds{50 + any(400)};
  }

  /// Only optional deliveries and `max_wait` make a consumer shed. Without abrupt faults no attempt
  /// may fail, so a single one must suffice.
  void draw_queue() {
    const bool is_graceful =
        std::all_of(plan_.faults.begin(), plan_.faults.end(),
                    [](const planned_fault& f) { return f.kind == fault_kind::restart; });
    plan_.service.queue = {.id = "jobs", .retry = {200ms, 2s, is_graceful ? 1u : 1'000u}};
    if (plan_.service.group.max_wait == 0ms || any(2) == 0)
      plan_.service.queued = request_kind::optional;
    plan_.factor = 3;  // all of the backlog has to be handled
    if (plan_.keys == 1) plan_.keys = 24;
  }

  const std::uint64_t seed_;
  std::mt19937_64 random_;
  overload_plan plan_;
};

std::string describe(const overload_plan& plan) {
  constexpr const char* receivers[] = {"pool", "keyed", "durable", "singleton",
                                       "durable singleton"};
  const service_spec& s = plan.service;
  std::ostringstream text;
  text << receivers[static_cast<std::size_t>(s.receiver)] << " role='" << s.group.role
       << "' copies=" << s.group.replicas << " in_hand=" << s.group.max_in_flight
       << " max_copies=" << s.group.max_replicas << " max_wait=" << s.group.max_wait.count();
  if (s.guard)
    text << "; guard in_hand=" << s.guard->max_in_flight << " per_second=" << s.guard->per_second
         << " max_wait=" << s.guard->max_wait.count();
  if (s.queue)
    text << "; queue tries=" << s.queue->retry.max_attempts
         << " optional=" << (s.queued == request_kind::optional);
  text << "; load=" << plan.factor << "x keys=" << plan.keys
       << " priorities=" << plan.has_priorities << " faults=" << plan.faults.size();
  return text.str();
}

/// What has happened in all runs, to show that the checks were not vacuous.
struct coverage {
  int shed = 0, shed_deliveries = 0, repeated = 0, growths = 0, modes = 0;
};

class overload_run {
 public:
  overload_run(std::uint64_t seed, const overload_plan& plan)
      : plan_(plan), cluster_(seed, plan.service, seeds::replaying()), run_(cluster_.run) {}

  /// Returns the violations, one on each line.
  std::string play(coverage& seen) {
    overload();
    if (plan_.service.queue) seen.shed_deliveries += static_cast<int>(cluster_.shed());
    if (recover()) {
      stay_calm();
      check_idle();
      check_applied();
    }
    check_answers();
    for (const request_record& r : cluster_.requests) {
      seen.shed += r.was_shed();
      seen.repeated += r.starts > 1;
    }
    seen.growths += cluster_.growths_logged;
    seen.modes += cluster_.modes_logged;
    return violations_;
  }

 private:
  /// Returns `holds`.
  bool expect(bool holds, const std::string& otherwise) {
    constexpr std::size_t max_report_bytes = 1'500;
    if (!holds && violations_.size() < max_report_bytes) violations_ += otherwise + '\n';
    return holds;
  }
  void expect_of(std::size_t id, bool holds, const char* otherwise) {
    if (holds) return;
    const auto& failure = cluster_.requests[id].failure;
    expect(false, '#' + std::to_string(id) + ' ' + otherwise +
                      (failure ? ": " + failure->message() : std::string{}));
  }
  template <class F>
  bool eventually(span limit, F holds) {
    for (const span end = run_.now() + limit; !holds(); run_.advance(100ms))
      if (run_.now() >= end) return false;
    return true;
  }

  void ask_at_random() {
    const auto kind = static_cast<request_kind>(run_.any(plan_.has_priorities ? 4 : 2));
    const std::size_t node = run_.any(node_count);
    cluster_.ask(node, std::to_string(run_.any(plan_.keys)), kind, request_timeout);
  }

  // ---- phases -----------------------------------------------------------------------------------

  void overload() {
    const std::size_t count = plan_.factor * plan_.slots * (overload_time / work_time);
    const auto any_time = [this] { return span{run_.any(span{overload_time}.count())}; };
    for (std::size_t i = 0; i < count; ++i) run_.after(any_time(), [this] { ask_at_random(); });
    // A fault may lose one-way events.
    for (int i = 0; i < 10 && plan_.is_pool() && plan_.faults.empty(); ++i)
      run_.after(any_time(), [this] { cluster_.notify(run_.any(node_count)); });
    for (const planned_fault& f : plan_.faults) run_.after(f.at, [this, &f] { inject(f); });
    run_.advance(overload_time);
  }

  void inject(const planned_fault& f) {
    const std::size_t next = (f.node + 1) % node_count;
    const std::uint64_t life = run_[f.node].life();
    switch (f.kind) {
      case fault_kind::restart: run_.shut_down(f.node); break;
      case fault_kind::kill: run_.end(f.node, testing::crash::killed); break;
      case fault_kind::power_off: run_.end(f.node, testing::crash::powered_off); break;
      case fault_kind::stall: run_.stall(f.node, f.lasts); break;
      case fault_kind::partition: run_.cut(next, f.node); [[fallthrough]];
      case fault_kind::one_way: run_.cut(f.node, next); break;
      case fault_kind::reset: run_.reset(f.node, next); break;
    }
    ++unhealed_;
    run_.after(f.lasts, [this, &f, life] { heal(f, life); });
  }

  void heal(const planned_fault& f, std::uint64_t life) {
    if (f.kind == fault_kind::restart && run_[f.node].running() && run_[f.node].life() == life)
      return run_.after(100ms, [this, &f, life] { heal(f, life); });
    if (f.kind == fault_kind::partition || f.kind == fault_kind::one_way) run_.mend();
    if (f.kind <= fault_kind::power_off) run_.start(f.node);
    --unhealed_;
  }

  /// Waits until leases have been taken over, breakers have closed, and the queue is empty.
  bool recover() {
    if (!expect(eventually(1min, [this] { return unhealed_ == 0 && run_.all_up(); }),
                "the cluster does not heal"))
      return false;
    run_.advance(request_timeout);
    for (std::size_t node = 0; node < node_count; ++node)
      for (std::size_t key = 0; key < std::min<std::size_t>(plan_.keys, 3); ++key)
        if (!expect(eventually(plan_.faults.empty() ? 2s : 30s, [&] { return probe(node, key); }),
                    "node " + std::to_string(node) + " gets no reply after the overload"))
          return false;
    return expect(eventually(5min, [this] { return is_queue_empty(); }),
                  "the queue does not drain");
  }

  bool probe(std::size_t node, std::size_t key) {
    cluster_.ask(node, std::to_string(key), request_kind::normal, request_timeout);
    const request_record& r = cluster_.requests.back();
    run_.advance_until([&r] { return r.answers > 0; }, 2 * request_timeout);
    return r.succeeded();
  }

  bool is_queue_empty() {
    if (!plan_.service.queue) return true;
    const auto is_pending = [](const request_record& r) { return r.succeeded() && !r.finished; };
    return cluster_.queue_metric("waiting") + cluster_.queue_metric("in_hand") == 0 &&
           (cluster_.queue_metric("dead") > 0 ||
            std::none_of(cluster_.requests.begin(), cluster_.requests.end(), is_pending));
  }

  /// One request or event at a time, for long enough that pools shrink.
  void stay_calm() {
    run_.note("the calm phase begins");
    const std::size_t first = cluster_.requests.size();
    const span end = run_.now() + (cluster_.growths_logged > 0 ? 63s : 3s);
    while (run_.now() < end) {
      ask_at_random();
      run_.advance(2 * work_time);
      if (plan_.is_pool()) cluster_.notify(run_.any(node_count));
      run_.advance(2 * work_time);
    }
    for (std::size_t id = first; id < cluster_.requests.size(); ++id)
      expect_of(id, cluster_.requests[id].succeeded(), "has failed in the calm phase");
    expect(eventually(5s, [this] { return is_queue_empty(); }), "the queue has a backlog again");
  }

  // ---- checks -----------------------------------------------------------------------------------

  void check_idle() {
    expect(cluster_.overloaded() == 0, "coppice_overloaded is still 1");
    expect(cluster_.queue_metric("dead") == 0, "the queue has dead letters");
    expect(cluster_.notices_handled == cluster_.notices_sent, "a one-way event was lost");
    const group_options& group = plan_.service.group;
    for (std::size_t node = 0; node < node_count; ++node) {
      const std::string where = " on node " + std::to_string(node);
      // If the end of a peer's overload was lost in a fault, its last report has to expire.
      const auto is_off = [&] { return !cluster_.is_mode_on(node); };
      expect(eventually(plan_.faults.empty() ? 1s : 6s, is_off), "the mode is still on" + where);
      const detail::group_state state = cluster_.group_state(node).value();
      expect(state.in_hand + state.elsewhere + state.waiting == 0, "requests remain" + where);
      if (!plan_.is_pool() || (node == 0 && !group.role.empty())) continue;
      const std::size_t children = cluster_.count_children(node).value();
      expect(state.copies == group.replicas && children == group.replicas,
             "the pool has " + std::to_string(state.copies) + " replicas and " +
                 std::to_string(children) + " children" + where);
    }
  }

  void check_answers() {
    const bool may_repeat = plan_.service.queue || plan_.service.is_durable();
    for (std::size_t id = 0; id < cluster_.requests.size(); ++id) {
      const request_record& r = cluster_.requests[id];
      const bool caller_lives = run_[r.node].life() == r.life;
      expect_of(id, r.answers == 1 || (r.answers == 0 && !caller_lives), "has not got one reply");
      expect_of(id, !r.was_shed() || r.starts == 0, "was executed, and answered `overloaded`");
      expect_of(id, !r.was_shed() || r.failure->not_executed(), "was shed with an unknown outcome");
      const bool is_idempotent =
          r.kind == request_kind::idempotent || r.kind == request_kind::optional;
      expect_of(id, r.starts <= 1 || is_idempotent || may_repeat, "was executed twice");
    }
  }

  /// The requests that have taken effect, in their order for each key.
  std::vector<std::size_t> applied() {
    if (!plan_.service.is_durable()) return cluster_.finish_order;
    std::vector<std::size_t> all;
    const std::size_t actors = plan_.service.receiver == receiver_kind::durable ? plan_.keys : 1;
    for (std::size_t key = 0; key < actors; ++key)
      for (const std::size_t id : cluster_.committed(std::to_string(key))) all.push_back(id);
    return all;
  }

  /// Order is promised for acknowledged requests, unless a guard retries them for their caller.
  void check_applied() {
    const service_spec& s = plan_.service;
    const bool is_ordered = s.queue || (s.is_durable() && !s.guard);
    std::set<std::size_t> seen;
    std::map<std::tuple<std::size_t, std::uint64_t, std::string>, std::size_t> last_of_sender;
    for (const std::size_t id : applied()) {
      const request_record& r = cluster_.requests[id];
      const bool is_first = seen.insert(id).second;
      expect_of(id, is_first || !s.is_durable(), "was applied twice");
      expect_of(id, !r.failure || !r.failure->not_executed(), "was applied despite its refusal");
      if (!is_first || !is_ordered || !r.succeeded()) continue;
      std::size_t& last = last_of_sender[{r.node, r.life, r.key}];
      expect_of(id, id >= last, "was overtaken by a later request of its sender");
      last = std::max(last, id);
    }
    for (std::size_t id = 0; id < cluster_.requests.size(); ++id)
      expect_of(id, !cluster_.requests[id].succeeded() || seen.contains(id),
                "was acknowledged but never applied");
  }

  const overload_plan& plan_;
  overload_cluster cluster_;
  testing::simulation& run_;
  int unhealed_ = 0;
  std::string violations_;
};

}  // namespace

TEST_CASE("under overload and faults no refused request is executed, and the service recovers" *
          seeds::suite()) {
  constexpr std::uint64_t seeds_for_coverage = 12;
  const seeds all{seeds_for_coverage, 2'000};
  coverage seen;
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    const overload_plan plan = plan_generator{seed}.draw();
    INFO("./dev replay ", seed, " overload_chaos: ", describe(plan));
    const std::string violations = overload_run{seed, plan}.play(seen);
    CHECK_MESSAGE(violations.empty(), violations);
  }
  // A few arbitrary seeds need not contain everything.
  if (all.end - all.first < (all.first == 1 ? seeds_for_coverage : 100)) return;
  CHECK(seen.shed > 0);
  CHECK(seen.shed_deliveries > 0);
  CHECK(seen.repeated > 0);
  CHECK(seen.growths > 0);
  CHECK(seen.modes > 0);
}
