// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/cluster/drain_board_private.hpp>
#include <coppice/runtime/testing/simulation.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/actors/readiness.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/runtime/cluster/group_roles_private.hpp>
#include <coppice/runtime/cluster/stop_sequence_private.hpp>
#include <coppice/runtime/durable/memory/in_memory_groups_private.hpp>
#include <coppice/runtime/testing/network_private.hpp>
#include <coppice/runtime/testing/timeline_private.hpp>

#include <cstdio>
#include <deque>
#include <utility>

namespace coppice::testing {

using namespace std::chrono_literals;
using time_point = timeline::time_point;
using span = timeline::span;

namespace {

/// As a real carrier has it, while there are links or dials.
constexpr span carrier_period = 10ms;
/// How often a process that says goodbye is looked at.
constexpr span parting_period = 5ms;

std::string in_milliseconds(span time) {
  return std::to_string(std::chrono::duration_cast<std::chrono::milliseconds>(time).count()) +
         " ms";
}

/// The node of `the session with node beta has ended (...)`; empty: it is another line.
std::string_view ended_session(std::string_view line) {
  constexpr std::string_view before = "the session with node ", after = " has ended";
  if (!line.starts_with(before)) return {};
  line.remove_prefix(before.size());
  const auto end = line.find(' ');
  if (end == std::string_view::npos || !line.substr(end).starts_with(after)) return {};
  return line.substr(0, end);
}

std::size_t checked_node(std::size_t number, std::size_t count) {
  if (number < count) return number;
  throw bad_result{error{errc::invalid, "the simulation has no node " + std::to_string(number) +
                                            ": its " + std::to_string(count) +
                                            " nodes are numbered from 0"}};
}

}  // namespace

// ---- a node -----------------------------------------------------------------------------------

struct simulated_node::implementation {
  /// What the cluster shell has of the network.
  class carrier final : public wire::carrier {
   public:
    carrier(implementation& node, network& net) : node_(node), net_(net), life_(node.life) {}

    result<void> start(const std::string&, wire::link_events& to) override {
      node_.events = &to;
      net_.listen(node_.index, life_);
      return {};
    }
    std::string listens_at() const override { return node_.name + ":7000"; }
    void dial(std::string peer, std::string) override {
      if (node_.events) net_.dial(node_.index, life_, peer);
    }
    void dial_through(wire::relayed_dial request) override {
      if (node_.events) net_.dial_through(node_.index, life_, std::move(request));
    }
    void wake_at(time_point when) override {
      if (node_.events) node_.wake_at(when);
    }
    void stop() noexcept override {
      if (wire::link_events* to = node_.events) net_.closed(node_.index, *to);
      node_.events = nullptr;
    }

   private:
    implementation& node_;
    network& net_;
    const std::uint64_t life_;
  };

  /// What its actors log.
  struct listener final : observer {
    void on_log(const log_record& r) noexcept override {
      if (tell) tell(to_string(r));
    }
    void listen(std::function<void(const std::string&)> to) {
      tell = std::move(to);
      hear_from(tell ? log_level::info : log_level::off);
    }
    void on_readiness(const readiness& r) noexcept override {
      if (tell && report_readiness) report_readiness(r.ready);
    }
    std::function<void(const std::string&)> tell;
    std::function<void(bool)> report_readiness;
  };

  implementation(timeline& t, std::size_t i, std::string n, std::size_t nodes)
      : time(t), index(i), name(std::move(n)), sessions_ended(nodes) {}

  implementation& process() {
    if (executor) return *this;
    throw bad_result{error{errc::stopped, "the simulated node " + name +
                                              " is not running: call simulation::start first"}};
  }

