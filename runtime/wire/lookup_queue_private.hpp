// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace coppice::wire {

/// Decides which host name is looked up next. A running lookup cannot be cancelled, so names that
/// get no answer could occupy all threads. The queue therefore ranks each name by its last lookup,
/// and reserves threads for the better ranks. Names of one rank start in the order of their
/// arrival.
class lookup_queue {
 public:
  /// A lookup starts while fewer than this many are running in total. In descending order.
  struct limits {
    std::size_t answered;    ///< for a name whose last lookup was answered
    std::size_t unknown;     ///< for a new name
    std::size_t unanswered;  ///< for a name whose last lookup has timed out
  };
  /// Beyond this many names, all are ranked as new again.
  static constexpr std::size_t max_remembered = 16'384;

  explicit lookup_queue(limits running) noexcept : limits_(running) {}

  /// Does nothing if the name is already waiting or running.
  void add(const std::string& host);
  /// Does nothing unless the name is waiting.
  void cancel(const std::string& host);
  /// The name that may start now.
  std::optional<std::string> next() const;
  void on_started(const std::string& host);
  void on_finished(const std::string& host, bool was_answered);

  bool is_waiting(const std::string& host) const { return positions_.contains(host); }
  std::size_t running() const noexcept { return running_.size(); }

 private:
  enum class rank : std::uint8_t { answered, unknown, unanswered };
  using position = std::pair<rank, std::uint64_t>;

  std::size_t limit_for(rank of) const noexcept;

  const limits limits_;
  std::map<position, std::string> waiting_;
  std::map<std::string, position> positions_;
  std::set<std::string> running_;
  std::map<std::string, rank> ranks_;
  std::uint64_t arrivals_ = 0;
};

}  // namespace coppice::wire
