// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/partitioned_broker.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <string>
#include <utility>
#include <vector>

/// A simulated partitioned broker with one topic and one consumer group, in virtual time.
///
/// The group rebalances eagerly: all members give up all partitions before any is assigned. A
/// member that has not fetched for `session_timeout` is expelled, and goes on receiving records for
/// a moment before it learns that.
class memory_topic {
 public:
  using broker = coppice::detail::partitioned_broker;
  using milliseconds = std::chrono::milliseconds;
  static constexpr milliseconds session_timeout{1'500}, heartbeat_interval{400};

  struct partition {
    std::vector<broker::record> records{};
    std::int64_t start = 0;  ///< retention has deleted the records before it
    std::optional<std::int64_t> committed{};

    std::int64_t end() const { return static_cast<std::int64_t>(records.size()); }
  };
  /// Runs a function in a client's process, soon.
  using poster = std::function<void(std::function<void()>)>;

  memory_topic(std::size_t count, std::function<milliseconds()> clock)
      : partitions(count), clock_(std::move(clock)) {}

  std::shared_ptr<broker> connect(poster post = {});
  /// Adds a record, as any producer would.
  void append(broker::record r);
  std::uint64_t lag() const {
    return std::accumulate(partitions.begin(), partitions.end(), std::uint64_t{0},
                           [](std::uint64_t sum, const partition& p) {
                             const auto next = std::max(p.committed.value_or(0), p.start);
                             return sum +
                                    static_cast<std::uint64_t>(std::max(p.end(), next) - next);
                           });
  }
  void rebalance() { rebalancing_ = true; }
  /// Ends the sessions of all members, as if their heartbeats had been lost.
  void expel_all();

  std::vector<partition> partitions;
  bool is_down = false;
  bool drops_commits = false;
  bool is_leaderless = false;  ///< publishes get no outcome
  std::size_t most_bytes = std::size_t{1} << 20;
  int generation = 0;  ///< the value in the cluster file
  // What the clients have done.
  int assignments = 0;
  std::size_t fetched_bytes = 0;
  std::string stalled;

 private:
  class client;
  void coordinate();

  const std::function<milliseconds()> clock_;
  std::vector<client*> clients_;
  /// When the sessions of killed members expire.
  milliseconds blocked_until_{0};
  bool rebalancing_ = false;
  std::size_t next_keyless_ = 0;
};

class memory_topic::client final : public broker {
 public:
  client(memory_topic& topic, poster post) : topic_(topic), post_(std::move(post)) {
    topic_.clients_.push_back(this);
  }
  ~client() override {
    forget();
    std::erase(topic_.clients_, this);
  }
  client(const client&) = delete;
  client& operator=(const client&) = delete;

  void attach_names(const std::string& names) override { names_ = names; }
  coppice::result<void> open(std::uint32_t) override {
    if (auto why = outage()) return *why;
    return {};
  }
  std::optional<coppice::error> outage() const override {
    if (!topic_.is_down) return std::nullopt;
    return coppice::error{coppice::errc::unreachable, "no broker answers"};
  }
  coppice::result<void> publish(std::uint64_t number, const std::string& body,
                                const headers& with) override {
    if (auto why = outage()) return *why;
    if (topic_.is_leaderless) return {};
    if (body.size() > topic_.most_bytes) {
      next_.failed.push_back({number, {coppice::errc::invalid, "the record is too large"}});
    } else {
      const std::size_t hash =
          with.key ? coppice::detail::route_hash(*with.key) : topic_.next_keyless_++;
      topic_.append(
          {static_cast<std::int32_t>(hash % topic_.partitions.size()), 0, body, names_, with});
      next_.kept.push_back(number);
    }
    wake();
    return {};
  }
  coppice::result<incoming> poll() override { return std::exchange(next_, {}); }
  void wait(std::function<void()> then) override { *waiter_ = std::move(then); }
  /// A member that has not left first was killed, so the group waits for its session to expire.
  void forget() override {
    *waiter_ = nullptr;
    if (is_member_ && joins_) topic_.blocked_until_ = seen_at_ + session_timeout;
    if (is_member_) topic_.rebalance();
    is_member_ = joins_ = revoking_ = false;
    owned_.clear();
  }