  void wake_at(time_point when) {
    when = std::max(when, time.now());
    if (wake && *wake <= when) return;
    wake = when;
    time.at(when + time.any(tardiness), [this, l = life, when] {
      if (l != life || !wake || *wake > when) return;
      deliver([this](wire::link_events& e) { tick(e); });
    });
  }
  void tick(wire::link_events& e) {
    wake.reset();
    e.on_time();
  }
  /// An event of the carrier. Now, or when the process goes on.
  void deliver(std::function<void(wire::link_events&)> what) {
    if (!executor || !events) return;
    if (stalled_since) {
      deferred.push_back(std::move(what));
      return;
    }
    catch_up();
    what(*events);
    work();
  }
  /// Moves the actors' clock to the present; what falls due on the way happens.
  void catch_up() {
    const auto ms =
        std::chrono::duration_cast<std::chrono::milliseconds>(time.now() - born) - advanced;
    if (ms <= 0ms) return;
    advanced += ms;
    executor->advance(ms);
  }
  /// Lets actors run: often until nothing is ready, or some steps now and the others later, so
  /// that what the carrier does falls between them.
  void work() {
    if (!executor || stalled_since) return;
    if (time.one_in(2)) {
      executor->run_until_idle();
    } else {
      for (std::uint64_t steps = 1 + time.any(8); steps > 0; --steps)
        if (!executor->step()) break;
      time.after(time.any(span{200}), [this, l = life] {
        if (l == life && executor && !stalled_since) executor->run_until_idle(), look();
      });
    }
    look();
  }
  /// When its actors want to be woken.
  void look() {
    due.reset();
    if (const auto next = coppice::detail::core_of(executor->system()).clock.next())
      due = born + std::max(std::chrono::milliseconds{*next - 1}, advanced + 1ms);
  }

  timeline& time;
  const std::size_t index;
  const std::string name;
  std::string label = name;  ///< in the story, which must tell a duplicate from its node
  span tardiness{0};

  std::uint64_t life = 0;
  listener actors;
  std::unique_ptr<testing::executor> executor;
  std::unique_ptr<coppice::cluster> cluster;
  wire::link_events* events = nullptr;
  time_point born{};
  std::chrono::milliseconds advanced{0};
  std::optional<time_point> wake;  ///< of the carrier
  std::optional<time_point> due;   ///< of the actors
  supervisor_ref top;
  bool shutting_down = false;
  bool handing_over = false;  ///< it shuts down, and its running jobs have ended
  bool parting = false;
  time_point parts_by{};

  std::optional<time_point> stalled_since;
  std::vector<std::pair<time_point, time_point>> stalls;
  span stalled{0};
  std::deque<std::function<void(wire::link_events&)>> deferred;

  std::vector<std::uint64_t> sessions_ended;
  std::vector<coppice::detail::mode_override> saved_mode_overrides;  ///< outlive the process
  std::vector<coppice::detail::death_report> saved_reports;  ///< likewise
};

simulated_node::simulated_node(std::unique_ptr<implementation> impl) : impl_(std::move(impl)) {}
simulated_node::~simulated_node() = default;

std::size_t simulated_node::index() const noexcept { return impl_->index; }
const std::string& simulated_node::name() const noexcept { return impl_->name; }
bool simulated_node::running() const noexcept { return impl_->executor != nullptr; }
bool simulated_node::stalled() const noexcept { return impl_->stalled_since.has_value(); }
std::uint64_t simulated_node::life() const noexcept { return impl_->life; }
executor& simulated_node::run() { return *impl_->process().executor; }
coppice::system& simulated_node::system() { return run().system(); }
coppice::cluster& simulated_node::cluster() { return *impl_->process().cluster; }

void simulated_node::plant(const supervisor_ref& top) {
  impl_->process().top = top;
  cluster_shell_access::of(*impl_->cluster).directory().plant(top);
}

result<void> simulated_node::set_mode(const std::string& mode, std::optional<bool> on) {
  using setting = coppice::detail::mode_setting;
  const setting wanted = !on ? setting::automatic : *on ? setting::on : setting::off;
  const auto made =
      cluster_shell_access::of(cluster()).modes().set(mode, wanted, run().wall_time());
  if (!made) return made.error();
  return {};
}

opinion simulated_node::opinion_of(std::size_t other) const {
  return impl_->process()
      .cluster->members()[checked_node(other, impl_->sessions_ended.size())]
      .opinion;
}

bool simulated_node::in_session_with(std::size_t other) const {
  return impl_->process()
      .cluster->members()[checked_node(other, impl_->sessions_ended.size())]
      .session;
}

std::uint64_t simulated_node::sessions_ended_with(std::size_t other) const {
  return impl_->sessions_ended[checked_node(other, impl_->sessions_ended.size())];
}

span simulated_node::now() const noexcept { return impl_->time.since_origin(); }
span simulated_node::stalled_for() const noexcept {
  return impl_->stalled +
         (impl_->stalled_since
              ? std::chrono::duration_cast<span>(impl_->time.now() - *impl_->stalled_since)
              : span{0});
}

span simulated_node::ran_within(span time, span unnoticed) const {
  const time_point since = impl_->time.now() - time;
  for (const auto& [from, to] : impl_->stalls) {
    const auto within = std::chrono::duration_cast<span>(to - std::max(from, since));
    if (within > unnoticed) time -= within - unnoticed;
  }
  return time;
}

// ---- all of them ------------------------------------------------------------------------------

struct simulation::implementation {
  explicit implementation(simulation_options given)
      : options(std::move(given)), time(options.seed) {
    std::vector<std::string> machines = options.nodes;
    machines.insert(machines.end(), options.duplicates.begin(), options.duplicates.end());
    for (std::size_t i = 0; i < machines.size(); ++i) {
      auto node = std::make_unique<simulated_node::implementation>(time, i, machines[i],
                                                                   options.nodes.size());
      if (i >= options.nodes.size()) node->label += '\'';
      node->tardiness = options.network.tardiness;
      nodes.emplace_back(new simulated_node{std::move(node)});
    }
    network::ports ports;
    ports.run = [this](std::size_t n, std::uint64_t life,
                       std::function<void(wire::link_events&)> what) {
      if (at(n).life == life) at(n).deliver(std::move(what));
    };
    ports.tell = [this](std::size_t n, const std::string& what) { say(at(n).label, what); };
    net.emplace(time, std::move(machines), options.network, options.limits.connect_deadline,
                std::move(ports));
  }

