// SPDX-License-Identifier: BSD-3-Clause
// Checks that work for a healthy receiver finishes within a bound while other receivers of its
// inbox or queue are in trouble. The bound does not depend on the depth of their backlogs: it is
// 10 s while permits are left, and otherwise one round of attempts more.
#include "planted_fault.hpp"
#include "seeds.hpp"
#include "topology/faults.hpp"

#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/queue.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>

#include <doctest/doctest.h>

#include <sstream>

namespace topology::fairness {
namespace {

// ---- the plan -----------------------------------------------------------------------------------

/// A slow or hanging receiver also sheds load if its group has a `max_wait` or a small mailbox.
enum class trouble : std::uint8_t { slow, hanging, failing, deferring, throwing, parked };
constexpr const char* trouble_names[] = {"slow",      "hanging",  "failing",
                                         "deferring", "throwing", "parked"};

enum class route : std::uint8_t { deliver, reminder, queue, subscription };
constexpr const char* route_names[] = {"deliver", "reminder", "queue", "subscription"};

constexpr std::size_t healthy_receivers = 4;

struct scenario : environment {
  route via = route::deliver;
  std::vector<trouble> troubled{};  ///< by receiver
  std::size_t depth = 0;  ///< the messages for each of them
  milliseconds work{0};  ///< how long a slow one takes for each
  group_options receivers{.id = "receivers"};
  queue_options queue{.id = "jobs"};

  bool uses_inbox() const { return via == route::deliver || via == route::reminder; }
  std::size_t permits() const {
    return uses_inbox() ? receivers.inbox.max_in_flight : queue.max_in_flight;
  }
  bool has_any(trouble kind) const { return std::ranges::find(troubled, kind) != troubled.end(); }

  /// How long a troubled receiver can keep a permit. A delivery waits while its actor restarts.
  milliseconds longest_attempt() const {
    const milliseconds each =
        uses_inbox() ? receivers.inbox.attempt_timeout : queue.attempt_timeout;
    if (has_any(trouble::hanging)) return each;
    milliseconds longest = has_any(trouble::slow) ? work : 50ms;
    const retry_options restarts = detail::copy_spec(receivers, 1).backoff;
    if (has_any(trouble::throwing)) longest = std::max(longest, restarts.max_delay);
    if (has_any(trouble::parked))
      longest = std::max(longest, restarts.max_delay * restarts.max_attempts);
    return std::min(longest, each);
  }

  /// For commits and polls, and for a partition to load the backlogs after a fault.
  milliseconds overhead() const {
    const auto pages = faults.empty() ? 0 : troubled.size() * depth / limits.rows_per_load;
    return 10s + static_cast<std::int64_t>(pages) * 100ms;
  }

