// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace coppice::detail {

/// Milliseconds on a clock that keeps running while the machine is suspended. Each node has its own
/// clock; they may show different times, and run up to 5 % fast or slow.
using lease_time = std::int64_t;

/// A singleton's lease as stored: which process holds it, and the last term that was issued.
struct lease_record {
  std::string holder{};  ///< empty: the lease is free
  std::uint64_t term = 0;
  lease_time lasts = 0;  ///< the lease duration that the holder uses
  /// How many nodes the holder reaches. 0: it takes no requests for the lease.
  std::uint32_t reach = 0;
  /// The reach of a candidate that asks for the lease, or for which a free lease is reserved.
  std::uint32_t wanted = 0;
};

/// Decides which process runs a singleton. Pure: it takes the time and the store's replies, and
/// returns store requests.
///
/// The holder renews the lease by rewriting the record. The lease is valid for a fixed time from
/// the moment *before* the last successful write was sent. Another node takes over after it has
/// seen the record unchanged for longer than that. Clocks are therefore never compared, and the
/// store alone decides: every write is conditional on the version last seen, so one of two
/// competing writes is rejected.
///
/// In a partition, a candidate that reaches more nodes than the holder asks for the lease in the
/// record. It does so only after a renewal, so it never prolongs the lease of a failed holder. The
/// holder keeps renewing until its singleton has stopped, and then reserves the lease for one
/// period, so that it does not take the lease back itself.
class lease {
 public:
  /// `me`: a name that is unique among all processes and their incarnations. `lasts`: how long the
  /// lease remains with a holder that does not renew it. `min_term`: the lowest term to take.
  lease(std::string me, lease_time lasts, std::uint64_t min_term = 0)
      : me_(std::move(me)), lasts_(lasts), min_term_(min_term) {}

  struct question {
    bool writes = false;  ///< false: a read
    std::uint64_t seen = 0;
    lease_record record{};
  };
  /// The store request that is due at `now`, if any. Call only while none is in flight.
  std::optional<question> next(lease_time now);
  /// Sets the number of nodes that this one reaches, including itself.
  void reaches(std::uint32_t nodes) noexcept { reach_ = nodes; }

  /// Reports the reply to a read. `version` 0: there is no record.
  void has_read(std::uint64_t version, const lease_record& found, lease_time now);
  /// Reports the reply to a write. `version` 0: the write was rejected.
  void has_written(std::uint64_t version, lease_time now);

  /// The time until which the singleton may run; 0: it may not run.
  lease_time until() const noexcept { return until_; }
  std::uint64_t term() const noexcept { return record_.term; }
  /// The holder has to stop its singleton, because a better candidate has asked for the lease.
  bool must_yield() const noexcept { return yields_to_ != 0; }
  /// The process that the record names, as last seen.
  const std::string& holder() const noexcept { return record_.holder; }
  /// The write that releases the lease after the singleton has ended, so that other nodes need not
  /// wait for it to expire. The store rejects it if another process has taken over.
  question give_back();

 private:
  enum class part : std::uint8_t { looks, asks, takes, holds };

  std::string me_;
  lease_time lasts_;
  std::uint64_t min_term_;
  part part_ = part::looks;
  std::uint64_t version_ = 0;  ///< of the record as last seen or written
  std::uint64_t own_version_ = 0;  ///< the last one that named this process
  lease_record record_{};
  std::uint32_t reach_ = 0, yields_to_ = 0;
  lease_time unchanged_since_ = 0;
  lease_time asked_at_ = 0, next_at_ = 0, until_ = 0;
};

}  // namespace coppice::detail
