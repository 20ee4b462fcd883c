// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/testing/memory_store.hpp>

#include <coppice/runtime/catalog/scan_private.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/queue/outbox/relay_private.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/runtime/store/batch_queue_private.hpp>
#include <coppice/runtime/store/epoch_private.hpp>
#include <coppice/runtime/store/late_change_private.hpp>
#include <coppice/runtime/store/shards/router_private.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <algorithm>
#include <deque>
#include <optional>
#include <random>
#include <set>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

namespace coppice::detail {

struct store_step {};
struct store_flush {};

}  // namespace coppice::detail

namespace coppice::testing {

using std::chrono::milliseconds;

struct memory_shard {
  store::table records{};
  bool unavailable = false;
  std::set<std::string> unavailable_for{};  ///< nodes
  std::uint64_t epoch = 0, last_seen_version = 0;

  /// A test that changes `records` directly acts like a restore, and outdates the stamps.
  void update_epoch() {
    if (std::exchange(last_seen_version, records.last_version()) != records.last_version()) ++epoch;
  }
  store::written write(const store::change& c) {
    update_epoch();
    const store::written done = records.write(c);
    last_seen_version = records.last_version();
    return done;
  }
  store::record read(const store::look& l) {
    update_epoch();
    store::record found = records.read(l);
    if (l.key == store::epoch_key) found.value = std::to_string(epoch);
    return found;
  }
};

struct memory_store::state {
  memory_store_options options;
  std::vector<memory_shard> shards{};
  bool unavailable = false;
  std::set<std::string> unavailable_for{};  ///< nodes
  const detail::core* crashing = nullptr;  ///< the system whose requests are no longer executed
  std::uint64_t connections = 0;
  /// Each is owned by the registry that it points to, and so expires with its system.
  std::vector<std::weak_ptr<detail::durable_registry*>> users{};

  bool is_unavailable(const std::string& node, std::size_t shard) const {
    return unavailable || shards[shard].unavailable || unavailable_for.contains(node) ||
           shards[shard].unavailable_for.contains(node);
  }
  std::minstd_rand random_for(std::size_t shard) const {
    return std::minstd_rand{
        static_cast<std::minstd_rand::result_type>(options.seed + connections + (shard << 16))};
  }
  memory_shard& require_shard(std::size_t shard) {
    if (shard < shards.size()) return shards[shard];
    throw bad_result{error{errc::invalid, "the memory store has no shard " + std::to_string(shard) +
                                              ": see memory_store_options::shards"}};
  }
};

/// One process's view of the store: it executes requests in order, each in two steps.
class memory_store::connection : public actor<store::change, store::look, detail::store_step> {
 public:
  connection(std::shared_ptr<state> to, std::size_t shard, std::string node)
      : to_(std::move(to)),
        shard_(shard),
        node_(std::move(node)),
        random_(to_->random_for(shard)) {}

  void on(store::change c, reply_slot<store::written> slot) {
    add(commit{std::move(c), std::move(slot)});
  }
  void on(store::look l, reply_slot<store::record> slot) {
    add(read{std::move(l), std::move(slot)});
  }
  void on(const detail::store_step&) {
    if (to_->crashing == &cell_->home()) return;
    if (to_->is_unavailable(node_, shard_)) {
      send_after(milliseconds{5}, detail::store_step{});
      return;
    }
    if (std::visit([this](auto& first) { return step(first); }, requests_.front()))
      requests_.pop_front();
    if (!requests_.empty()) schedule_step();
  }

 private:
  template <class Request>
  struct pending {
    Request what;
    reply_slot<typename Request::reply> slot;
    std::optional<typename Request::reply> reply{};
  };
  using commit = pending<store::change>;
  using read = pending<store::look>;

  void add(std::variant<commit, read> request) {
    requests_.push_back(std::move(request));
    if (requests_.size() == 1) schedule_step();
  }
  void schedule_step() { send(self(), detail::store_step{}); }
  /// Executes the request, or delivers its reply. True: it is finished.
  template <class Request>
  bool step(pending<Request>& request) {
    if (!request.reply) {
      if constexpr (std::is_same_v<Request, store::change>)
        store::expire_if_late(request.what, request.slot, cell_->now());
      request.reply = execute(request.what);
      return false;
    }
    request.slot.answer(std::move(*request.reply));
    return true;
  }
  std::optional<store::written> execute(const store::change& c) {
    const store::written done = to_->shards[shard_].write(c);
    const std::uint32_t one_in = to_->options.lose_one_reply_in;
    if (one_in > 0 && random_() % one_in == 0) return std::nullopt;
    return done;
  }
  store::record execute(const store::look& l) const { return to_->shards[shard_].read(l); }