  /// A healthy receiver does not wait while permits are left for it. Otherwise it waits for one
  /// round, in which the partitions take turns, and so do the receivers within each.
  milliseconds bound() const {
    constexpr std::size_t uneven_partitions = 4;
    if (troubled.size() < (uses_inbox() ? permits() / 4 : permits())) return overhead();
    const auto attempts = 2 + uneven_partitions * (troubled.size() + 1) / permits();
    return overhead() + static_cast<std::int64_t>(attempts) * longest_attempt();
  }
};

void choose_receivers(scenario& s, random_source& random) {
  constexpr std::size_t most_messages = 700;
  using enum trouble;
  const auto any_trouble = [&] {
    return random.pick({slow, slow, slow, hanging, failing, deferring, throwing, parked});
  };
  // Deep enough to fill one actor's share of an inbox, and to outlast the bound.
  s.depth = 24 + (s.uses_inbox() ? std::min<std::size_t>(s.permits() / 4, 128) : 0);
  const std::size_t count = random.pick({1u, 2u, 4u, 4u, 6u, 12u, 28u});
  s.troubled.assign(std::min(count, most_messages / s.depth), any_trouble());
  if (random.one_in(3)) std::ranges::generate(s.troubled, any_trouble);
  s.work = random.pick({2s, 5s, 20s});
}

/// Removes the documented ways in which one receiver can exhaust what all of them need.
void leave_room(scenario& s) {
  const std::size_t messages = s.troubled.size() * s.depth;
  s.queue.capacity = std::max<std::uint64_t>(s.queue.capacity, 4 * messages);
  s.receivers.inbox.capacity = std::max<std::uint64_t>(s.receivers.inbox.capacity, 4 * messages);
  const auto actors = static_cast<std::uint32_t>(s.troubled.size() + healthy_receivers + 1);
  s.receivers.capacity = std::max(s.receivers.capacity, actors);
  s.queue.time_to_live = std::max<milliseconds>(s.queue.time_to_live, 1h);
  // A healthy receiver would shed its own work while it loads its state.
  if (s.receivers.max_wait > 0ms) s.receivers.max_wait = std::max(s.receivers.max_wait, 100ms);
}

scenario generate(std::uint64_t seed) {
  random_source random{seed};
  scenario s;
  s.seed = seed;
  s.nodes = random.one_in(5) ? 3 : 1;
  s.via = random.pick({route::deliver, route::deliver, route::reminder, route::reminder,
                       route::queue, route::queue, route::subscription});
  const std::uint64_t rarity = random.pick({0u, 6u, 3u, 3u});
  vary(s.receivers, random, rarity);
  make_valid_for_keys(s.receivers);
  if (!s.uses_inbox()) vary(s.queue, random, rarity);
  if (rarity > 0 && random.one_in(2))
    s.queue.max_in_flight = s.receivers.inbox.max_in_flight = random.pick({1u, 4u, 16u});
  choose_receivers(s, random);
  leave_room(s);
  if (s.has_any(trouble::hanging))  // long waits are costly, above all in a cluster
    for (milliseconds* const each : {&s.queue.attempt_timeout, &s.receivers.inbox.attempt_timeout})
      *each = std::min<milliseconds>(*each, s.nodes == 1 ? 60s : 5s);
  if (s.nodes > 1) s.work = 2s;
  for (auto count = random.pick({0, 0, 1, 1, 2}); count > 0; --count) {
    s.faults.push_back(choose_fault(s, random, random.one_in(4)));
    if (random.one_in(2)) s.faults.back().kind = fault_kind::kill_all;
  }
  choose_clocks(s, random);
  choose_limits(s, random);
  return s;
}

std::string describe(const scenario& s) {
  std::ostringstream out;
  out << "seed " << s.seed << ": " << s.depth << " messages by "
      << route_names[static_cast<int>(s.via)] << " for each of:";
  for (const trouble kind : s.troubled) out << ' ' << trouble_names[static_cast<int>(kind)];
  out << "\nslow ones take " << s.work.count() << " ms; the bound is " << s.bound().count()
      << " ms";
  describe_options(out, "receivers", s.receivers);
  if (!s.uses_inbox()) describe_options(out, "queue", s.queue);
  describe_environment(out, s);
  return out.str();
}

// ---- the application ----------------------------------------------------------------------------

/// The receivers are numbered, and the troubled ones come first.
struct job {
  static constexpr std::string_view name = "fairness.job";
  std::size_t receiver = 0;
  static constexpr auto key = &job::receiver;
  using reply = done;
};
/// Delivers a job to each receiver from `first` up to but excluding `end`.
struct deliver_jobs {
  static constexpr std::string_view name = "fairness.deliver_jobs";
  std::size_t sender = 0, first = 0, end = 0;
  static constexpr auto key = &deliver_jobs::sender;
  using reply = done;
};
struct set_reminders {
  static constexpr std::string_view name = "fairness.set_reminders";
  std::size_t receiver = 0, count = 1;
  bool is_periodic = false;
  static constexpr auto key = &set_reminders::receiver;
  using reply = done;
};
constexpr milliseconds reminder_delay = 1s;

struct observations {
  const scenario& planned;
  testing::simulation* run = nullptr;
  std::map<std::size_t, std::size_t> runs{};  ///< of the handler, by receiver
};

struct job_count {
  std::size_t jobs = 0;
};

class sender : public durable<job_count, deliver_jobs> {
 public:
  explicit sender(ref<job> to) : to_(std::move(to)) {}
  done on(const deliver_jobs& d) {
    for (std::size_t receiver = d.first; receiver < d.end; ++receiver)
      deliver(*this, to_, job{receiver});
    return {};
  }

 private:
  ref<job> to_;
};

class receiver : public durable<job_count, job, set_reminders> {
 public:
  explicit receiver(observations* seen) : seen_(*seen) {}

