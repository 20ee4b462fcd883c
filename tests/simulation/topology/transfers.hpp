// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include "faults.hpp"
#include "history.hpp"
#include "plan.hpp"
#include "shard_rows.hpp"
#include "table_snapshots.hpp"

#include <coppice/runtime/durable/key_listing.hpp>
#include <coppice/runtime/durable/outbox_buffer_private.hpp>
#include <coppice/runtime/queue/outbox.hpp>

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

/// Transfers between accounts on several shards, in a plan's environment. Each must be applied once
/// and in order, also in a restored backup. Merged scans must list each account once, and a shard's
/// outage must not stop the transfers that do not need it.
namespace topology::transfers {

inline constexpr std::size_t account_count = 12;

struct transfer {
  static constexpr std::string_view name = "topology.transfer";
  std::size_t from = 0, to = 0;
  static constexpr auto key = &transfer::from;
  using reply = done;
};
struct credit {
  static constexpr std::string_view name = "topology.credit";
  std::size_t from = 0, to = 0, sequence = 0;
  static constexpr auto key = &credit::to;
  using reply = done;
};
struct books {
  std::map<std::size_t, std::size_t> sent{}, received{};  ///< by the other account
  std::size_t out_of_sequence = 0;
};
struct read_books {
  static constexpr std::string_view name = "topology.read_books";
  std::size_t account = 0;
  static constexpr auto key = &read_books::account;
  using reply = books;
};

class account : public durable<books, transfer, credit, read_books> {
 public:
  done on(const transfer& x) {
    deliver(*this, own_group<credit>(*this), credit{x.from, x.to, ++change().sent[x.to]});
    return {};
  }
  done on(const credit& x) {
    if (++change().received[x.from] != x.sequence) ++change().out_of_sequence;
    return {};
  }
  books on(const read_books&) { return state(); }
};

using account_ref = ref<transfer, read_books>;
using book_reader = std::function<result<books>(std::size_t account)>;

inline account_ref add_accounts(children& tree) {
  return tree.keyed<account>({.id = "accounts", .inbox = {.retry = {20ms, 400ms, 1'000}}});
}

/// Describes a pair of accounts that disagree on their transfers. Empty: there is none.
inline std::string imbalance(const book_reader& read, const std::vector<std::size_t>& senders,
                             const std::vector<std::size_t>& receivers) {
  std::map<std::size_t, books> all;
  for (const std::size_t each : senders) {
    const result<books> found = read(each);
    if (!found) return found.error().message();
    if (found->out_of_sequence > 0) return std::to_string(each) + " has a credit out of sequence";
    all[each] = *found;
  }
  for (const std::size_t from : senders)
    for (const std::size_t to : receivers)
      if (all[from].sent[to] != all[to].received[from])
        return std::to_string(from) + " has sent " + std::to_string(all[from].sent[to]) + ", and " +
               std::to_string(to) + " has received " + std::to_string(all[to].received[from]);
  return {};
}

class scenario {
 public:
  scenario(const plan& p, bool verbose)
      : plan_(p),
        processes_(2 * p.nodes),
        nodes_{p,
               {.build = [this](testing::simulated_node& n, children& tree) { build(n, tree); },
                .on_end = [this](std::size_t machine) { processes_[machine] = {}; },
                .send_burst = [this](milliseconds delay) { send_burst(delay); }},
               verbose} {
    for (std::size_t each = 0; each < account_count; ++each) everyone_.push_back(each);
    check_placement(nodes_);
    // The moment before a change that concerns a note is the hardest one for a backup.
    nodes_.deletions.on_change = [this](const store::change& c) {
      if (store::adoption_note::is_key(c.key) && nodes_.run.any(++adoptions_) == 0)
        backup_ = back_up(nodes_.store);
    };
  }
  ~scenario() { nodes_.deletions.on_change = nullptr; }
  scenario(const scenario&) = delete;
  scenario& operator=(const scenario&) = delete;

  violations play() {
    if (!nodes_.start_all()) return {{violation_kind::unreachable, "the nodes do not start"}};
    nodes_.run.advance(2'500ms);
    fault_injector{nodes_}.play();
    nodes_.start_all();
    await_balance("after healing", everyone_, everyone_);
    for (const auto phase : {&scenario::check_listing, &scenario::check_isolation,
                             &scenario::check_rest, &scenario::check_backup})
      if (found_.empty()) (this->*phase)();
    return found_;
  }

 private:
  struct process {
    account_ref accounts;
    ref<list_keys> keys;
  };

  void build(testing::simulated_node& n, children& tree) {
    processes_[n.index()] = {add_accounts(tree), tree.add<key_listing>("keys", "accounts")};
  }

  void send_burst(milliseconds delay) {
    testing::simulation& run = nodes_.run;
    for (std::size_t i = 0; i < plan_.burst_size; ++i)
      run.after(delay + milliseconds{run.any(plan_.burst_duration.count())}, [this, &run] {
        const transfer request{run.any(account_count), run.any(account_count)};
        run.run_on(nodes_.any_machine(), [&](testing::simulated_node& n) {
          n.run().send(processes_[n.index()].accounts, request);
        });
      });
  }

  /// `receivers` are some of the `senders`.
  void await_balance(const std::string& when, const std::vector<std::size_t>& senders,
                     const std::vector<std::size_t>& receivers, milliseconds limit = 90s) {
    const book_reader read = [this](std::size_t each) {
      return nodes_.ask<read_books>(0, processes_[0].accounts, {each});
    };
    std::string wrong;
    for (const auto end = nodes_.run.now() + limit; nodes_.run.now() < end;) {
      nodes_.run.advance(1s);
      if (wrong = imbalance(read, senders, receivers); wrong.empty()) return;
    }
    found_.push_back({violation_kind::lost, when + ": " + wrong});
  }

  void require_transfer(std::size_t from, std::size_t to) {
    if (const auto sent = nodes_.ask<transfer>(0, processes_[0].accounts, {from, to}); !sent)
      found_.push_back({violation_kind::unreachable, sent.error().message()});
  }

  void check_listing() {
    std::set<std::string> expected;
    for (const std::size_t each : everyone_) {
      require_transfer(each, 0);
      expected.insert(std::to_string(each));
    }
    send_burst(0ms);
    std::vector<std::string> listed;
    list_keys next{.limit = static_cast<std::uint32_t>(1 + nodes_.run.any(account_count))};
    do {
      const key_page page = nodes_.ask(0, processes_[0].keys, next).value();
      listed.insert(listed.end(), page.keys.begin(), page.keys.end());
      next.after = page.next;
    } while (!next.after.empty());
    if (!std::ranges::equal(listed, expected))
      found_.push_back({violation_kind::wrong_rows, "a listing repeats or omits an account"});
  }

  void check_isolation() {
    const std::size_t down = nodes_.run.any(plan_.shards);
    const auto is_healthy = [&](const char* group, std::size_t key) {
      return store::shard_of_record(group + std::to_string(key), plan_.shards) != down;
    };
    std::vector<std::size_t> senders, receivers;
    for (const std::size_t each : everyone_) {
      if (!is_healthy("s/accounts/", each)) continue;
      senders.push_back(each);
      detail::stored_message message{};
      message.to = std::to_string(each);
      const auto via = detail::message_for_inbox({}, message, {}).partition;
      if (is_healthy("s/accounts.inbox/", via)) receivers.push_back(each);
    }
    nodes_.store.shard_outage(down, true);
    send_burst(0ms);
    for (const std::size_t to : everyone_) require_transfer(senders[to % senders.size()], to);
    await_balance("while shard " + std::to_string(down) + " is down", senders, receivers, 15s);
    nodes_.store.shard_outage(down, false);
    await_balance("after the outage", everyone_, everyone_);
  }

  void check_rest() {
    nodes_.run.advance(3s);
    if (std::string note = any_note(nodes_.store); !note.empty())
      found_.push_back({violation_kind::stranded_row, std::move(note)});
  }

  void check_backup() {
    if (!backup_) return found_.push_back({violation_kind::lost, "no row has crossed shards"});
    testing::executor run;
    testing::memory_store restored{{.shards = 1 + plan_.seed % 4}};
    restore(*backup_, restored);
    restored.connect(run);
    account_ref accounts;
    const supervised_tree tree{run.system(), "app",
                               [&accounts](children& top) { accounts = add_accounts(top); }};
    run.advance(10s);
    const book_reader read = [&](std::size_t each) { return run.ask(accounts, read_books{each}); };
    if (const std::string wrong = imbalance(read, everyone_, everyone_); !wrong.empty())
      found_.push_back({violation_kind::lost, "in a restored backup: " + wrong});
  }

  const plan& plan_;
  std::vector<std::size_t> everyone_;
  std::vector<process> processes_;  ///< by machine
  std::uint64_t adoptions_ = 0;
  std::unique_ptr<store::snapshot_reader> backup_;
  violations found_;
  service nodes_;
};

}  // namespace topology::transfers
