// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/engines/kafka/client_private.hpp>

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string_view>

namespace coppice::detail::kafka {

/// Keeps one producer handle from sending a record under two epochs.
///
/// A broker recognises a retried batch only within an epoch. librdkafka raises the epoch after a
/// message timeout, a refused batch, a gap in the sequence numbers and UNKNOWN_PRODUCER_ID, and
/// then sends the remaining records of all partitions again, including those that were appended.
/// No property prevents all of that. The fence therefore follows the handle's log, and shuts down
/// its connections just before a new epoch takes effect, unless the handle holds no record.
///
///     open -> draining -> raised -> open
///                      -> closed
///
/// Thread-safe. librdkafka calls it under its own locks, so it never calls the handle.
class epoch_fence {
 public:
  enum class state {
    open,  ///< records are admitted
    draining,  ///< librdkafka waits for its requests, and will then raise the epoch
    raised,  ///< the epoch has changed while the handle held no record
    closed  ///< the handle can reach no broker again; purge and replace it
  };

  /// `changes` is signalled at `raised` and `closed`, and must outlive the handle.
  explicit epoch_fence(notifier& changes) : changes_(changes) {}

  /// The fence must outlive the handle that is made from `conf`.
  void install(rd_kafka_conf_t* conf);

  /// Whether the record with this opaque number may be given to the handle now.
  bool admit(std::uint64_t number);
  /// The handle has not accepted the record that was admitted last.
  void withdraw();
  /// The handle has reported the record. It also does that for some that it does not accept.
  void release(std::uint64_t number);
  /// Leaves the state `raised`. The caller must have read all delivery reports.
  void reopen();

  state current() const;
  /// False after a confirmed record means that this library's log is not understood.
  bool has_seen_epoch() const;
  /// See `batch_error::hides_append`. True for all records that the partition had at such an error.
  bool may_hide_append(std::int32_t partition, std::uint64_t number) const;
  /// The partitions that have answered "not enough replicas" since the last call.
  std::set<std::int32_t> take_lacking_replicas();

 private:
  void on_log(std::string_view facility, std::string_view line);
  void on_assigned();
  int connect_socket(int socket, const sockaddr* address, int size);
  int close_socket(int socket);

  notifier& changes_;
  mutable std::mutex mutex_;
  state state_ = state::open;
  bool has_seen_epoch_ = false;
  std::size_t held_ = 0;
  std::optional<std::uint64_t> latest_;  ///< the last admitted record, while it is held
  std::uint64_t highest_admitted_ = 0;
  std::map<std::int32_t, std::uint64_t> uncertain_up_to_;  ///< record numbers, by partition
  std::set<std::int32_t> lacking_replicas_;
  std::set<int> sockets_;
};

}  // namespace coppice::detail::kafka
