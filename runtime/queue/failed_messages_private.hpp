// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wheel.hpp>
#include <coppice/runtime/queue/detail/retry_policy.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace coppice::detail {

/// What a partition keeps in memory about its messages that have a retry record: which has been
/// failing for longest, and which get an *extra retry*. That is a delivery before the due time, for
/// an operator or a new build, whose failure uses no attempt. Pure.
class failed_messages {
 public:
  /// An extra retry that finds no consumer, as during a failover, is repeated this often.
  static constexpr std::uint8_t max_extra_deliveries = 15;
  static constexpr tick extra_delivery_delay_ms = 2'000;

  struct entry {
    std::optional<tick> failing_since{};
    std::uint64_t builds = 0;  ///< as in `retry_record`
    bool kills_process = false;  ///< likewise
    bool is_for_operator = false;  ///< its latest extra retry
    std::uint8_t extra_deliveries = 0;  ///< that are left; 0: its next delivery is a regular one
  };

  struct request {
    std::uint64_t number = 0;
    bool is_for_operator = false;
  };

  /// Adds or updates a message. `wall_now` is in milliseconds since 1970.
  void record(std::uint64_t number, const retry_record& stored, tick now, std::int64_t wall_now);
  void erase(std::uint64_t number);
  const std::map<std::uint64_t, entry>& all() const noexcept { return all_; }
  /// The earliest `failing_since`, and the number of that message.
  std::optional<std::pair<tick, std::uint64_t>> oldest() const;

  /// Requests an extra retry for all messages that have last failed under other builds, except
  /// those that have killed processes.
  void on_settled_builds(std::uint64_t builds);
  void request_for_operator(std::uint64_t number);
  bool is_requested(std::uint64_t number) const;
  void cancel_request(std::uint64_t number);
  /// The oldest message whose extra retry is requested and has not begun. Operators go first.
  std::optional<request> next_requested() const;

  void begin_extra(request which);
  bool is_extra(std::uint64_t number) const;
  /// A delivery of an extra retry has failed. Returns whether another one follows. `begun`: a
  /// handler may have run.
  bool continue_extra(std::uint64_t number, errc code, bool begun);

 private:
  std::map<std::uint64_t, entry> all_;
  std::set<std::pair<tick, std::uint64_t>> by_age_;
  std::set<std::uint64_t> for_operator_, for_build_;
  std::uint64_t settled_builds_ = 0;  ///< 0: a message may have failed under other ones since
};

}  // namespace coppice::detail
