// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/requests_private.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>

namespace coppice::dashboard {

/// Lets all open pages share the nodes' replies: the same read is sent at most once a second, and
/// never while it is in flight. Pure.
class reply_cache {
 public:
  using time_point = std::chrono::steady_clock::time_point;
  static constexpr std::chrono::milliseconds fresh_for{1'000}, kept_for{10'000};
  static constexpr std::size_t max_entries = 1'024;

  struct key {
    std::string node;
    std::string route;
    parameters query{};
    bool operator<(const key& other) const;
  };
  struct entry {
    std::optional<node_reply> reply{};  ///< the last one
    time_point replied_at{};
    std::uint64_t ticket = 0;  ///< of the request in flight; 0: there is none
    time_point sent_at{};
  };

  /// Returns a ticket if the caller must send the request. A full cache evicts its oldest entry,
  /// but keeps the summaries.
  std::optional<std::uint64_t> begin(const key& read, time_point now);
  void finish(const key& read, std::uint64_t ticket, node_reply reply, time_point now);
  /// Null: it has been evicted.
  const entry* find(const key& read) const;
  /// When the oldest request in flight to the same lane of the same node was sent. Deadlines count
  /// from then, so that a stalled node delays one caller, and not each of them in turn.
  std::optional<time_point> waiting_since(const key& read) const;
  /// Also ignores the replies to the requests in flight.
  void clear() { entries_.clear(); }

 private:
  std::map<key, entry> entries_;
  std::uint64_t last_ticket_ = 0;
};

}  // namespace coppice::dashboard
