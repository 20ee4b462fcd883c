// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace coppice::detail::kafka {

/// Derives a topic's availability from periodic metadata probes and from the outcomes of publishing
/// and consuming. The loss of one broker is no outage. Pure.
class health {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  /// Longer than the socket timeout, after which librdkafka turns to another broker.
  static constexpr std::chrono::seconds silence_limit{15};
  /// How long a failed publish counts if no other follows.
  static constexpr std::chrono::seconds hold_time{10};
  /// Longer than the election of a partition's leader.
  static constexpr std::chrono::seconds election_limit{5};
  /// How long a partition must keep refusing records for a lack of replicas.
  static constexpr std::chrono::seconds shortage_limit{1};

  /// A probe was answered. `topic_error` is empty if the topic is usable.
  void answered(std::string topic_error);
  /// A probe has found no connection, or its connection was silent. `reason` is used unless
  /// `connection_failed` has given a better one.
  void unanswered(time_point now, bool silent, std::string reason);
  /// `denied`: the broker is there, but TLS or the login has failed.
  void connection_failed(std::string reason, bool denied);
  /// A probe has found partitions without a leader; empty: it has found none.
  void leaderless(time_point now, std::string reason);
  void publish_confirmed();
  void publish_failed(time_point now, std::string reason);
  /// The partition has refused a batch for a lack of in-sync replicas. Reading the topic's
  /// `min.insync.replicas` would need a further permission, so only a refusal reveals it.
  void replicas_lacking(time_point now, std::int32_t partition, std::string reason);
  /// The partition has confirmed a record.
  void replicas_sufficient(std::int32_t partition) { shortages_.erase(partition); }
  /// A probe's counts. A shortage lasts until a replica joins the in-sync set. If none is missing,
  /// it lasts for `hold_time` after the last refusal.
  void replicas_probed(time_point now, std::int32_t partition, int in_sync, int assigned);
  /// The consumer lacks a permission, or cannot join its group; empty: it works.
  void consumer_denied(std::string reason) { consumer_error_ = std::move(reason); }
  /// See `partitioned_broker::report_stalled`.
  void stalled(std::string reason) { stall_ = std::move(reason); }

  /// Why no publish can succeed; empty if one may.
  const std::string& outage() const noexcept { return outage_; }
  /// Why the broker is unavailable; empty if it is available; none before the first outcome.
  std::optional<std::string> problem(time_point now) const;

 private:
  struct shortage {
    time_point first, last;  ///< of the refusals
    std::string reason;
    std::optional<int> in_sync{};  ///< at the last probe
  };

  std::map<std::int32_t, shortage> shortages_;
  bool known_ = false, denied_ = false;
  int failed_probes_ = 0;  ///< consecutive; a single one can be a failover
  std::optional<time_point> silent_since_;
  time_point publish_failed_at_{}, leaderless_since_{};
  std::string outage_, connection_error_, publish_error_, consumer_error_, stall_, leaderless_;
};

}  // namespace coppice::detail::kafka
