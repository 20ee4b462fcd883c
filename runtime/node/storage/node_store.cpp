// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/storage/node_store_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/base/last_words_private.hpp>
#include <coppice/runtime/base/pinned_path_private.hpp>
#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/config/formats.hpp>
#include <coppice/runtime/durable/background_work_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/node/log/node_log_private.hpp>
#include <coppice/runtime/node/storage/node_shards_private.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/runtime/store/batcher_private.hpp>
#include <coppice/runtime/store/member_directory_private.hpp>
#include <coppice/runtime/store/membership_private.hpp>
#include <coppice/runtime/store/sqlite/client_private.hpp>
#include <coppice/runtime/store/sqlite/migration_private.hpp>
#include <coppice/runtime/store/sqlite/watch_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <unistd.h>

#include <algorithm>
#include <filesystem>
#include <set>
#include <system_error>
#include <utility>

namespace coppice {

namespace fs = std::filesystem;

namespace {

/// How long to wait for an exiting process to release the file.
constexpr std::chrono::milliseconds lock_wait{10'000};

void exit_after_lease_expiry(const std::string& why) {
  last_words(why + ": another node may take over, so this process exits\n");
  std::_Exit(exit_stuck);
}

}  // namespace

node_store::node_store(coppice::system& home, std::string file,
                       std::optional<store::server_options> servers, detail::engine_list engines,
                       std::function<void(bool, const std::string&)> log)
    : home_(home),
      file_(std::move(file)),
      servers_(std::move(servers)),
      engines_(engines),
      log_(std::move(log)),
      health_(std::make_shared<store::health>(
          servers_ && !servers_->shards.empty() ? log_of_shard(log_, 0) : log_, [this] {
            if (peers) peers->propose_store(health_->identity());
            else decide(true, {});
          })) {
  if (!servers_) return;
  detail::durable_registry& registry = detail::durable_registry::of(detail::core_of(home_));
  registry.is_store_shared = true;
  std::vector<std::string> urls = servers_->shards;
  if (urls.empty()) urls.push_back(servers_->url);
  else shards_ = std::make_shared<node_shards>(*servers_, engines_, health_, log_);
  std::set<std::size_t> limits;
  for (std::size_t shard = 0; shard < std::min(urls.size(), store::max_shards); ++shard) {
    const auto found = store_engine(urls[shard], engines_);
    if (!found) continue;  // a wrong URL is reported when the store is opened
    if ((*found)->max_value_bytes) limits.insert((*found)->max_value_bytes);
    registry.background->limit_changes(shard, (*found)->rows_per_transaction);
  }
  if (!limits.empty()) registry.max_value_bytes = *limits.begin();
}

std::vector<node_store::shard_view> node_store::shards() const {
  return open_ && shards_ ? shards_->views() : std::vector<shard_view>{};
}

std::string node_store::location() const {
  return servers_ ? detail::redacted(servers_->url) : file_;
}

bool node_store::is_reachable() const {
  return health_->current().state != store::availability::unreachable;
}

void node_store::decide(bool admitted, const std::string& cluster_store) {
  const std::lock_guard lock{verdict_mutex_};
  health_->admit(admitted);
  if (shards_) shards_->admit(admitted);
  refusal_.clear();
  if (admitted) {
    if (when_ready_) std::exchange(when_ready_, {})();
    return;
  }
  refusal_ = "the store at " + location() + " (identity " + health_->identity() +
             ") is not the store that the cluster uses (identity " + cluster_store +
             "), so this node serves no durable request. Correct [store] and restart this node; if "
             "[store] is correct, stop all nodes and then start them. " +
             how_to_migrate;
  log_(true, refusal_);
}

bool node_store::is_refused() const {
  const std::lock_guard lock{verdict_mutex_};
  return !refusal_.empty() || (shards_ && !shards_->refusal().empty());
}

std::string node_store::why_not_ready() const {
  const std::lock_guard lock{verdict_mutex_};
  if (!open_ || health_->is_admitted()) return {};
  if (!refusal_.empty()) return refusal_;
  if (std::string why = shards_ ? shards_->refusal() : ""; !why.empty()) return why;
  if (health_->has_connected()) return "the node is comparing its store with that of its peers";
  const std::string reason = health_->current().reason;
  return "the store at " + location() + " has not been reached yet" +
         (reason.empty() ? "" : ": " + reason);
}

void node_store::when_ready(std::function<void()> then) {
  const std::lock_guard lock{verdict_mutex_};
  if (!open_ || health_->is_admitted()) then();
  else when_ready_ = std::move(then);
}

store::address node_store::engine() {
  std::lock_guard lock{engine_mutex_};
  if (engine_) return engine_;
  engine_ = open();
  open_ = true;
  if (detail::context_of(detail::core_of(home_)).nodes > 1)
    home_.spawn<detail::lease_manager>(
        {.id = detail::lease_manager::id}, engine_, lease_duration.count(), &detail::boot_time,
        std::make_shared<detail::lease_watchdog>(&exit_after_lease_expiry));
  return engine_;
}

void node_store::migrate_file() {
  const bool opens_file = !servers_ && detail::context_of(detail::core_of(home_)).nodes <= 1;
  if (!opens_file || !store::may_need_migration(file_)) return;
  try {
    engine();
  } catch (const bad_result& failure) {
    // Only a program with durable actors fails, when it adds the first one.
    log_(true, failure.error().message());
  }
}

store::address node_store::open() {
  if (shards_) return shards_->start(home_);
  const spawn_options alone{
      .id = "coppice.store", .capacity = detail::lane::max_capacity, .own_thread = true};
  if (servers_) {
    const detail::engine& chosen = *store_engine(servers_->url, engines_).value();
    std::function open_store = chosen.open_store;
    if (replicated && chosen.members) {
      const std::string warning =
          store::check_store_directory(*replicated, *chosen.members, *servers_).value();
      if (!warning.empty()) log_(true, warning);
      open_store = store::checking_directory(*replicated, chosen, warning);
      monitor_.start(*chosen.members, *servers_);
    }
    log_(false, "durable actors keep their state at " + location());
    const auto to = std::make_shared<store::server_options>(*servers_);
    to->warn = [log = log_](const std::string& text) { log(true, text); };
    return home_.spawn<store::batcher>(
        alone, store::batcher::opener{[to, open_store](std::stop_token stop) {
          to->stop = std::move(stop);
          return open_store(*to);
        }},
        health_);
  }
  if (!objection.empty()) {
    const int there = store::dial(store::socket_of(file_));
    if (there < 0) throw bad_result{error{errc::invalid, objection}};
    ::close(there);  // either one machine with several addresses, or one store per machine
    log_(true, objection);
  }
  if (detail::context_of(detail::core_of(home_)).nodes > 1)
    return home_.spawn<store::store_client>(
        {.id = "coppice.store", .capacity = detail::lane::max_capacity},
        store::socket_of(pinned_path(file_)), health_, watch);
  const std::string warning = store::lost_wal_warning(file_);
  auto opened = store::sqlite_file::open(file_, lock_wait, {}, {log_, keep_alive});
  if (!opened) throw bad_result{opened.error()};
  if (!warning.empty()) log_(true, warning);
  if (const auto served = (*opened)->serve_backups(); !served)
    log_(true, served.error().why()->what);
  log_(false, "durable actors keep their state in " + file_);
  return home_.spawn<store::batcher>(alone, std::shared_ptr<store::sqlite_file>{std::move(*opened)},
                                     health_);
}

result<const detail::engine*> store_engine(const std::string& url, detail::engine_list listed) {
  const auto invalid = [](const std::string& why) {
    return error{errc::invalid, "store.url " + why};
  };
  auto engine = detail::find_engine(url, listed);
  if (!engine) return invalid(engine.error().why()->what);
  if (!(*engine)->open_store) return invalid("is the URL of a broker");
  if (const auto checked = (*engine)->check_url(url); !checked)
    return invalid(checked.error().why()->what);
  return engine;
}

std::optional<store::server_options> store_servers(const cluster_config& config,
                                                   const std::string& node) {
  const store_config& c = config.store;
  if (c.url.empty() && c.shards.empty() && c.replicas <= 1) return std::nullopt;
  std::string url = c.replicas > 1 ? "" : c.url;
  if (c.replicas > 1)
    for (const std::string& member : store::member_addresses(c))
      url += (url.empty() ? "etcd://" : ",") + member;
  if (!c.shards.empty()) {  // a program may have filled `store_config` without the file's checks
    if ((!url.empty() && url != c.shards.front()) || !c.file.empty() ||
        c.shards.size() > store::max_shards)
      throw bad_result{error{errc::invalid, "store.shards lists up to " +
                                                std::to_string(store::max_shards) +
                                                " URLs, and excludes url, file and replicas"}};
    url = c.shards.front();
  }
  // Prefer a server on the node's own machine, which a network partition cannot cut off.
  const auto me = node_named(config, node);
  const auto at = detail::endpoint_of(me ? me->address : std::string{});
  const std::vector<std::string> all = store::servers_in(url).all;
  const auto own = std::find_if(all.begin(), all.end(), [&at](const std::string& server) {
    const auto there = detail::endpoint_of(server);
    return at && there && there->host == at->host;
  });
  return store::server_options{
      .url = url,
      .password = c.password,
      .ca = for_node(c.ca, node),
      .certificate = for_node(c.certificate, node),
      .key = for_node(c.key, node),
      .cluster = config.cluster.name,
      .nodes = config.nodes.size(),
      .maintenance = c.maintenance,
      .has_replicas = c.replicas > 1,
      .require_standby = c.require_standby,
      .shards = c.shards.size() > 1 ? c.shards : std::vector<std::string>{},
      .next_server = own == all.end() ? 0 : static_cast<std::size_t>(own - all.begin())};
}

std::string store_objection(const cluster_config& config) {
  if (!config.store.url.empty() || !config.store.shards.empty() || !config.store.file.empty())
    return {};
  std::set<std::string> machines;
  for (const node_config& n : config.nodes)
    if (const auto at = detail::endpoint_of(n.address); at && !at->loopback())
      machines.insert(at->host);
  if (machines.size() < 2) return {};
  return "the cluster's nodes are on " + std::to_string(machines.size()) +
         " machines, and durable actors and singletons need a store that all of them reach: set "
         "`replicas` or `url` in [store] of the cluster file (see docs/concepts/state.md), or set "
         "`file` if all "
         "of these addresses belong to one machine";
}

std::string store_file(const node_options& options) {
  std::error_code failed;
  const auto whole = [&failed](const std::string& file) {
    const fs::path path = fs::absolute(file, failed);
    return failed ? file : path.string();
  };
  if (!options.data.empty()) return whole(options.data);
  const fs::path program = fs::read_symlink("/proc/self/exe", failed);
  const std::string& name = options.config ? options.config->cluster.name : options.name;
  std::string beside_program = (program.parent_path() / (name + ".db")).string();
  if (!options.config || options.config->store.file.empty()) return beside_program;
  const std::string& configured = options.config->store.file;
  // Earlier releases ignored `file` here, and their data must not be replaced by an empty store.
  if (options.config->nodes.size() <= 1 && !fs::exists(configured, failed) &&
      fs::exists(beside_program, failed))
    return beside_program;
  return whole(configured);
}

std::string store_file(const cluster_config& config, const std::string& config_path) {
  const fs::path beside = fs::path{config_path}.replace_filename(config.cluster.name + ".db");
  const fs::path file = config.store.file.empty() ? beside : fs::path{config.store.file};
  std::error_code failed;
  const fs::path whole = fs::absolute(file, failed);
  return failed ? file : whole.lexically_normal();
}

}  // namespace coppice