  std::size_t checked(std::size_t i) const { return checked_node(i, nodes.size()); }
  simulated_node::implementation& at(std::size_t i) { return *nodes[checked(i)]->impl_; }

  void say(std::string_view who, std::string_view what) {
    for (const char c : what) time.happened(static_cast<unsigned char>(c));
    time.happened(static_cast<std::uint64_t>(time.since_origin().count()));
    if (!options.tell) return;
    char stamp[32];
    std::snprintf(stamp, sizeof stamp, "%12.6f ",
                  std::chrono::duration<double>(time.now() - timeline::origin).count());
    std::string line{stamp};
    line += who;
    line.append(who.size() < 8 ? 8 - who.size() : 1, ' ');
    line += what;
    options.tell(line);
  }

  void start(std::size_t i) {
    auto& n = at(i);
    if (n.executor) return;
    ++n.life;
    n.born = time.now();
    n.advanced = 0ms;
    n.wake.reset();
    n.shutting_down = n.handing_over = n.parting = false;
    n.stalled = span{0};
    n.stalls.clear();
    n.stalled_since.reset();
    n.deferred.clear();
    say(n.label, "starts its life " + std::to_string(n.life));
    n.actors.listen([this, i](const std::string& line) { logged(i, line); });
    if (options.on_readiness)
      n.actors.report_readiness = [this, i](bool is_ready) {
        options.on_readiness(*nodes[i], is_ready);
      };
    n.executor = std::make_unique<executor>(time.draw(), system_options{.watch = &n.actors});
    n.executor->wall_time(n.executor->wall_time() + time.since_origin());  // one date for all
    n.executor->clock_->simulated = [this, &n, first = n.executor->now().count()] {
      return first + (time.now() - n.born) / 1ms;
    };

    cluster_options o;
    o.cluster = "simulated";
    o.node = n.name;
    for (const std::string& each : options.nodes)
      o.nodes.push_back({each,
                         options.zones[each],
                         options.roles[each],
                         each + ":7000",
                         {},
                         options.optional.contains(each)});
    o.limits = options.limits;
    o.bulk = options.bulk;
    o.allow = options.allow;
    o.ready = [this, i] {
      return !at(i).handing_over && (!options.is_ready || options.is_ready(*nodes[i]));
    };
    o.liveness = options.liveness;
    o.uses_relays = options.network.has_relays;
    o.now = [this] { return time.now(); };
    o.random = [this] { return time.draw(); };
    o.log = [this, i](cluster_options::weight, const std::string& line) { logged(i, line); };
    o.saved_mode_overrides = n.saved_mode_overrides;
    o.save_mode_overrides = [&n](const auto& all) { n.saved_mode_overrides = all; };
    n.cluster = cluster_shell_access::make(
        n.executor->system(), std::move(o),
        std::make_unique<simulated_node::implementation::carrier>(n, *net));
    for (const auto& report : n.saved_reports)
      cluster_shell_access::of(*n.cluster).crashes().add(report, true);
    coppice::detail::serve_in_memory_groups(coppice::detail::core_of(n.executor->system()));
    if (options.on_start) options.on_start(*nodes[i]);
    n.executor->run_until_idle();
    log_unknown_roles(i);
    cluster_shell_access::of(*n.cluster).start().value();
    tick(i, n.life);
    n.work();
  }