  const std::shared_ptr<state> to_;
  const std::size_t shard_;
  const std::string node_;
  std::minstd_rand random_;
  std::deque<std::variant<commit, read>> requests_;
};

/// Like `connection`, but each step executes a batch or delivers the reply to one.
class memory_store::batching_connection
    : public actor<store::change, store::look, detail::store_flush, detail::store_step> {
 public:
  batching_connection(std::shared_ptr<state> to, std::size_t shard, std::string node,
                      store_batching limits)
      : to_(std::move(to)),
        shard_(shard),
        node_(std::move(node)),
        limits_(limits),
        random_(to_->random_for(shard)),
        requests_({limits.max_requests, limits.max_bytes, limits.max_pipelined_bytes,
                   limits.max_change_bytes}) {}

  void on(store::change c, reply_slot<store::written> slot) { add(std::move(c), std::move(slot)); }
  void on(store::look l, reply_slot<store::record> slot) { add(std::move(l), std::move(slot)); }
  void on(const detail::store_flush&) {
    is_flush_due_ = false;
    send_pending();
  }
  void on(const detail::store_step&) {
    if (to_->crashing == &cell_->home()) return;
    if (to_->is_unavailable(node_, shard_)) {
      send_after(milliseconds{5}, detail::store_step{});
      return;
    }
    const bool may_execute = replies_.size() < requests_.in_flight().size();
    if (may_execute && (replies_.empty() || is_one_in(2))) execute_batch();
    else deliver_reply();
    is_step_due_ = false;
    send_pending();
  }

 private:
  template <class Request>
  void add(Request request, reply_slot<typename Request::reply> slot) {
    if (auto fits = requests_.check_size(request); !fits) return slot.answer(fits.error());
    requests_.add(std::move(request), std::move(slot));
    if (!std::exchange(is_flush_due_, true)) send(self(), detail::store_flush{});
  }
  bool is_one_in(std::uint32_t count) { return count > 0 && random_() % count == 0; }
  void send_pending() {
    requests_.start_batch(std::max<std::size_t>(limits_.max_in_flight, 1));
    if (requests_.in_flight().empty() || std::exchange(is_step_due_, true)) return;
    const auto most = static_cast<std::uint64_t>(to_->options.max_latency.count());
    if (most == 0) send(self(), detail::store_step{});
    else send_after(milliseconds{random_() % (most + 1)}, detail::store_step{});
  }
  void execute_batch() {
    auto& [next, slots, look_slots, bytes] = requests_.in_flight(replies_.size());
    for (std::size_t i = 0; i < slots.size(); ++i)
      store::expire_if_late(next.changes[i], slots[i], cell_->now());
    store::outcome& reply = replies_.emplace_back();
    for (const store::change& c : next.changes)
      reply.changes.push_back(to_->shards[shard_].write(c));
    for (const store::look& l : next.looks) {
      reply.looks.push_back(to_->shards[shard_].read(l));
      if (reply.looks.size() >= limits_.max_reads_per_reply) break;
    }
  }
  void deliver_reply() {
    if (!replies_.front().changes.empty() && is_one_in(to_->options.lose_one_reply_in))
      return replies_.clear();
    store::outcome reply = std::move(replies_.front());
    replies_.pop_front();
    auto done = requests_.finish_batch(reply.looks.size());
    for (std::size_t i = 0; i < done.changes.size(); ++i) done.changes[i].answer(reply.changes[i]);
    for (std::size_t i = 0; i < done.looks.size(); ++i)
      done.looks[i].answer(std::move(reply.looks[i]));
  }

  const std::shared_ptr<state> to_;
  const std::size_t shard_;
  const std::string node_;
  const store_batching limits_;
  std::minstd_rand random_;
  store::batch_queue<reply_slot<store::written>, reply_slot<store::record>> requests_;
  std::deque<store::outcome> replies_;  ///< to the leading batches in flight
  bool is_flush_due_ = false, is_step_due_ = false;
};

memory_store::memory_store(memory_store_options options)
    : state_(std::make_shared<state>(state{options})) {
  if (options.shards == 0 || options.shards > store::max_shards)
    throw bad_result{error{errc::invalid, "memory_store_options::shards must be 1 to 16"}};
  state_->shards.resize(options.shards);
}

memory_store::~memory_store() = default;

void memory_store::attach(coppice::system& home, const std::string& node) {
  detail::core& core = detail::core_of(home);
  // Request ids rise from one process to the next.
  detail::context_of(core).last_request_id = ++state_->connections << 32;
  const bool has_shards = state_->shards.size() > 1;
  std::vector<store::address> engines;
  for (std::size_t i = 0; i < state_->shards.size(); ++i) {
    const std::string id = has_shards ? "coppice.store." + std::to_string(i) : "coppice.store";
    const spawn_options how{.id = id, .capacity = detail::lane::max_capacity};
    if (const memory_store_options& of = state_->options; of.batching || of.max_latency.count() > 0)
      engines.emplace_back(home.spawn<batching_connection>(how, state_, i, node,
                                                           of.batching.value_or(store_batching{})));
    else engines.emplace_back(home.spawn<connection>(how, state_, i, node));
  }
  detail::durable_registry& registry = detail::durable_registry::of(core);
  registry.is_shard_down = [to = state_, node](std::size_t i) {
    return to->is_unavailable(node, i);
  };
  if (has_shards) {
    registry.use_shards(core, store::start_routers(home, engines, registry.is_shard_down));
    registry.is_store_shared = true;  // as on servers
  }
  const store::address address = has_shards ? registry.sharded->whole : engines.front();
  registry.last_unique_id = state_->connections << 32;  // a seed replays the same keys
  detail::context_of(core).index_peers.forget_trust();
  const auto user = std::make_shared<detail::durable_registry*>(&registry);
  registry.use_store(core, [address, user] { return store::address{address}; });
  registry.on_group_added = [to = state_](const std::string& id, const detail::schema& own) {
    detail::schema_census census;
    const std::string rows = detail::catalog_prefix(id);
    for (const memory_shard& shard : to->shards) {
      const store::record found =
          shard.records.read({{}, UINT32_MAX, rows, detail::end_of_prefix(rows)});
      for (const store::piece& row : found.rows) census.add(row);
    }
    census.skip_range_of(detail::actor_record_key(id, {}));
    if (auto row = detail::removed_fields_row(census.summary(), id, own))
      for (memory_shard& shard : to->shards) shard.write(detail::catalog_change({*row}));
  };
  std::erase_if(state_->users, [](const auto& other) { return other.expired(); });
  for (const auto& other : state_->users)
    if (const auto alive = other.lock(); alive && *alive != &registry)
      (*alive)->is_store_shared = registry.is_store_shared = true;
  state_->users.push_back(user);
  detail::start_outbox_relay(home);
}

void memory_store::connect(executor& run) { attach(run.system(), {}); }

void memory_store::connect(simulated_node& node) {
  constexpr detail::lease_time lease_ms = 5'000;
  attach(node.system(), node.name());
  // Like a real lease clock, this one runs on while the process is stalled.
  const detail::lease_clock clock = [&node] { return node.now() / milliseconds{1}; };
  node.system().spawn<detail::lease_manager>(
      {.id = detail::lease_manager::id},
      detail::durable_registry::of(detail::core_of(node.system())).open_store(), lease_ms, clock,
      nullptr);
}

void memory_store::crash(executor& run, supervised_tree& tree) {
  constexpr int max_wait_ms = 60'000;
  detail::core& core = detail::core_of(run.system());
  const detail::durable_registry& registry = detail::durable_registry::of(core);
  if (!registry.open_store)
    throw bad_result{error{errc::invalid, "the executor has no store: call connect"}};
  std::vector<store::address> old_connections = registry.shards().each;
  if (const auto& routers = registry.sharded)
    old_connections.insert(old_connections.begin(), {routers->whole, routers->reachable});
  state_->crashing = &core;
  detail_ref::get(tree.root())->kill(exit_reason::killed());
  run.run_until_idle();
  for (int waited = 0; !tree.ended() && waited < max_wait_ms; ++waited)
    run.advance(milliseconds{1});
  // Last, or the tree's actors would see their requests fail.
  for (const store::address& x : old_connections) detail_ref::get(x)->kill(exit_reason::killed());
  run.run_until_idle();
  state_->crashing = nullptr;
  attach(run.system(), {});
}

void memory_store::outage(bool on) { state_->unavailable = on; }

void memory_store::outage(const std::string& node, bool on) {
  if (on) state_->unavailable_for.insert(node);
  else state_->unavailable_for.erase(node);
}

void memory_store::shard_outage(std::size_t shard, bool on) {
  state_->require_shard(shard).unavailable = on;
}

void memory_store::shard_outage(const std::string& node, std::size_t shard, bool on) {
  std::set<std::string>& nodes = state_->require_shard(shard).unavailable_for;
  if (on) nodes.insert(node);
  else nodes.erase(node);
}

void memory_store::lose_one_reply_in(std::uint32_t count) {
  state_->options.lose_one_reply_in = count;
}

store::table& memory_store::records() noexcept { return state_->shards.front().records; }

store::table& memory_store::records_of_shard(std::size_t shard) {
  return state_->require_shard(shard).records;
}

std::size_t memory_store::shard_count() const noexcept { return state_->shards.size(); }

}  // namespace coppice::testing
