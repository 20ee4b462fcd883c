// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/actor_tail_private.hpp>
#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/runtime/cluster/registry/entry_lists_private.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/node/process_metrics_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <csignal>
#include <cstdlib>
#include <functional>
#include <future>
#include <iterator>
#include <limits>
#include <utility>

namespace coppice {

using namespace std::chrono_literals;
using http::metric;
using http::metric_type;

namespace {

/// For a snapshot, or a look for an actor. Others wait meanwhile.
constexpr auto timeout = 2s;

/// HTTP is served first, so that a client is told what the start is at.
error no_tree() { return error{errc::stopped, "the tree has not been started; try again later"}; }

const tree_node* find(const tree_node& at, const std::string& path) {
  if (at.path == path) return &at;
  for (const tree_node& child : at.children)
    if (path == child.path || path.starts_with(child.path + '/')) return find(child, path);
  return nullptr;
}

std::uint64_t count(const tree_node& at) {
  std::uint64_t n = 1;
  for (const tree_node& child : at.children) n += count(child);
  return n;
}

/// Whether the service goes on without it.
bool is_dispensable(const missing_child& child) { return child.parked || child.may_be_parked; }

/// Of very many missing children the first ones, and how many more there are.
template <class Filter>
std::vector<std::string> sentences(const std::vector<missing_child>& all, Filter filter) {
  constexpr std::size_t most = 20, longest = 1'000;
  std::vector<std::string> texts;
  std::size_t others = 0;
  for (const missing_child& child : all) {
    if (!filter(child)) continue;
    if (texts.size() < most) texts.push_back(detail::clipped(to_text(child), longest));
    else ++others;
  }
  if (others > 0) texts.push_back(std::to_string(others) + " more children do not run");
  return texts;
}

/// The registry counts each bucket by itself, Prometheus with those before it.
std::vector<http::bucket> up_to(const detail::metric_reading::sample& s) {
  std::vector<http::bucket> all;
  std::uint64_t count = 0;
  for (std::size_t i = 0; i < s.buckets.size(); ++i)
    all.push_back({i < detail::metric_bounds.size() ? detail::metric_bounds[i]
                                                    : std::numeric_limits<double>::infinity(),
                   count += s.buckets[i]});
  return all;
}

metric_type as_type(detail::metric_kind kind) noexcept {
  switch (kind) {
    case detail::metric_kind::counter: return metric_type::counter;
    case detail::metric_kind::gauge: return metric_type::gauge;
    case detail::metric_kind::histogram: return metric_type::histogram;
  }
  return metric_type::gauge;
}

/// What the service's actors count.
void append(const detail::metric_registry& from, std::vector<metric>& to) {
  for (detail::metric_reading& one : from.read()) {
    metric m{std::move(one.name), std::move(one.help), as_type(one.kind)};
    for (auto& s : one.samples)
      m.samples.push_back(
          {std::move(s.labels), s.value,
           m.type == metric_type::histogram ? up_to(s) : std::vector<http::bucket>{}});
    to.push_back(std::move(m));
  }
  to.push_back(metric::of("coppice_series_left_out_total",
                          "Actor metric series dropped because of the limit of 1000 per node.",
                          metric_type::counter, static_cast<double>(from.left_out())));
}

void append(const std::vector<group_view>& groups, std::vector<metric>& to) {
  if (groups.empty()) return;
  using state = detail::group_state;
  struct row {
    const char* name;
    const char* help;
    metric_type type;
    double (*value)(const state&);
  };
  static constexpr row rows[] = {
      {"coppice_group_copies", "Running replicas of the group on this node.", metric_type::gauge,
       [](const state& s) { return static_cast<double>(s.running); }},
      {"coppice_group_in_hand", "Requests in flight at this node's replicas.", metric_type::gauge,
       [](const state& s) { return static_cast<double>(s.in_hand); }},
      {"coppice_group_elsewhere", "Requests forwarded to other nodes and in flight.",
       metric_type::gauge, [](const state& s) { return static_cast<double>(s.elsewhere); }},
      {"coppice_group_waiting", "Requests waiting for a free replica.", metric_type::gauge,
       [](const state& s) { return static_cast<double>(s.waiting); }},
      {"coppice_group_sent_again_total", "Requests answered by another node after a failover.",
       metric_type::counter, [](const state& s) { return static_cast<double>(s.sent_again); }},
      {"coppice_group_failover_seconds",
       "Longest time from the last loss of a node to the reply to an affected request.",
       metric_type::gauge,
       [](const state& s) { return std::chrono::duration<double>(s.last.slowest).count(); }},
  };
  for (const row& r : rows) {
    metric m{r.name, r.help, r.type};
    for (const group_view& g : groups) m.samples.push_back({{{"group", g.path}}, r.value(g.here)});
    to.push_back(std::move(m));
  }
  metric wanted{"coppice_copies_wanted",
                "Replicas that a pool's load on this node needs, regardless of its size limits.",
                metric_type::gauge};
  for (const group_view& g : groups)
    if (g.here.wanted)
      wanted.samples.push_back({{{"group", g.path}}, static_cast<double>(*g.here.wanted)});
  if (!wanted.samples.empty()) to.push_back(std::move(wanted));
}

constexpr http::counter_row<coppice::traffic> traffic_counters[] = {
    {"coppice_events_sent_total", "Events sent to other nodes.", &coppice::traffic::events_sent},
    {"coppice_events_received_total", "Events from other nodes.",
     &coppice::traffic::events_received},
    {"coppice_asks_sent_total", "Asks sent to other nodes.", &coppice::traffic::asks_sent},
    {"coppice_asks_received_total", "Asks from other nodes.", &coppice::traffic::asks_received},
    {"coppice_sessions_begun_total", "Sessions started with peers.",
     &coppice::traffic::sessions_begun},
    {"coppice_sessions_ended_total", "Sessions that ended.", &coppice::traffic::sessions_ended},
    {"coppice_reconnects_total", "Reconnects that resumed a session.",
     &coppice::traffic::reconnects},
    {"coppice_denied_total", "Events denied because the peer lacks permission.",
     &coppice::traffic::denied},
    {"coppice_malformed_total", "Messages that could not be read.", &coppice::traffic::malformed},
    {"coppice_refused_total", "Connections refused.", &coppice::traffic::refused},
    {"coppice_proxies", "Proxies of remote actors on this node.", &coppice::traffic::proxies,
     metric_type::gauge},
    {"coppice_pending_asks", "Asks in flight to other nodes.", &coppice::traffic::pending_asks,
     metric_type::gauge},
};

}  // namespace

http::health_report api_view::readiness() const {
  http::health_report h;
  if (of_.stopping.load()) h.reasons.emplace_back("the node is stopping");
  if (!of_.tree_now()) h.reasons.emplace_back("the tree has not been started");
  else if (const auto why = of_.tree->ended())
    h.reasons.push_back("the tree has ended: " + why->text());
  else if (!of_.tree->up()) h.reasons.emplace_back("the tree is starting");
  if (!of_.stopping.load() && cluster_shell_access::of(*of_.nodes).hosts().draining())
    h.reasons.emplace_back("the node is drained: run `coppice undrain` to resume");
  if (cluster_shell_access::of(*of_.nodes).hosts().gives_way())
    h.reasons.push_back(std::string{"the node runs no keyed actor, singleton or queue, because "
                                    "running nodes speak another protocol; "} +
                        detail::full_stop_advice);
  for (std::string& why : of_.log.unready()) h.reasons.push_back(std::move(why));
  if (of_.tree_now())
    for (std::string& why : sentences(of_.tree->missing(), std::not_fn(&is_dispensable)))
      h.reasons.push_back(std::move(why));
  add_dependencies(h);
  return h;
}

http::health_report api_view::health() {
  http::health_report h = readiness();
  if (std::string why = of_.memory ? of_.memory->why_not_ready() : ""; !why.empty())
    h.reasons.push_back(std::move(why));
  for (http::problem_row& outage : outages()) h.degraded.push_back(std::move(outage.text));
  h.stuck = of_.why_stuck();
  h.live = h.stuck.empty();
  h.reasons.insert(h.reasons.end(), h.stuck.begin(), h.stuck.end());
  h.ready = h.reasons.empty();
  return h;
}

http::node_status api_view::status() {
  http::node_status s;
  const cluster_shell& shell = cluster_shell_access::of(*of_.nodes);
  s.name = shell.options().node;
  s.cluster = shell.options().cluster;
  s.incarnation = to_string(shell.incarnation());
  s.up = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() -
                                                               of_.since);
  const node_metrics m = of_.metrics();
  s.restarts = m.restarts;
  for (const std::uint64_t n : m.dead_letters) s.dead_letters += n;
  if (actor_count_ == actor_count::include && of_.tree_now() && of_.tree->up())
    s.actors = count(of_.tree->snapshot(timeout));
  if (of_.tree_now()) s.missing = sentences(of_.tree->missing(), &is_dispensable);
  for (const std::string& id : queues_of(*of_.home))
    if (detail::core_of(*of_.home).metrics.value("coppice_queue_paused", {{"queue", id}}) > 0)
      s.missing.push_back("THE QUEUE " + id + " IS PAUSED: run `coppice queue resume " + id +
                          "` to resume it");
  add_dependencies(s);
  add_crashes(s);
  add_failures(s);
  add_build(s);
  add_problems(s);
  s.is_stopping = of_.stopping.load();
  s.is_held_back = of_.catalog.is_held_back();
  const detail::serving_builds& builds = detail::context_of(detail::core_of(*of_.home)).builds;
  s.has_other_builds = builds.id() != builds.own();
  s.allows_faults = of_.options.config->cluster.allow_faults;
  s.cut_from = shell.cut_peers();
  if (const auto entry = node_named(*of_.options.config, s.name)) {
    s.program = entry->program;
    s.config_digest = launch_digest(*of_.options.config, *entry);
  }
  return s;
}

