// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/testing/memory_store.hpp>

#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/queue/relay_private.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/runtime/store/table_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <deque>
#include <optional>
#include <random>
#include <set>
#include <utility>
#include <variant>

namespace coppice::detail {

struct store_step {};

}  // namespace coppice::detail

namespace coppice::testing {

using std::chrono::milliseconds;

struct memory_store::state {
  memory_store_options options;
  store::table records{};
  bool unavailable = false;
  std::set<std::string> unavailable_for{};  ///< nodes
  const detail::core* crashing = nullptr;  ///< the system whose requests are no longer executed
  std::uint64_t connections = 0;
};

/// One process's view of the store: it executes requests in order, each in two steps.
class memory_store::connection : public actor<store::change, store::look, detail::store_step> {
 public:
  connection(std::shared_ptr<state> to, std::string node)
      : to_(std::move(to)),
        node_(std::move(node)),
        random_(static_cast<std::minstd_rand::result_type>(to_->options.seed + to_->connections)) {}

  void on(store::change c, reply_slot<store::written> slot) {
    add(commit{std::move(c), std::move(slot)});
  }
  void on(store::look l, reply_slot<store::record> slot) {
    add(read{std::move(l), std::move(slot)});
  }
  void on(const detail::store_step&) {
    if (to_->crashing == &cell_->home()) return;
    if (to_->unavailable || to_->unavailable_for.contains(node_)) {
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
  void schedule_step() {
    const auto most = static_cast<std::uint64_t>(to_->options.max_latency.count());
    if (most == 0) send(self(), detail::store_step{});
    else send_after(milliseconds{random_() % (most + 1)}, detail::store_step{});
  }
  /// Executes the request, or delivers its reply. True: it is finished.
  template <class Request>
  bool step(pending<Request>& request) {
    if (!request.reply) {
      request.reply = execute(request.what);
      return false;
    }
    request.slot.answer(std::move(*request.reply));
    return true;
  }
  std::optional<store::written> execute(const store::change& c) {
    const store::written done = to_->records.write(c);
    const std::uint32_t one_in = to_->options.lose_one_reply_in;
    if (one_in > 0 && random_() % one_in == 0) return std::nullopt;
    return done;
  }
  store::record execute(const store::look& l) const { return to_->records.read(l); }

  const std::shared_ptr<state> to_;
  const std::string node_;
  std::minstd_rand random_;
  std::deque<std::variant<commit, read>> requests_;
};

memory_store::memory_store(memory_store_options options)
    : state_(std::make_shared<state>(state{options})) {}

memory_store::~memory_store() = default;

void memory_store::attach(coppice::system& home, const std::string& node) {
  detail::core& core = detail::core_of(home);
  // Request ids rise from one process to the next.
  detail::context_of(core).last_request_id = ++state_->connections << 32;
  const store::address address = home.spawn<connection>(
      {.id = "coppice.store", .capacity = detail::lane::max_capacity}, state_, node);
  detail::durable_registry::of(core).open_store = [address] { return store::address{address}; };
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
  const auto& open_store = detail::durable_registry::of(core).open_store;
  if (!open_store)
    throw bad_result{error{errc::invalid, "the executor has no store: call connect"}};
  const store::address old_connection = open_store();
  state_->crashing = &core;
  detail_ref::get(tree.root())->kill(exit_reason::killed());
  run.run_until_idle();
  for (int waited = 0; !tree.ended() && waited < max_wait_ms; ++waited)
    run.advance(milliseconds{1});
  // Last, or the tree's actors would see their requests fail.
  detail_ref::get(old_connection)->kill(exit_reason::killed());
  run.run_until_idle();
  state_->crashing = nullptr;
  attach(run.system(), {});
}

void memory_store::outage(bool on) { state_->unavailable = on; }

void memory_store::outage(const std::string& node, bool on) {
  if (on) state_->unavailable_for.insert(node);
  else state_->unavailable_for.erase(node);
}

void memory_store::lose_one_reply_in(std::uint32_t count) {
  state_->options.lose_one_reply_in = count;
}

store::table& memory_store::records() noexcept { return state_->records; }

}  // namespace coppice::testing
