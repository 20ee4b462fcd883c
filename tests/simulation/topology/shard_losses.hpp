// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "faults.hpp"
#include "history.hpp"

#include <coppice/runtime/queue/activity.hpp>
#include <coppice/runtime/queue/outbox.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#include <coppice/runtime/store/shards/placement_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <string>
#include <vector>

/// Parts that fail separately: one shard loses its latest commits, and one node alone loses one
/// shard. Payments take every path that crosses shards.
namespace topology::shard_losses {

enum class route : std::uint8_t { outbox, queue, two_queues, topic, singleton, reminder, activity };
inline constexpr std::size_t route_count = 7, wallet_count = 9;

struct payment {
  static constexpr std::string_view name = "topology.payment";
  std::size_t to = 0, id = 0;
  static constexpr auto key = &payment::to;
  using reply = done;
};
struct order_payment {
  static constexpr std::string_view name = "topology.order_payment";
  std::size_t from = 0;
  payment what{};
  route via = route::outbox;
  static constexpr auto key = &order_payment::from;
  using reply = done;
};
struct receipts {
  std::vector<std::size_t> ids{};
};
struct read_receipts {
  static constexpr std::string_view name = "topology.read_receipts";
  std::size_t wallet = 0;
  static constexpr auto key = &read_receipts::wallet;
  using reply = receipts;
};

class wallet : public durable<receipts, payment, read_receipts> {
 public:
  done on(const payment& x) {
    change().ids.push_back(x.id);
    return {};
  }
  receipts on(const read_receipts&) { return state(); }
};

class approver : public actor<payment> {
 public:
  done on(const payment&) { return {}; }
};

struct paths {
  ref<payment, read_receipts> wallets, treasury;
  ref<payment> queue, front_queue, topic;
  activity_ref<payment> approvals;
  ref<order_payment> payers;
};

class payer : public durable<receipts, order_payment, activity_result<payment>> {
 public:
  explicit payer(paths to) : to_(std::move(to)) {}
  done on(const order_payment& x) {
    switch (x.via) {
      case route::outbox: deliver(*this, to_.wallets, x.what); break;
      case route::queue: deliver(*this, to_.queue, x.what); break;
      case route::two_queues: deliver(*this, to_.front_queue, x.what); break;
      case route::topic: deliver(*this, to_.topic, x.what); break;
      case route::singleton: deliver(*this, to_.treasury, x.what); break;
      case route::activity: start_activity(*this, to_.approvals, x.what); break;
      case route::reminder:
        remind_after(*this, std::to_string(x.what.id), 50ms, order_payment{x.from, x.what});
    }
    return {};
  }
  done on(const activity_result<payment>& x) {
    deliver(*this, to_.wallets, x.request);
    return {};
  }

 private:
  const paths to_;
};

class scenario {
 public:
  scenario(const environment& e, bool verbose)
      : plan_(with_tolerated_clocks(e)),
        processes_(2 * e.nodes),
        nodes_{plan_,
               {.build = [this](testing::simulated_node& n, children& tree) { build(n, tree); },
                .on_end = [this](std::size_t machine) { processes_[machine] = {}; },
                .send_burst = [this](milliseconds delay) { send_burst(delay); }},
               verbose} {}

  /// One shard returns to a random moment of the environment's faults, or the home to its creation.
  /// Whatever is acknowledged afterwards must be applied once.
  violations lose_commits() {
    testing::simulation& run = nodes_.run;
    const bool is_emptied = run.any(4) == 0;
    store::table& shard = nodes_.store.records_of_shard(is_emptied ? 0 : run.any(plan_.shards));
    store::table earlier;
    std::uint64_t changes = 0;
    if (!nodes_.start_all()) return {{violation_kind::unreachable, "the nodes do not start"}};
    if (!is_emptied)
      nodes_.deletions.on_change = [&](const store::change&) {
        if (run.any(++changes) == 0) earlier = shard;
      };
    fault_injector{nodes_}.play();
    nodes_.start_all();
    run.advance(3s + 2 * plan_.clock_skew);
    send_burst(0ms);
    run.advance(milliseconds{run.any(2 * burst_ms)});
    nodes_.deletions.on_change = nullptr;

    const std::uint64_t restarted = run.any(2) == 0 ? plan_.nodes : run.any(plan_.nodes);
    for (std::size_t node = 0; node < restarted; ++node) run.end(node, testing::crash::killed);
    run.note("a shard loses commits");
    earlier.opened_after(shard);
    shard = earlier;
    for (std::size_t i = 0; i < plan_.shards; ++i)  // the checker's model has not gone back
      nodes_.store.records_of_shard(i).before_write = nullptr;
    nodes_.start_all();
    run.advance(7s);  // a lost subscription is stored again

    for (std::size_t i = 0; i < 4 * route_count; ++i) {
      const order_payment order = next_order();
      const std::size_t node = run.any(plan_.nodes);
      if (const auto sent = nodes_.ask(node, processes_[node].payers, order); !sent)
        return {{violation_kind::unreachable, sent.error().message()}};
      expected_.push_back(order);
    }
    return await_payments(90s);
  }