std::vector<http::member> api_view::members() {
  std::vector<http::member> all;
  for (const coppice::member& m : of_.nodes->members())
    all.push_back({m.name, m.address, m.zone, m.roles,
                   std::string{m.absent ? "absent" : name(m.opinion)}, m.reason, m.incarnation,
                   m.since, m.bypassed});
  return all;
}

std::vector<metric> api_view::metrics() {
  const node_metrics m = of_.metrics();
  const auto gauge = [](std::string name, std::string help, double value) {
    return metric::of(std::move(name), std::move(help), metric_type::gauge, value);
  };
  std::vector<metric> all;
  http::append(node_counters, m, all);
  all.push_back(gauge("coppice_workers", "Worker threads.", of_.home->workers()));
  const detail::actor_counts& totals = detail::core_of(*of_.home).totals;
  all.push_back(gauge("coppice_actors", "Running actors of the application.",
                      static_cast<double>(totals.actors())));
  all.push_back(
      metric::of("coppice_messages_total",
                 "Messages that the application's actors have taken from their mailboxes.",
                 metric_type::counter, static_cast<double>(totals.messages())));
  all.push_back(gauge("coppice_tree_up", "1 once the whole tree runs.",
                      of_.tree_now() && of_.tree->up() ? 1 : 0));
  all.push_back(
      gauge("coppice_uptime_seconds", "Seconds since the node started.",
            std::chrono::duration<double>(std::chrono::steady_clock::now() - of_.since).count()));
  metric letters{"coppice_dead_letters_total", "Unhandled events, by reason."};
  for (std::size_t i = 0; i < m.dead_letters.size(); ++i)
    letters.samples.push_back({{{"reason", std::string{name(static_cast<dead_letter_reason>(i))}}},
                               static_cast<double>(m.dead_letters[i])});
  all.push_back(std::move(letters));
  const detail::mailbox_reserve& reserve = *detail::core_of(*of_.home).reserve;
  all.push_back(gauge("coppice_mailbox_reserve_used_bytes",
                      "Memory of the messages that wait beyond the capacity of their mailboxes.",
                      static_cast<double>(reserve.used())));
  all.push_back(gauge("coppice_mailbox_reserve_limit_bytes", "The size of the mailbox reserve.",
                      static_cast<double>(reserve.limit())));

  http::append(traffic_counters, of_.nodes->traffic(), all);
  metric opinions{"coppice_member_opinion", "1 for the status that this node assigns to each peer.",
                  metric_type::gauge};
  metric buffered{"coppice_buffered_bytes", "Bytes sent to a peer and not acknowledged.",
                  metric_type::gauge};
  metric silent{"coppice_member_silent_seconds", "Seconds since anything was received from a peer.",
                metric_type::gauge};
  metric bypassed{"coppice_member_bypassed",
                  "1 while this node's groups route around a peer that is not responding.",
                  metric_type::gauge};
  metric bypasses{"coppice_member_bypasses_total", "How often this node has bypassed a peer."};
  metric absent{"coppice_member_absent",
                "1 for each node beyond its range's min that is not running.", metric_type::gauge};
  for (const coppice::member& x : of_.nodes->members()) {
    if (x.absent) absent.samples.push_back({{{"member", x.name}}, 1});
    if (x.self || x.absent) continue;
    for (const opinion o :
         {opinion::unknown, opinion::up, opinion::suspect, opinion::unreachable, opinion::left})
      opinions.samples.push_back(
          {{{"member", x.name}, {"opinion", std::string{name(o)}}}, x.opinion == o ? 1.0 : 0.0});
    buffered.samples.push_back({{{"member", x.name}}, static_cast<double>(x.buffered_bytes)});
    silent.samples.push_back(
        {{{"member", x.name}}, std::chrono::duration<double>(x.silent_for).count()});
    bypassed.samples.push_back({{{"member", x.name}}, x.bypassed ? 1.0 : 0.0});
    bypasses.samples.push_back({{{"member", x.name}}, static_cast<double>(x.bypasses)});
  }
  all.push_back(std::move(opinions));
  all.push_back(std::move(buffered));
  all.push_back(std::move(silent));
  all.push_back(std::move(bypassed));
  all.push_back(std::move(bypasses));
  if (!absent.samples.empty()) all.push_back(std::move(absent));
  append(cluster_shell_access::of(*of_.nodes).hosts().views(timeout), all);
  add_dependencies(all);
  add_crashes(all);
  add_failures(all);
  add_problems(all);
  of_.traces->add_metrics(all);
  if (of_.memory) of_.memory->add_metrics(all);
  std::vector<metric> process = process_metrics();
  std::move(process.begin(), process.end(), std::back_inserter(all));
  detail::background_work::of(detail::core_of(*of_.home)).update_gauges(detail::core_of(*of_.home));
  append(detail::core_of(*of_.home).metrics, all);
  return all;
}

