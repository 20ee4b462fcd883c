// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/runtime/durable/detail/number_set.hpp>

#include <cstdint>

namespace coppice::detail {

/// Which keys of a partition a durable consumer receives.
enum class consumer_scope : std::uint8_t {
  one_key,  ///< a keyed actor: its messages arrive in the order of their numbers
  many_keys  ///< a singleton or a partition of another queue: they arrive in any order
};

enum class delivery_verdict : std::uint8_t {
  fresh,
  duplicate,
  postponed  ///< it cannot be judged or recorded now; the partition delivers it again
};

/// The messages of one partition that a durable consumer has applied and that may arrive again. Its
/// size follows the messages in flight, not the backlog. Pure; the other half is `delivery_ledger`.
/// Stored in the consumer's record: fields are appended.
struct delivery_log {
  /// For a consumer of many keys. Forgets what `told` reports as settled.
  delivery_verdict judge(std::uint64_t number, const delivery_progress& told);
  /// The same for a consumer of one key, whose highest applied number is `last`.
  delivery_verdict judge_in_order(std::uint64_t number, std::uint64_t last,
                                  const delivery_progress& told);
  void record(std::uint64_t number, const delivery_progress& told);
  /// Whether it says no more than that `last` was applied.
  bool is_only(std::uint64_t last) const noexcept;

  number_set applied{};  ///< and not known to be settled
  std::uint64_t floor = 0;  ///< all lower numbers are settled
  number_set settled{};  ///< a few ranges above `floor`, to recognise a late duplicate
  /// Settled numbers up to `forgotten` were dropped. A delivery from before `forgotten_at` may be a
  /// late duplicate of one of them.
  std::uint64_t forgotten = 0, forgotten_at = 0;
  std::uint64_t epoch = 0;  ///< the highest at which `settled` has grown
  bool overran = false;  ///< the last handler finished after its timeout
};

}  // namespace coppice::detail
