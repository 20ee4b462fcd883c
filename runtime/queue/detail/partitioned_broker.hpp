// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/broker.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace coppice::detail {

/// A broker that keeps a queue as numbered partitions, and shares them among the members of a
/// consumer group, as Kafka does. One object both publishes and consumes.
///
/// Publishing uses the functions of `event_broker`. The broker reconnects by itself, and keeps the
/// order of publishes with the same key. `open` drops the publishes that have not been sent, and
/// fails while `outage` has a value. `publish` fails only if the message was not queued. `wait`
/// also reports records that arrive after `fetch` has returned none, but not those that the caller
/// has left unfetched. `forget` also leaves the group.
class partitioned_broker : public event_broker {
 public:
  /// A partition and the offset of the next record to be processed.
  struct position {
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    bool operator==(const position&) const = default;
  };
  struct record {
    std::int32_t partition = 0;
    std::int64_t offset = 0;
    std::optional<std::string> value{};  ///< none: a null value
    std::string names{};  ///< see `attach_names`; empty: the producer has sent none
    headers with{};  ///< `enqueued_ms` is the record's timestamp
  };
  /// Records that the broker deleted before the group had read them.
  struct loss {
    std::int32_t partition = 0;
    std::int64_t from = 0, to = 0;  ///< `to` is the first offset that still exists
  };
  /// The members are in the order in which they have happened.
  struct fetched {
    /// New partitions, with their committed offsets; 0 if the group has committed none.
    std::vector<position> assigned{};
    std::vector<loss> losses{};
    /// In the order of each partition's offsets, unless the partition was truncated or replaced.
    std::vector<record> records{};
    /// All records before these offsets have been returned. The last offsets of a partition may
    /// hold none, because of transactions or retention.
    std::vector<position> ends{};
    /// The group wants these back. Nothing more is fetched until `finish_revocation`.
    std::vector<std::int32_t> revoked{};
    bool lost = false;  ///< other members may already own the revoked partitions
    std::string trouble{};  ///< a failure of consuming, for the log; empty: none
    /// Where the logs begin of partitions without a committed offset, unless that is at 0.
    std::vector<position> log_starts{};
  };

  partitioned_broker* partitioned() noexcept final { return this; }
  result<void> acknowledge(std::uint64_t) final { return {}; }

  /// Why no publish can succeed at present, as when no server answers or the topic is missing.
  virtual std::optional<error> outage() const = 0;
  /// Names the sequence of records that offsets refer to: the topic and its generation.
  virtual std::string stream() const = 0;
  /// The records in all partitions after the group's committed offsets; none: not known yet.
  virtual std::optional<std::uint64_t> lag() const = 0;
  /// The longest time for which a partition has had a lag and no new commit. One that the group has
  /// never read counts only with `with_unread`, because another program may be its consumer.
  virtual std::chrono::milliseconds stalled_for(bool /*with_unread*/) const { return {}; }
  /// Names that partition, and what it waits for; empty: it is not known.
  virtual std::string stall_cause(bool /*with_unread*/) const { return {}; }

  /// Joins or leaves the group. Leaving revokes all partitions.
  virtual void subscribe(bool joins) = 0;
  /// Returns at most `most` records, at once. A member must call it several times a second.
  virtual fetched fetch(std::size_t most) = 0;
  /// A resumed partition continues after the last record that `fetch` has returned.
  virtual void pause(std::int32_t partition, bool paused) = 0;
  /// The partition's next record is the first one from this offset on.
  virtual void seek(const position& to) = 0;
  /// Does not wait for the outcome. A commit that fails is repeated while the partition is owned.
  virtual void commit(const std::vector<position>& offsets) = 0;
  /// Gives up the revoked partitions, after a short wait for their commits.
  virtual void finish_revocation() = 0;
  /// The caller has stopped consuming for a reason that needs an operator; empty: it has resumed.
  /// The broker's health includes this.
  virtual void report_stalled(const std::string& why) = 0;
};

}  // namespace coppice::detail