result<tree_node> api_view::tree(const std::string& path) {
  if (!of_.tree_now()) return no_tree();
  tree_node all = of_.tree->snapshot(timeout);
  if (path.empty() || path == all.path) return all;
  if (const tree_node* found = find(all, path)) return *found;
  return error{errc::not_found, "there is no " + path + " in the tree of " + all.path};
}

result<tree_feed> api_view::follow() {
  if (!of_.tree_now()) return no_tree();
  return of_.tree->follow();
}

result<detail::cell_ptr> api_view::find_actor(const std::string& path) {
  auto answer = std::make_shared<std::promise<detail::cell_ptr>>();
  auto found = answer->get_future();
  cluster_shell_access::of(*of_.nodes).directory().find(path, [answer](detail::cell_ptr x, bool) {
    answer->set_value(std::move(x));
  });
  if (found.wait_for(timeout) != std::future_status::ready)
    return error{errc::timeout, "timed out while looking up " + path};
  detail::cell_ptr x = found.get();
  if (!x) return error{errc::not_found, "there is no actor " + path};
  return x;
}

result<std::shared_ptr<detail::actor_tail>> api_view::open_tail(const std::string& path) {
  if (!of_.tree_now()) return no_tree();
  const auto found = find_actor(path);
  if (!found) return found.error();
  return detail::actor_tail::open(**found);
}