  std::string stream() const override { return "topic#" + std::to_string(topic_.generation); }
  std::optional<std::uint64_t> lag() const override { return topic_.lag(); }
  void subscribe(bool joins) override { joins_ = joins; }
  void pause(std::int32_t partition, bool paused) override { owned_.at(partition).paused = paused; }
  void seek(const position& to) override { owned_.at(to.partition).next = to.offset; }
  void commit(const std::vector<position>& offsets) override {
    for (const position& at : offsets) owned_.at(at.partition).uncommitted = at.offset;
    send_commits();
  }
  void finish_revocation() override {
    owned_.clear();
    revoking_ = false;
    notices_at_.reset();
    is_member_ = is_member_ && joins_;
    topic_.rebalance();
    topic_.coordinate();
  }
  void report_stalled(const std::string& why) override { topic_.stalled = why; }

  fetched fetch(std::size_t most) override {
    fetched got;
    if (topic_.is_down) return got;
    topic_.coordinate();
    seen_at_ = topic_.clock_();
    if (revoking_) return got;
    if (owned_.empty() && std::exchange(is_member_, joins_) != joins_) topic_.rebalance();
    send_commits();
    got.assigned = std::exchange(assigned_, {});
    if (!is_member_ && !notices_at_ && !owned_.empty()) notices_at_ = seen_at_ + heartbeat_interval;
    got.lost = notices_at_ && seen_at_ >= *notices_at_;
    for (auto& [number, p] : owned_) read(number, p, most, got);
    if (got.lost || (is_member_ && (topic_.rebalancing_ || !joins_)))
      for (const auto& [number, p] : owned_) got.revoked.push_back(number);
    revoking_ = !got.revoked.empty();
    return got;
  }

 private:
  friend class memory_topic;
  struct owned {
    std::int64_t next = 0;
    bool paused = false;
    std::optional<std::int64_t> uncommitted{};
  };

  void wake() {
    if (!post_) return;
    post_([waiter = waiter_] {
      if (const auto then = std::exchange(*waiter, nullptr)) then();
    });
  }
  void send_commits() {
    if (topic_.is_down || topic_.drops_commits || !is_member_) return;
    for (auto& [number, p] : owned_)
      if (p.uncommitted) topic_.partitions[number].committed = std::exchange(p.uncommitted, {});
  }
  void read(std::int32_t number, owned& p, std::size_t most, fetched& into) {
    const partition& log = topic_.partitions[number];
    if (p.paused) return;
    if (p.next < log.start && log.committed) into.losses.push_back({number, p.next, log.start});
    if (p.next < log.start && !log.committed) into.log_starts.push_back({number, log.start});
    if (p.next < log.start || p.next > log.end()) p.next = log.start;
    for (; p.next < log.end() && into.records.size() < most; ++p.next) {
      into.records.push_back(log.records[p.next]);
      topic_.fetched_bytes += into.records.back().value.value_or("").size();
    }
    if (p.next == log.end()) into.ends.push_back({number, p.next});
  }

  memory_topic& topic_;
  const poster post_;
  const std::shared_ptr<std::function<void()>> waiter_ = std::make_shared<std::function<void()>>();
  std::string names_;
  incoming next_;
  bool joins_ = false, is_member_ = false, revoking_ = false;
  milliseconds seen_at_{0};
  std::optional<milliseconds> notices_at_;  ///< that it has been expelled
  std::map<std::int32_t, owned> owned_;
  std::vector<position> assigned_;
};

inline std::shared_ptr<memory_topic::broker> memory_topic::connect(poster post) {
  return std::make_shared<client>(*this, std::move(post));
}

inline void memory_topic::append(broker::record r) {
  partition& log = partitions[r.partition];
  r.offset = log.end();
  for (client* const c : clients_)
    if (c->owned_.contains(r.partition)) c->wake();
  log.records.push_back(std::move(r));
}

inline void memory_topic::expel_all() {
  for (client* const c : clients_) c->is_member_ = false;
  rebalance();
}

inline void memory_topic::coordinate() {
  std::vector<client*> members;
  for (client* const c : clients_) {
    if (c->is_member_ && clock_() > c->seen_at_ + session_timeout) {
      c->is_member_ = false;
      rebalance();
    }
    if (c->is_member_) members.push_back(c);
  }
  const auto has_partitions = [](const client* c) { return !c->owned_.empty(); };
  if (!rebalancing_ || is_down || members.empty() || clock_() < blocked_until_ ||
      std::any_of(members.begin(), members.end(), has_partitions))
    return;
  rebalancing_ = false;
  ++assignments;
  for (std::size_t i = 0; i < partitions.size(); ++i) {
    client& owner = *members[(i + static_cast<std::size_t>(assignments)) % members.size()];
    const broker::position at{static_cast<std::int32_t>(i), partitions[i].committed.value_or(0)};
    owner.owned_[at.partition] = {at.offset};
    owner.assigned_.push_back(at);
    owner.wake();
  }
}
