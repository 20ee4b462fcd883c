// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/store/table_private.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::testing {
class memory_store;
}

/// What the application has declared and done, as far as that allows deletions.
struct deletion_model {
  struct journal {
    std::uint64_t max_entries = 0;
    std::chrono::milliseconds max_age{0};
  };
  std::map<std::string, journal> journals{};  ///< by `<group>/<name>`; the others have no limit

  /// Whether the consumer has succeeded with these encoded fields. Null: the simulation checks that
  /// end to end, so any removal of a message that is not a reminder counts as an acknowledgement.
  std::function<bool(std::string_view queue, std::string_view fields)> was_handled{};

  // What an operator has asked for:
  std::set<std::string> dropped_letters{};  ///< prefixes of their keys
  std::set<std::string> removed_subscriptions{};  ///< `<topic>/<queue>`
  std::set<std::string> discarded_queues{};  ///< of such subscriptions, without other senders
};

/// Judges each row and record of a simulated store at the moment of its deletion. It must have been
/// trimmed, erased, expired, acknowledged or replaced; anything else fails the test, unless a fault
/// is planted. The checker knows the formats from docs/internals/, and calls no library code that
/// parses, encodes or deletes.
class deletion_checker {
 public:
  /// The latest time that a trusted wall clock has shown, since the start of the simulation.
  using clock = std::function<std::chrono::microseconds()>;

  deletion_checker(coppice::store::table& records, clock latest_time);
  /// For all shards of the store.
  deletion_checker(coppice::testing::memory_store& store, clock latest_time);
  ~deletion_checker();
  deletion_checker(const deletion_checker&) = delete;
  deletion_checker& operator=(const deletion_checker&) = delete;

  /// Fails the test as a wrong deletion does.
  void report(const std::string& finding);

  deletion_model model;
  /// Also sees each change before it is applied. May be null.
  std::function<void(const coppice::store::change&)> on_change;
  std::vector<std::string> findings;
  /// The encoded events of the dead letters that a late success has removed.
  std::vector<std::string> acknowledged_letters;
  /// The number of justified deletions, by a phrase such as "trimmed entry".
  std::map<std::string, std::size_t> reasons;

 private:
  class review;
  void watch(coppice::store::table& shard);

  std::vector<coppice::store::table*> shards_;
  const clock latest_time_;
  /// `<queue>/<partition>/<number>` of the messages that have had a retry record or a dead letter.
  std::set<std::string> moved_;
  /// The rows that an adoption note has listed since they were last written.
  std::set<std::string> noted_;
  std::map<std::string, std::int64_t> tombstone_times_;  ///< by key
};