  /// The last node loses a shard, with a backlog for its consumers there. Messages whose partition
  /// and consumer can commit must pass that backlog.
  violations cut_off_one_node() {
    if (!nodes_.start_all()) return {{violation_kind::unreachable, "the nodes do not start"}};
    nodes_.run.advance(5s);
    const std::size_t lost = nodes_.run.any(plan_.shards), victim = plan_.nodes - 1;
    std::vector<order_payment> blocked;
    for (std::size_t to = 0; blocked.size() < 40; ++to) {
      if (owner_of(detail::partition_for(std::to_string(to))) == victim) continue;
      const bool waits =
          owner_of(to) == victim &&
          store::shard_of_record("s/wallets/" + std::to_string(to), plan_.shards) == lost;
      if (waits) blocked.push_back({.what = {to, ++last_id_}});
      else if (expected_.size() < 20) expected_.push_back({.what = {to, ++last_id_}});
    }
    nodes_.store.shard_outage(node_name(victim), lost, true);
    for (const auto* orders : {&blocked, &expected_})
      for (const order_payment& x : *orders)
        if (const auto sent = nodes_.ask(0, processes_[0].queue, x.what); !sent)
          return {{violation_kind::unreachable, sent.error().message()}};
    if (violations found = await_payments(plan_.has_slow_store() ? 15s : 2s); !found.empty())
      return found;
    if (nodes_.run.any(2) == 0) nodes_.store.shard_outage(node_name(victim), lost, false);
    else nodes_.run.end(victim, testing::crash::killed);
    expected_ = blocked;
    return await_payments(30s);
  }

 private:
  static constexpr std::uint64_t burst_ms = 300;

  /// Larger errors can defeat the numbering; outbox/numbering_test.cpp has those.
  static environment with_tolerated_clocks(environment e) {
    e.clock_skew = std::min<milliseconds>(e.clock_skew, 2s);
    return e;
  }

  void build(testing::simulated_node& n, children& tree) {
    const retry_options retry{20ms, 400ms, 1'000};
    const auto queue = [&](const char* id) {
      return queue_options{.id = id, .retry = retry, .max_in_flight = 4};
    };
    const auto group = [&](const char* id) {
      return group_options{.id = id, .inbox = {.retry = retry}};
    };
    paths to;
    to.wallets = tree.keyed<wallet>(group("wallets"));
    to.treasury = tree.singleton<wallet>(group("treasury"));
    to.queue = tree.queue<payment>(queue("payments"), to.wallets);
    to.front_queue = tree.queue<payment>(queue("front"), to.queue);
    to.topic = tree.topic<payment>(group("news"));
    if (n.name() == node_name(plan_.nodes - 1))  // the others know it only from the store
      tree.subscribe(queue("reader"), to.topic, to.wallets);
    to.approvals = tree.activity<payment>(queue("approvals"), tree.add<approver>("approver"));
    to.payers = tree.keyed<payer>(group("payers"), to);
    processes_[n.index()] = to;
  }

  std::size_t owner_of(std::size_t key) const {
    std::vector<detail::serving_node> all;
    while (all.size() < plan_.nodes) all.push_back({detail::route_hash(node_name(all.size()))});
    return detail::node_for(std::to_string(key), all);
  }

  order_payment next_order() {
    const std::size_t id = ++last_id_;
    return {nodes_.run.any(wallet_count),
            {nodes_.run.any(wallet_count), id},
            static_cast<route>(id % route_count)};
  }

  void send_burst(milliseconds delay) {
    for (std::size_t i = 0; i < 2 * route_count; ++i)
      nodes_.run.after(delay + milliseconds{nodes_.run.any(burst_ms)}, [this] {
        nodes_.run.run_on(nodes_.any_machine(), [this](testing::simulated_node& n) {
          n.run().send(processes_[n.index()].payers, next_order());
        });
      });
  }

  violations check_payments() {
    violations found;
    for (const order_payment& x : expected_) {
      const paths& at = processes_[0];
      const auto all = nodes_.ask<read_receipts>(
          0, x.via == route::singleton ? at.treasury : at.wallets, {x.what.to});
      if (!all) return {{violation_kind::unreachable, all.error().message()}};
      if (const auto times = std::ranges::count(all->ids, x.what.id); times != 1)
        found.push_back({times == 0 ? violation_kind::lost : violation_kind::duplicate,
                         "payment " + std::to_string(x.what.id) + " on route " +
                             std::to_string(static_cast<int>(x.via))});
    }
    return found;
  }

  violations await_payments(milliseconds limit) {
    for (const auto end = nodes_.run.now() + limit; nodes_.run.now() < end;) {
      nodes_.run.advance(2s);
      if (check_payments().empty()) break;
    }
    nodes_.run.advance(1s);  // for duplicates
    return check_payments();
  }

  const environment plan_;
  std::vector<paths> processes_;  ///< by machine
  std::vector<order_payment> expected_;
  std::size_t last_id_ = 0;
  service nodes_;
};

}  // namespace topology::shard_losses