  void started() {
    const std::size_t self = std::stoul(key());
    if (trouble_of(self) == trouble::parked && seen_.runs[self] > 0)
      throw std::runtime_error{"it cannot start"};
  }
  task<result<done>> on(const job& j) {
    ++seen_.runs[j.receiver];
    seen_.run->note("receiver " + key() + " begins a job");
    const std::optional<trouble> kind = trouble_of(j.receiver);
    if (kind == trouble::failing) co_return fail("deliberate failure");
    if (kind == trouble::deferring) co_return retry_later("deliberate delay");
    if (kind == trouble::throwing || kind == trouble::parked)
      throw std::runtime_error{"deliberate exception"};
    if (kind) {
      auto working = pause(kind == trouble::slow ? seen_.planned.work : 24h);
      co_await working;
    }
    ++change().jobs;
    co_return done{};
  }
  done on(const set_reminders& r) {
    for (std::size_t i = 0; i < r.count; ++i) {
      if (r.is_periodic) remind_every(*this, "periodic", reminder_delay, job{r.receiver});
      else remind_after(*this, std::to_string(i), reminder_delay, job{r.receiver});
    }
    return {};
  }

 private:
  std::optional<trouble> trouble_of(std::size_t number) const {
    if (number >= seen_.planned.troubled.size()) return std::nullopt;
    return seen_.planned.troubled[number];
  }

  observations& seen_;
};

// ---- a run --------------------------------------------------------------------------------------

class experiment {
 public:
  experiment(const scenario& s, bool verbose)
      : plan_(s),
        seen_{s},
        nodes_{s,
               {.build = [this](testing::simulated_node& n, children& to) { build(n.index(), to); },
                .on_end = [this](std::size_t machine) { refs_[machine] = {}; },
                .send_burst = [](milliseconds) {}},
               verbose} {
    seen_.run = &nodes_.run;
  }

