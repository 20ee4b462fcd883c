// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/groups/detail/replicas.hpp>
#include <coppice/supervision/groups/hand_over_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <vector>

namespace coppice::detail {

/// The local replicas of a group. The builder adds the first `replicas`; this class starts and
/// stops those beyond them.
class group::replica_set {
 public:
  replica_set(group& of, const pool_setup& options)
      : group_(of), options_(options), size_(options.spec.replicas) {}

  /// The replicas that receive events.
  std::uint32_t size() const noexcept { return size_; }
  /// Null: it has been deleted, or is being replaced.
  cell* at(std::size_t i) const;
  /// Whether a replica runs, and so does each added one. If not, more of them would not help.
  bool is_complete() const;
  /// Whether surplus replicas still exist, so that `resize` has to be called again.
  bool is_shrinking() const noexcept { return size_with_surplus() > size_; }
  std::size_t size_with_surplus() const noexcept { return options_.spec.replicas + added_.size(); }
  /// Those of the replicas' class. Empty if there is no replica.
  std::span<const event_type* const> events() const;

  /// The size may stay smaller, if a replica cannot be created. A surplus replica is stopped once
  /// it is idle.
  void resize(std::uint32_t size);

 private:
  struct added_replica {
    cell_ptr actor;
    child_index index = no_child;
    bool stopping = false;
    std::optional<hand_over> pauses{};  ///< while it is surplus
  };

  bool exists(const added_replica& r) const {
    return r.actor && group_.child_at(r.index) == r.actor.get();
  }
  bool start(added_replica& r, std::uint32_t number);
  void retire(added_replica& r);

  group& group_;
  const pool_setup options_;
  std::uint32_t size_;
  std::vector<added_replica> added_;
};

}  // namespace coppice::detail