result<void> api_view::kill(const std::string& path) {
  const auto found = find_actor(path);
  if (!found) return found.error();
  const detail::cell_ptr& x = *found;
  if (!x->parent())
    return error{errc::invalid, path + " has no supervisor: kill the node, or stop it"};
  x->kill(exit_reason::killed());
  return {};
}

void api_view::kill_node() {
  of_.log.flush();  // who has asked for it
  ::raise(SIGKILL);
  std::_Exit(128 + SIGKILL);  // the first process of a container cannot kill itself
}

result<void> api_view::stop() { return end(false); }
result<void> api_view::restart() { return end(true); }

result<void> api_view::end(bool to_begin_anew) {
  if (!of_.when_asked_to_stop)
    return error{errc::invalid,
                 "this node's program does not support being stopped through the API"};
  of_.when_asked_to_stop(to_begin_anew);
  return {};
}

result<void> api_view::drain() {
  cluster_shell_access::of(*of_.nodes).hosts().drain(true);
  return {};
}

result<void> api_view::undrain() {
  cluster_shell_access::of(*of_.nodes).hosts().drain(false);
  return {};
}

result<void> api_view::cut(const std::string& from, std::chrono::milliseconds time) {
  if (!of_.options.config->cluster.allow_faults)
    return error{errc::denied,
                 "this node was started without `allow_faults = true` in [cluster] of its file"};
  if (!cluster_shell_access::of(*of_.nodes).cut_from(from, time))
    return error{errc::not_found, "this node has no peer '" + detail::clipped(from, 64) + "'"};
  return {};
}