  /// Says which work was starved; empty if none was.
  std::string play() {
    if (!nodes_.start_all()) return "the nodes do not connect";
    nodes_.run.advance(2'500ms);
    const std::size_t periodic = plan_.troubled.size() + healthy_receivers;
    if (plan_.via == route::reminder &&
        !nodes_.ask(0, refs_[0].reminders, set_reminders{periodic, 1, true}))
      return "the periodic reminder is refused";
    create_backlogs();
    fault_injector{nodes_}.play();
    nodes_.store.lose_one_reply_in(0);  // each one restarts a partition, with all its receivers
    if (!nodes_.start_all()) return "the nodes do not reconnect";
    if (plan_.clock_skew > 0ms) nodes_.synchronise_clocks(0ms);
    nodes_.run.advance(3s);
    // The second time, the healthy receivers have been served before.
    for (int round = 0; round < 2; ++round)
      if (std::string starved = probe(); !starved.empty()) return starved;
    return plan_.via == route::reminder ? await_period(periodic) : "";
  }

 private:
  struct addresses {
    ref<job> queue;
    ref<deliver_jobs> senders;
    ref<set_reminders> reminders;
  };

  void build(std::size_t machine, children& tree) {
    addresses& here = refs_[machine];
    const auto receivers = tree.keyed<receiver>(plan_.receivers, &seen_);
    here.reminders = receivers;
    if (plan_.via == route::deliver)
      here.senders = tree.keyed<sender>("senders", ref<job>{receivers});
    if (plan_.via == route::queue) here.queue = tree.queue<job>(plan_.queue, receivers);
    if (plan_.via != route::subscription) return;
    here.queue = tree.topic<job>("topic");
    tree.subscribe(plan_.queue, here.queue, ref<job>{receivers});
  }

  /// An inbox has one message in flight for each sender and receiver, so each has its own sender.
  void create_backlogs() {
    const std::size_t count = plan_.troubled.size();
    nodes_.run.run_on(0, [&](testing::simulated_node& n) {
      const addresses& to = refs_[0];
      for (std::size_t i = 0; i < plan_.depth && plan_.via == route::deliver; ++i)
        n.run().send(to.senders, deliver_jobs{i, 0, count});
      for (std::size_t i = 0; i < count && plan_.via == route::reminder; ++i)
        n.run().send(to.reminders, set_reminders{i, plan_.depth});
      for (std::size_t i = 0; i < plan_.depth * count && !plan_.uses_inbox(); ++i)
        n.run().send(to.queue, job{i % count});
    });
    nodes_.run.advance(reminder_delay + 2s);
  }

  result<done> submit(std::size_t to) {
    const std::size_t node = nodes_.run.any(plan_.nodes);
    const addresses& here = refs_[node];
    if (plan_.via == route::reminder) return nodes_.ask(node, here.reminders, set_reminders{to});
    // This sender also has messages for the troubled receivers.
    if (plan_.via == route::deliver)
      return nodes_.ask(node, here.senders, deliver_jobs{0, to, to + 1});
    return nodes_.ask(node, here.queue, job{to});
  }

  /// Gives each healthy receiver one job.
  std::string probe() {
    const std::size_t first = plan_.troubled.size(), end = first + healthy_receivers;
    std::map<std::size_t, std::size_t> runs_before = seen_.runs;
    for (std::size_t to = first; to < end; ++to) {
      nodes_.run.note("a job for the healthy receiver " + std::to_string(to));
      if (const auto stored = submit(to); !stored)
        return "a job for receiver " + std::to_string(to) +
               " is refused: " + stored.error().message();
    }
    const auto since = nodes_.run.now();
    for (std::size_t to = first; to < end; ++to)
      if (std::string late = await_job(to, runs_before[to], since, plan_.bound()); !late.empty())
        return late;
    return {};
  }

  /// A periodic reminder also resumes after a clock that was ahead has been corrected. If it was in
  /// flight during a crash, it may be a suspected poison message, and those take turns.
  std::string await_period(std::size_t of) {
    milliseconds bound = plan_.bound() + (plan_.clock_skew > 2s ? 10min : 0min);
    if (plan_.has_abrupt_faults())
      bound += static_cast<std::int64_t>(plan_.troubled.size()) * plan_.longest_attempt();
    return await_job(of, seen_.runs[of], nodes_.run.now(), bound);
  }

  std::string await_job(std::size_t of, std::size_t runs_before, testing::simulation::span since,
                        milliseconds bound) {
    const bool has_begun =
        nodes_.run.advance_until([&] { return seen_.runs[of] > runs_before; }, bound + 1min);
    const auto waited = nodes_.run.now() - since;
    if (waited <= reminder_delay + bound) return {};
    return "a job for receiver " + std::to_string(of) +
           (has_begun ? " has begun after " : " has not begun after ") +
           std::to_string(waited / 1ms) + " ms";
  }

  const scenario& plan_;
  observations seen_;
  std::vector<addresses> refs_{2 * plan_.nodes};  ///< by machine
  service nodes_;
};

/// Whether some `relevant` seed starves a receiver while the rule is off, and not while it is on.
bool finds_starvation(planted_fault::rule off, bool (*relevant)(const scenario&)) {
  return some_seed_fails_without(off, [&](std::uint64_t seed) {
    const scenario s = generate(seed);
    if (!relevant(s) || experiment{s, false}.play().empty()) return false;
    const planted_fault none{nullptr};
    return experiment{s, false}.play().empty();
  });
}

}  // namespace

TEST_CASE("work for a healthy receiver finishes within a bound, whatever the others do" *
          seeds::suite()) {
  const seeds all{8, 2'000};
  for (std::uint64_t seed = all.first; seed < all.end; ++seed) {
    CAPTURE(seed);
    const scenario s = generate(seed);
    if (seeds::replaying()) std::puts(describe(s).c_str());
    const std::string starved = experiment{s, seeds::replaying()}.play();
    const std::string replay = "\nreplay: ./dev replay " + std::to_string(seed) + " fairness";
    const std::string report = '\n' + describe(s) + starved + replay;
    CHECK_MESSAGE(starved.empty(), report);
  }
}

TEST_CASE("unless permits are shared, slow actors starve the others of their inbox" *
          doctest::skip(seeds::replaying())) {
  CHECK(finds_starvation(&detail::fault_switches::share_permits, [](const scenario& s) {
    return s.via == route::deliver && s.nodes == 1 && s.has_any(trouble::slow);
  }));
}

}  // namespace topology::fairness
