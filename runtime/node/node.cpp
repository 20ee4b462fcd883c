// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/apart.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/deadline.hpp>
#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/actors/detail/replica_entry.hpp>
#include <coppice/runtime/config/store_zones_private.hpp>
#include <coppice/runtime/crash/stack_trace_private.hpp>
#include <coppice/runtime/dashboard/service_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>
#include <coppice/runtime/node/cluster_setup_private.hpp>
#include <coppice/runtime/node/generated_token_private.hpp>
#include <coppice/runtime/node/health_port_private.hpp>
#include <coppice/runtime/node/node_private.hpp>
#include <coppice/runtime/node/node_settings_private.hpp>
#include <coppice/runtime/node/orphan_reaper_private.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/outbox/relay_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <cstdlib>
#include <filesystem>
#include <random>
#include <system_error>
#include <thread>
#include <utility>

namespace coppice {

using std::chrono::milliseconds;

namespace {

/// Returns false if `is_done` does not hold within `limit`.
bool poll_until(detail::core& home, milliseconds limit, const std::function<bool()>& is_done) {
  constexpr milliseconds poll_interval{2};
  for (const detail::tick until = home.clock.read() + limit.count(); !is_done();
       std::this_thread::sleep_for(poll_interval))
    if (home.clock.read() >= until) return false;
  return true;
}

detail::memory_reader memory_reader_of(const node_options& options) {
  return detail::memory_reader{
      (options.config ? options.config->limits : limits_config{}).memory_bytes};
}

/// By default, one mailbox takes at most a tenth of the node's memory.
std::uint64_t mailbox_bytes_of(const node_options& options) {
  std::uint64_t most = options.mailbox_bytes;
  if (most != system_options{}.mailbox_bytes) return most;
  for (const detail::memory_usage& each : memory_reader_of(options).read().limits)
    most = std::min(most, each.limit / 10);
  return most;
}

}  // namespace

node::implementation::implementation(node_options given, children::builder to_build)
    : options(without_files_if_describing(with_file_settings(std::move(given)))),
      build(std::move(to_build)),
      log(options) {
  system_options actors;
  actors.workers = options.workers;
  actors.spare_workers = options.spare_workers;
  actors.stall_limit = options.stall_limit;
  actors.own_threads = options.own_threads;
  actors.pending_asks = options.pending_asks;
  actors.mailbox_bytes = mailbox_bytes_of(options);
  actors.mailbox_reserve_bytes = options.mailbox_reserve_bytes;
  actors.watch = &log;
  log.when_stuck = [this](const std::string& path) {
    std::lock_guard lock{stuck_guard};
    stuck.given_up(path, std::chrono::steady_clock::now());
  };
  home.emplace(actors);
  failures().listener = [this](const detail::failed_work& failure, bool is_due_for_log) {
    log.on_failure(failure, is_due_for_log);
  };
  if (options.config) start_tracing();
  std::optional<store::server_options> servers;
  if (options.config) servers = store_servers(*options.config, options.node);
  const auto remark_about = [this](const char* dependency) {
    return [this, dependency](bool warning, const std::string& text) {
      log.timeline.add(dashboard::event_kind::dependency, dependency, text);
      log.remark(warning ? cluster_options::weight::warning : cluster_options::weight::info, text);
    };
  };
  detail::context_of(detail::core_of(*home)).has_store = [this, is_remote = servers.has_value()] {
    std::error_code failed;
    return is_remote || store->is_open() || std::filesystem::exists(store->location(), failed);
  };
  store.emplace(*home, store_file(options), std::move(servers), options.engines,
                remark_about("store"));
  detail::durable_registry::of(detail::core_of(*home)).use_store(detail::core_of(*home), [this] {
    audit.start();
    store::address engine = store->engine();
    catalog.start();
    return engine;
  });
  detail::durable_registry::of(detail::core_of(*home)).is_shard_down = [this](std::size_t i) {
    const auto now = i == 0 ? store->health().current() : store->shards().at(i).health->current();
    return now.state != store::availability::available;
  };
  detail::start_outbox_relay(*home);
  cluster_options part;
  std::unique_ptr<wire::carrier> carrier;
  if (options.config) {
    part = cluster_part(*options.config, options.node);
    wire::socket_options sockets = socket_part(*options.config, options.node);
    sockets.actors = &*home;
    sockets.accepts_tickets = true;
    auto links = std::make_unique<wire::socket_carrier>(std::move(sockets));
    store->watch = links->beside();
    store->objection = store_objection(*options.config);
    if (options.config->store.replicas > 1) store->replicated = options.config->store;
    if (const std::string text =
            detail::zone_majority_warning(coppice::store::with_member_addresses(*options.config));
        !text.empty())
      log.remark(cluster_options::weight::warning, text);
    auto& queues = detail::queue_registry::of(detail::core_of(*home));
    queues.open_broker = [this, remark = remark_about("broker")](const std::string& queue) {
      return brokers.open(options, queue, remark);
    };
    store->lease_duration = std::max(store->lease_duration, part.liveness.unreachable_after);
    carrier = std::move(links);
    keep_mode_overrides(part);
  } else {
    part.node = options.node.empty() ? options.name : options.node;
  }
  part.log = [this](cluster_options::weight how, const std::string& text) {
    log.remark(how, text);
  };
  // Memory is left out: a node that a backlog has filled must keep its partitions to drain them.
  part.ready = [this] {
    const supervised_tree* const now = tree_now();
    return now && now->up() && !handing_over && log.unready().empty() &&
           catalog.why_not_ready().empty();
  };
  const bool has_peers = part.nodes.size() > 1;
  if (has_peers) part.store = &*store;
  part.build = detail::build_id();
  detail::context_of(detail::core_of(*home)).builds.set_own(part.build, has_peers);
  const auto files = detail::mode_file_path(store_file(options), part.cluster, part.node);
  nodes = cluster_shell_access::make(*home, std::move(part), std::move(carrier));
  if (has_peers) store->peers = &cluster_shell_access::of(*nodes).hosts();
  crashes = std::make_unique<detail::crash_monitor>(cluster_shell_access::of(*nodes), log, files,
                                                    [this] { return store->is_open(); });
  if (options.crash_reports) crashes->use_signals();
}

node::implementation::~implementation() = default;

void node::implementation::keep_mode_overrides(cluster_options& part) {
  saved_modes.emplace(
      detail::mode_file_path(store_file(options), part.cluster, part.node),
      [this](const std::string& text) { log.remark(cluster_options::weight::warning, text); });
  part.saved_mode_overrides = saved_modes->load();
  part.save_mode_overrides = [this](const auto& all) { saved_modes->save(all); };
}

void node::implementation::start_tracing() {
  using weight = cluster_options::weight;
  const trace_config& wanted = options.config->trace;
  std::unique_ptr<detail::span_exporter> exporter;
  if (auto to = wanted.url.empty() ? nullptr : detail::open_bundled_collector(wanted.url))
    exporter = std::make_unique<detail::span_exporter>(
        std::move(to),
        detail::span_source{options.name, options.config->cluster.name, options.node},
        [this](bool is_warning, const std::string& text) {
          log.remark(is_warning ? weight::warning : weight::info, text);
        });
  else if (!wanted.url.empty())
    log.remark(weight::warning,
               "trace.url is ignored, because coppice::runtime_core cannot export spans: link the "
               "program with coppice::runtime");
  traces = std::make_shared<detail::node_traces>(std::move(exporter));
  std::random_device entropy;
  detail::core_of(*home).traces->configure(wanted.sample,
                                           std::uint64_t{entropy()} << 32 | entropy(), traces);
}

result<void> node::implementation::serve_health() {
  const std::string address = node_named(*options.config, options.node).value().health;
  if (address.empty() || health_server) return {};
  auto opened = detail::open_health_port(
      address, [of = std::make_shared<api_view>(*this)] { return of->health(); });
  if (!opened) return opened.error();
  health_server = std::move(*opened);
  log.info("health checks at " + health_server->address());
  return {};
}

/// The file is read for each use, so deleting it replaces the token.
void node::implementation::use_generated_token(http::server_options& of, http::api_options& about) {
  const auto file = detail::token_file_path(store_file(options), about.cluster);
  of.token = "generated";  // `read_token` has its value
  of.allows_reading = true;
  of.read_token = read_generated_token = [file] { return detail::own_token(file); };
  about.token_file = [file] {
    std::ignore = detail::own_token(file);
    return file.string();
  };
  if (const auto token = detail::own_token(file); !token)
    log.remark(cluster_options::weight::warning,
               "the admin API refuses all changes, because the node cannot keep a token: " +
                   to_string(token.error().why()) + "; set `http_token` in the cluster file");
}

/// Lets others in: over HTTP, and as a peer.
result<void> node::implementation::serve() {
  if (!options.config) return {};
  // Before there are connections, copies of which it would have for a moment.
  if (options.config->liveness.memory_keeper) {
    if (auto beside = memory_keeper::of_this_process()) keeper = std::move(*beside);
    else log.remark(cluster_options::weight::info, beside.error().message());
  }
  auto http = http_part(*options.config, options.node);
  if (!http) return http.error();
  if (!dashboard_service) start_dashboard();
  if (*http) {
    http::api_options about{.cluster = options.config->cluster.name};
    if (!(*http)->token && !(*http)->tls) use_generated_token(**http, about);
    view = std::make_unique<api_view>(*this);
    api = std::make_unique<http::api>(
        *view, [this](const http::audit_record& a) { log.audit(a); }, std::move(about));
    (*http)->report = [this](const std::string& what) { log.http(what); };
    (*http)->on_refused = [this](const http::request& asked, const http::response& with) {
      if (asked.method == "POST") log.audit(http::refused_by_server(asked, with));
    };
    // A refusal that waited for the handler would keep its connection from the probes.
    (*http)->at_once = [](const http::request& asked) {
      return !asked.authorised || http::api::at_once(asked) || dashboard::service::at_once(asked);
    };
    server = std::make_unique<http::server>(std::move(**http), [this](const auto& asked) {
      return dashboard::service::serves(asked) ? (*dashboard_service)(asked) : (*api)(asked);
    });
    if (auto listening = server->start(); !listening) return listening;
    log.info("HTTP at " + server->address());
  }
  if (auto listening = serve_health(); !listening) return listening;
  cluster_shell& shell = cluster_shell_access::of(*nodes);
  if (auto listening = shell.start(); !listening) return listening;
  log.info("node " + options.node + " of cluster " + options.config->cluster.name +
           ", incarnation " + to_string(shell.incarnation()) + ", listens at " +
           shell.listens_at());
  return {};
}

result<void> node::implementation::plant() {
  if (tree) return error{errc::invalid, "a node can be started only once"};
  if (stopped) return error{errc::invalid, "a stopped node cannot be started: create a new one"};
  if (!described_in.empty()) describe_and_exit();
  orphan_thread = detail::orphan_reaper::start();
  detail::memory_reader reader = memory_reader_of(options);
  memory_hooks.is_otherwise_ready = [this] {
    return tree_now() && !stopping && api_view{*this}.readiness().reasons.empty();
  };
  if (reader.has_limit() && !memory)
    memory.emplace(detail::core_of(*home), log, std::move(reader), memory_hooks);
  try {
    if (auto served = serve(); !served) return served;
    store->migrate_file();
    tree.emplace(*home, options.name, build, &log);
    cluster_shell_access::of(*nodes).directory().plant(tree->root());
    planted.store(true, std::memory_order_release);
    if (options.config && !options.config->queues.empty()) audit.start();
    if (options.config)
      hosts.start(*home, {nodes.get(), options.config.get(), [this] { return tree->up(); },
                          [this] { return stopping.load(); },
                          [this](const std::string& text) {
                            log.remark(cluster_options::weight::warning, text);
                          }});
  } catch (const bad_result& e) {
    return e.error();
  }
  return {};
}

bool node::implementation::execute(const detail::stop_sequence& stop) {
  detail::core& actors = detail::core_of(*home);
  cluster_shell& shell = cluster_shell_access::of(*nodes);
  detail::group_clients& clients = cluster_shell_access::clients_of(*nodes);
  switch (stop.current()) {
    using enum detail::stop_sequence::step;
    case finish_jobs:
      return poll_until(actors, stop.limit(),
                        [&] { return actors.attempts.drain(actors.clock.read()); });
    case drain:
      detail::prepare_drain(actors, stop);
      handing_over = true;
      return !tree || !tree->up() || shell.hosts().leave(stop.limit());
    case stop_tree:
      if (tree) detail::request_stop(*detail_ref::get(tree->root()), stop);
      return !tree || tree->wait_until_ended(stop.limit());
    case kill_tree:
      detail_ref::get(tree.value().root())->kill(exit_reason::killed());
      return tree->wait_until_ended(stop.limit()).has_value();
    case stop_clients:
      clients.stop(stop);
      return poll_until(actors, stop.limit(), [&] { return clients.have_stopped(); });
    case leave_cluster:
      crashes->stop();
      shell.stop(stop.limit());
      break;
    case stop_threads: break;
  }
  return true;
}

detail::failure_account& node::implementation::failures() {
  return *detail::core_of(*home).failures;
}

node_metrics node::implementation::metrics() {
  using detail::failure_type;
  node_metrics m = log.metrics();
  const detail::failure_account& failed = failures();
  m.crashes = failed.count(failure_type::crash) + failed.count(failure_type::delivery_crash);
  m.start_errors = failed.count(failure_type::start);
  m.restarts = failed.restarts();
  m.dead_letters = home->dead_letters();
  if (planted.load(std::memory_order_acquire))
    for (const missing_child& child : tree->missing()) m.parked += child.parked;
  return m;
}

std::vector<std::string> node::implementation::why_stuck() {
  const auto now = std::chrono::steady_clock::now();
  const std::vector<stall> running = home->stalls();
  std::lock_guard lock{stuck_guard};
  std::vector<std::string> reasons = stuck.reasons(running, home->workers(), now);
  // The refusals keep the kernel from killing a node that leaks, so it would never recover.
  if (planted.load(std::memory_order_acquire) && memory && memory->is_exhausted())
    reasons.emplace_back(detail::memory_monitor::exhaustion);
  return reasons;
}

node::node(node_options options, children::builder build) {
  detail::enter_replica();
  impl_ = std::make_unique<implementation>(std::move(options), std::move(build));
}

node::~node() {
  if (detail::core_of(*impl_->home).forked()) {
    static_cast<void>(impl_.release());  // its threads are the parent's: nothing here can end
    return;
  }
  if (impl_->is_finishing_callbacks) {
    impl_->log.critical(
        "the node was destroyed inside its own stop: a callback must not be its last owner");
    std::_Exit(exit_stuck);
  }
  const auto end = [this] {
    const auto stopped = stop(impl_->options.stop_deadline);
    const bool before = !stopped && stopped.error().code() == errc::invalid;
    if (stopped || (before && !impl_->left_behind)) return impl_.reset();
    if (stopped.error().code() == errc::cycle) impl_->log.critical(stopped.error().message());
    std::_Exit(exit_stuck);  // the log has the paths
  };
  // One of its own handlers has to be refused by `stop`, which would not know it elsewhere.
  if (detail::this_worker.running) end();
  else detail::apart(end);
}

result<void> node::start() {
  if (auto planted = impl_->plant(); !planted) return planted;
  return impl_->tree->wait_until_up(impl_->options.start_deadline);
}

result<void> node::stop(milliseconds deadline) {
  // The links' thread runs handlers too, and what it waited for first would be itself.
  const detail::cell* const here = detail::this_worker.running;
  if (here && &here->home() == &detail::core_of(*impl_->home))
    return error{errc::cycle,
                 "a handler cannot stop its own node, which waits for all handlers to return: use "
                 "a stopper, or another thread",
                 here->path()};
  if (impl_->stopped.exchange(true)) return error{errc::invalid, "a node can be stopped only once"};
  deadline = detail::bounded_wait(deadline);
  using clock = std::chrono::steady_clock;
  detail::stop_sequence steps{clock::now(), deadline};
  impl_->stopping = true;
  while (steps.current() != detail::stop_sequence::step::stop_threads) {
    const bool is_complete = impl_->execute(steps);
    steps.advance(is_complete, clock::now());
  }
  const auto left = [&steps] { return steps.left(clock::now()); };
  constexpr milliseconds thread_time = detail::stop_sequence::thread_time;
  if (impl_->dashboard_service) impl_->dashboard_service->stop();
  if (impl_->server) impl_->server->stop();
  if (impl_->health_server) impl_->health_server->stop();
  if (impl_->memory) impl_->memory->stop();
  impl_->api.reset();
  impl_->is_finishing_callbacks = true;
  const std::vector<std::string> stuck = impl_->home->stop(left());
  impl_->is_finishing_callbacks = false;
  if (impl_->saved_modes) {
    impl_->saved_modes->retry();
    (void)impl_->saved_modes->flush(std::min(left(), thread_time));
  }
  if (impl_->traces) impl_->traces->stop(std::min(left(), thread_time));
  impl_->log.close();
  if (stuck.empty()) return {};
  impl_->left_behind = true;
  std::string paths;
  for (const std::string& path : stuck) paths += (paths.empty() ? "" : ", ") + path;
  impl_->log.critical("stuck at shutdown: " + paths +
                      " did not return from a handler within the deadline of " +
                      std::to_string(deadline.count()) + " ms");
  return error{errc::timeout, "did not return from a handler by the deadline: " + paths};
}

std::optional<exit_reason> node::ended() const {
  return impl_->tree_now() ? impl_->tree->ended() : std::nullopt;
}

std::optional<exit_reason> node::wait_until_ended(milliseconds deadline) {
  return impl_->tree_now() ? impl_->tree->wait_until_ended(deadline) : std::nullopt;
}

tree_node node::tree(milliseconds deadline) {
  return impl_->tree_now() ? impl_->tree->snapshot(deadline) : tree_node{};
}

result<supervisor_ref> node::find(std::string_view path, milliseconds deadline) {
  if (!impl_->tree_now()) return error{errc::stopped, "the node has not been started"};
  return impl_->tree->find(path, deadline);
}

tree_feed node::follow(std::size_t capacity) { return impl_->tree.value().follow(capacity); }

node_metrics node::metrics() const { return impl_->metrics(); }
coppice::cluster& node::cluster() noexcept { return *impl_->nodes; }

coppice::outside node::outside() noexcept { return coppice::outside{*impl_->home}; }
coppice::system& node::system() noexcept { return *impl_->home; }

}  // namespace coppice