  void log_unknown_roles(std::size_t i) {
    auto& n = at(i);
    const std::vector<member> members = n.cluster->members();
    for (const auto& [path, group] :
         detail::declared_groups_of(detail::core_of(n.executor->system())))
      if (const std::string text = detail::unknown_role_text(group, members); !text.empty())
        logged(i, text);
  }

  void logged(std::size_t i, const std::string& line) {
    say(at(i).label, line);
    if (const std::string_view of = ended_session(line); !of.empty())
      for (std::size_t other = 0; other < options.nodes.size(); ++other)
        if (options.nodes[other] == of) ++at(i).sessions_ended[other];
    if (options.on_log) options.on_log(*nodes[i], line);
  }

  /// The carrier's own time.
  void tick(std::size_t i, std::uint64_t life) {
    time.after(carrier_period + time.any(options.network.tardiness), [this, i, life] {
      auto& n = at(i);
      if (n.life != life || !n.events) return;
      if (!n.stalled_since && net->busy(i)) n.deliver([&n](wire::link_events& e) { n.tick(e); });
      tick(i, life);
    });
  }

  /// The process is gone: nothing that its destructors do is seen by anyone.
  void throw_away(std::size_t i) {
    auto& n = at(i);
    n.events = nullptr;
    n.actors.listen({});
    n.top = {};
    n.saved_reports = cluster_shell_access::of(*n.cluster).crashes().read().reports;
    if (options.on_end) options.on_end(*nodes[i]);
    cluster_shell_access::of(*n.cluster).stop(0ms);
    (void)n.executor->system().stop(0ms);
    n.cluster.reset();
    n.executor.reset();
    n.deferred.clear();
    n.stalled_since.reset();
    n.due.reset();
    n.wake.reset();
  }

  void parting(std::size_t i, std::uint64_t life) {
    auto& n = at(i);
    if (n.life != life || !n.executor) return;
    auto& shell = cluster_shell_access::of(*n.cluster);
    if (!n.stalled_since && (shell.has_left() || time.now() >= n.parts_by)) {
      n.catch_up();
      shell.stop(0ms);
      n.executor->run_until_idle();
      say(n.label, "has stopped");
      throw_away(i);
      return;
    }
    time.after(parting_period, [=, this] { parting(i, life); });
  }

  /// Calls `next` on the node once `ready` holds or `deadline` has passed, unless its process ends.
  void when(std::size_t i, const std::function<bool()>& ready, time_point deadline,
            const std::function<void(bool is_ready)>& next) {
    time.after(parting_period, [=, this, life = at(i).life] {
      auto& n = at(i);
      if (n.life != life || !n.executor) return;
      const bool is_ready = !n.stalled_since && ready();
      if (n.stalled_since || (!is_ready && time.now() < deadline))
        return when(i, ready, deadline, next);
      n.catch_up();
      next(is_ready);
      n.work();
    });
  }

  /// Like `node::stop`, without blocking: begins the current step, and schedules the next one.
  void execute(std::size_t i, const coppice::detail::stop_sequence& stop) {
    auto& n = at(i);
    auto& home = coppice::detail::core_of(n.executor->system());
    group_hosts& hosts = cluster_shell_access::of(*n.cluster).hosts();
    coppice::detail::cell* const top = detail_ref::get(n.top);
    std::function<bool()> is_complete = [top] {
      return !top || top->state() == coppice::detail::cell_state::ended;
    };
    switch (stop.current()) {
      using enum coppice::detail::stop_sequence::step;
      case finish_jobs:
        is_complete = [this, &home] { return home.attempts.drain(time.since_origin() / 1ms); };
        break;
      case drain: {
        coppice::detail::prepare_drain(home, stop);
        n.handing_over = true;
        const bool alone =
            options.nodes.size() == 1 && !coppice::detail::drain_board::of(home).has_followers();
        if (!alone) hosts.drain(true);
        is_complete = [&hosts, alone] { return alone || hosts.has_left(); };
        break;
      }
      case stop_tree:
        say(n.label, "stops its tree");
        if (top) coppice::detail::request_stop(*top, stop);
        break;
      case kill_tree: top->kill(exit_reason::killed()); break;
      case stop_clients: {
        auto& clients = cluster_shell_access::clients_of(*n.cluster);
        // Without clients, no time passes.
        if (clients.have_stopped()) return advance(i, stop, true);
        clients.stop(stop);
        is_complete = [&clients] { return clients.have_stopped(); };
        break;
      }
      case leave_cluster:
      case stop_threads: return leave(i, stop.limit());  // the process ends once it has left
    }
    when(i, is_complete, time.now() + stop.limit(),
         [this, i, stop](bool has_succeeded) { advance(i, stop, has_succeeded); });
  }
  void advance(std::size_t i, coppice::detail::stop_sequence stop, bool has_succeeded) {
    stop.advance(has_succeeded, time.now());
    execute(i, stop);
  }

