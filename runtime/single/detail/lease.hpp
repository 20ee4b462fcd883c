// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace coppice::detail {

/// Milliseconds of a clock that goes on while its machine sleeps. Each node has its own; they may
/// show different times, and go up to 5 % faster or slower.
using lease_time = std::int64_t;

/// What the store's record of a single says: which process runs it, and how often that has changed.
struct lease_record {
  std::string holder{};  ///< empty: nobody
  std::uint64_t term = 0;
  lease_time lasts = 0;  ///< as its holder understands it
};

/// Which process runs a single. Pure: a time point and answers of the store in, questions out.
///
/// The node that runs it writes the record again and again, and may run it for a while after the
/// moment *before* it sent the last one that was written. Another one takes over when it has seen
/// the record unchanged for longer. So no clock is compared with another, and the store alone
/// decides: each writes on the version that it has seen, and one of two is refused.
class lease {
 public:
  /// `me`: a name that no other process has, nor this one in another life. `lasts`: how long a
  /// process that is not heard of keeps the claim.
  lease(std::string me, lease_time lasts) : me_(std::move(me)), lasts_(lasts) {}

  struct question {
    bool writes = false;  ///< else it only looks
    std::uint64_t seen = 0;
    lease_record record{};
  };
  /// To be asked at this time, while none is in flight.
  std::optional<question> next(lease_time now);

  /// Its answer. `version` 0: there is no record.
  void has_seen(std::uint64_t version, const lease_record& found, lease_time now);
  /// `version` 0: it was refused.
  void has_written(std::uint64_t version, lease_time now);

  /// Until when the single may run; 0: it may not.
  lease_time until() const noexcept { return until_; }
  std::uint64_t term() const noexcept { return record_.term; }
  /// What is to be written when it has ended, so that nobody waits for it.
  question give_back();

 private:
  enum class part : std::uint8_t { looks, takes, holds };

  std::string me_;
  lease_time lasts_;
  part part_ = part::looks;
  std::uint64_t version_ = 0;  ///< of the record as last seen or written
  lease_record record_{};
  lease_time unchanged_since_ = 0;
  lease_time asked_at_ = 0, next_at_ = 0, until_ = 0;
};

}  // namespace coppice::detail
