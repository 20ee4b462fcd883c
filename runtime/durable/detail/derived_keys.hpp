// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/request_key.hpp>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::detail {

/// How many requests a turn has made, by the hash of their receiver and their event's type.
using request_counts = std::map<std::uint64_t, std::uint64_t>;

/// The counts of a turn that has awaited `commit`, from which its next run continues.
struct saved_counts {
  std::int64_t expiry = 0;  ///< in milliseconds since 1970
  request_counts counts{};
};
/// By `derived_keys::origin`.
using saved_counts_by_origin = std::map<std::string, saved_counts>;

/// Derives the idempotency keys of one turn's requests. Every run of the turn derives the same
/// ones. See docs/internals/idempotency.md. Pure.
class derived_keys {
 public:
  struct issued {
    request_key key{};
    std::uint64_t request = 0;  ///< a hash of its receiver and its content
  };

  /// `record`: the actor's key in the store. `identity`: what all runs of the turn share, and no
  /// other turn of that actor has. `ttl`: see `request_key`.
  derived_keys(std::string_view record, std::string_view identity, std::int64_t ttl);

  /// A hash of the record and the identity, in hexadecimal digits.
  const std::string& origin() const noexcept { return origin_; }
  const request_counts& counts() const noexcept { return counts_; }
  /// Continues from what an earlier run has committed, if it has.
  void resume(const saved_counts_by_origin& saved);
  /// `receiver`: names the receiving actor and the event's type. `content`: a hash of the event.
  issued next(std::string_view receiver, std::uint64_t content);
  /// The next equal request is a retry, and gets the same key. Otherwise a run in which the first
  /// attempt succeeds would apply it beside the retry of an earlier run.
  void on_failed(issued x) { failed_.emplace(x.request, std::move(x.key)); }

 private:
  std::string origin_;
  std::int64_t ttl_;
  request_counts counts_;
  std::multimap<std::uint64_t, request_key> failed_;  ///< by `issued::request`
};

}  // namespace coppice::detail