  void leave(std::size_t i, std::chrono::milliseconds deadline) {
    auto& n = at(i);
    if (!n.executor || n.parting) return;
    say(n.label, "is told to stop within " + in_milliseconds(deadline));
    n.parting = true;
    n.parts_by = time.now() + deadline;
    cluster_shell_access::of(*n.cluster).leave(deadline);
    parting(i, n.life);
  }

  void set_drained(simulated_node& n, bool on) {
    say(n.impl_->label, on ? "is drained" : "is undrained");
    cluster_shell_access::of(n.cluster()).hosts().drain(on);
  }

  void go_on(std::size_t i) {
    auto& n = at(i);
    if (!n.stalled_since) return;
    n.stalled += std::chrono::duration_cast<span>(time.now() - *n.stalled_since);
    n.stalls.emplace_back(*n.stalled_since, time.now());
    n.stalled_since.reset();
    say(n.label, "goes on");
    // Its timers are late, and so is what has arrived: any of them may come first.
    const auto on_time = [&n] {
      if (n.events) n.deliver([&n](wire::link_events& e) { n.tick(e); });
    };
    const bool time_first = time.one_in(2);
    if (time_first) on_time();
    auto waiting = std::exchange(n.deferred, {});
    for (auto& what : waiting) n.deliver(std::move(what));
    if (!time_first) on_time();
    n.catch_up();
    n.work();
  }

  /// One thing that happens by `until`. False: there is none.
  bool one(time_point until) {
    simulated_node::implementation* first = nullptr;
    for (const auto& each : nodes) {
      auto& n = *each->impl_;
      if (n.due && !n.stalled_since && (!first || *n.due < *first->due)) first = &n;
    }
    const auto next = time.next();
    if (first && (!next || *first->due < *next)) {
      if (*first->due > until) return false;
      time.move_to(*first->due);
      first->catch_up();
      first->work();
      return true;
    }
    if (!next || *next > until) return false;
    time.run_next();
    return true;
  }