http::group_report api_view::groups() {
  cluster_shell& shell = cluster_shell_access::of(*of_.nodes);
  http::group_report all;
  all.draining = shell.hosts().draining();
  all.left = shell.hosts().has_left();
  const detection_times silent = detection(shell.options().liveness);
  all.noticed_first = silent.unreachable_first;
  all.noticed_last = silent.unreachable_last;
  const std::vector<group_view> views = shell.hosts().views(timeout);
  detail::core& core = detail::core_of(*of_.home);
  const auto declared = detail::declared_groups_of(core);
  for (const group_view& v : views) {
    http::group_row row{v.path,         v.here.copies,    v.here.running,
                        v.here.in_hand, v.here.elsewhere, v.here.waiting};
    for (const group_view::place& p : v.elsewhere)
      row.places.push_back({p.node, p.copies,
                            p.leaving  ? "draining"
                            : !p.ready ? "not ready"
                                       : std::string{name(p.opinion)},
                            p.is_bypassed});
    row.sent_again = v.here.sent_again;
    row.last_asks = v.here.last.asks;
    row.last_slowest = v.here.last.slowest;
    row.last_ago = v.here.last.ago;
    row.is_singleton = v.here.is_singleton;
    row.is_hosted = v.here.copies > 0;
    row.rank = v.rank;
    row.is_on_probation = v.is_on_probation;
    row.has_given_up = v.has_given_up;
    row.staying = v.here.staying;
    row.staying_examples = v.here.staying_examples;
    if (const auto found = declared.find(v.path); found != declared.end()) {
      row.is_hosted = detail::context_of(core).has_role(found->second.role);
      row.role = found->second.role;
      row.is_added_later = found->second.is_added_later;
    }
    all.groups.push_back(std::move(row));
  }
  for (const detail::registry_view& v : detail::entry_lists::of(core).views())
    all.registries.push_back({v.path, v.entries, v.own_entries});
  return all;
}

}  // namespace coppice