  simulation_options options;
  timeline time;
  std::optional<network> net;
  std::vector<std::unique_ptr<simulated_node>> nodes;
};

simulation::simulation(simulation_options options)
    : impl_(std::make_unique<implementation>(std::move(options))) {}

simulation::~simulation() {
  for (std::size_t i = 0; i < impl_->nodes.size(); ++i)
    if (impl_->at(i).executor) impl_->throw_away(i);
}

std::size_t simulation::size() const noexcept { return impl_->options.nodes.size(); }
simulated_node& simulation::operator[](std::size_t node) {
  return *impl_->nodes[impl_->checked(node)];
}
span simulation::now() const noexcept { return impl_->time.since_origin(); }
std::uint64_t simulation::any(std::uint64_t below) { return impl_->time.any(below); }
std::uint64_t simulation::digest() const noexcept { return impl_->time.digest(); }
void simulation::note(std::string_view what) { impl_->say("", what); }

void simulation::advance(span time) {
  const time_point until = impl_->time.now() + time;
  while (impl_->one(until)) {
  }
  impl_->time.move_to(until);
}

bool simulation::advance_until(const std::function<bool()>& holds, span limit) {
  const time_point until = impl_->time.now() + limit;
  while (!holds()) {
    if (impl_->one(until)) continue;
    impl_->time.move_to(until);
    return holds();
  }
  return true;
}

void simulation::after(span time, std::function<void()> what) {
  impl_->time.after(time, std::move(what));
}

void simulation::start() {
  for (std::size_t i = 0; i < size(); ++i)
    if (!impl_->options.optional.contains(impl_->options.nodes[i])) start(i);
}
void simulation::start(std::size_t node) { impl_->start(node); }

bool simulation::run_on(std::size_t node, const std::function<void(simulated_node&)>& action) {
  auto& n = impl_->at(node);
  if (!n.executor || n.stalled_since) return false;
  n.catch_up();
  action(*impl_->nodes[node]);
  n.work();
  return true;
}

void simulation::drain(std::size_t node) {
  run_on(node, [this](simulated_node& n) { impl_->set_drained(n, true); });
}
void simulation::undrain(std::size_t node) {
  run_on(node, [this](simulated_node& n) { impl_->set_drained(n, false); });
}

void simulation::shut_down(std::size_t node, std::chrono::milliseconds deadline) {
  auto& n = impl_->at(node);
  if (!n.executor || n.parting || std::exchange(n.shutting_down, true)) return;
  impl_->say(n.label, "shuts down gracefully within " + in_milliseconds(deadline));
  impl_->execute(node, {impl_->time.now(), deadline});
}

void simulation::stop(std::size_t node, std::chrono::milliseconds deadline) {
  impl_->leave(node, deadline);
}

void simulation::end(std::size_t node, crash how) {
  auto& n = impl_->at(node);
  if (!n.executor) return;
  impl_->say(n.label, how == crash::killed ? "is killed" : "loses its power");
  n.events = nullptr;
  impl_->net->lost(node, how);
  impl_->throw_away(node);
}

void simulation::stall(std::size_t node, span time) {
  auto& n = impl_->at(node);
  if (!n.executor || n.stalled_since) return;
  impl_->say(n.label, "is stalled for " + in_milliseconds(time));
  n.stalled_since = impl_->time.now();
  impl_->time.after(time, [this, node, life = n.life, since = *n.stalled_since] {
    auto& later = impl_->at(node);
    if (later.life == life && later.stalled_since == since) impl_->go_on(node);
  });
}

void simulation::go_on(std::size_t node) { impl_->go_on(node); }

void simulation::cut(std::size_t from, std::size_t to) {
  if (from == to || is_cut(from, to)) return;
  impl_->say("", "nothing of " + impl_->at(from).label + " reaches " + impl_->at(to).label);
  impl_->net->cut(from, to);
}
bool simulation::is_cut(std::size_t from, std::size_t to) const {
  return impl_->net->is_cut(impl_->checked(from), impl_->checked(to));
}
void simulation::mend(std::size_t from, std::size_t to) {
  if (from == to || !is_cut(from, to)) return;
  impl_->say("", impl_->at(from).label + " reaches " + impl_->at(to).label + " again");
  impl_->net->mend(from, to);
}
void simulation::mend() {
  for (std::size_t a = 0; a < impl_->nodes.size(); ++a)
    for (std::size_t b = 0; b < impl_->nodes.size(); ++b) mend(a, b);
}
void simulation::reset(std::size_t a, std::size_t b) {
  impl_->say("",
             "links between " + impl_->at(a).label + " and " + impl_->at(b).label + " are reset");
  impl_->net->reset(a, b);
}
void simulation::give_up(std::size_t at, std::size_t other) {
  impl_->say(impl_->at(at).label, "its kernel gives up its links with " + impl_->at(other).label);
  impl_->net->give_up(at, other);
}
void simulation::dials(std::size_t from, std::size_t to, dial_fate fate) {
  impl_->net->dials(impl_->checked(from), impl_->checked(to), fate);
}
std::size_t simulation::links(std::size_t a, std::size_t b) const {
  return impl_->net->links(impl_->checked(a), impl_->checked(b));
}

bool simulation::all_up() {
  const auto nodes = std::span{impl_->nodes}.first(size());
  for (const auto& n : nodes)
    if (n->running() ? n->stalled() : !impl_->options.optional.contains(n->name())) return false;
  for (const auto& judge : nodes)
    for (const auto& other : nodes)
      if (judge->running() && other->running() &&
          !cluster_shell_access::of(judge->cluster())
               .is_connected_to(cluster_shell_access::of(other->cluster())))
        return false;
  return true;
}

}  // namespace coppice::testing
