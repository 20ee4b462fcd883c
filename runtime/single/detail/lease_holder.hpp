// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/actor.hpp>
#include <coppice/runtime/single/detail/lease_manager.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <cstdint>

namespace coppice::detail {

/// The store in which a node without peers records its terms; empty if the node has none, because a
/// plain singleton alone does not create one. Throws `bad_result` if it cannot be opened.
store::address store_for_terms(const cell& here);

/// Obtains the lease and the term of a plain singleton, and releases the lease when it is
/// destroyed.
///
/// A term exceeds the terms of all leases in the store, because a singleton's path may have
/// changed. It is also at least the wall clock in microseconds, which covers terms that are not in
/// the store: those of a node without one, of earlier releases, and of a store that was lost.
class lease_holder : public actor<> {
 protected:
  lease_holder() = default;
  ~lease_holder();

  /// Waits until the singleton may run, and returns its term. A node without peers takes no lease,
  /// and uses the store only if the singleton `needs_term`.
  task<std::uint64_t> acquire(bool needs_term);
  /// Call it before the program's code runs. False: the lease has expired.
  bool enter() noexcept { return !held_ || held_->enter(); }

 private:
  task<std::uint64_t> min_term(store::address at);
  task<std::uint64_t> record_term(store::address at, std::uint64_t term);
  task<store::record> read(store::address at, store::look question);

  ref<acquire_lease, release_lease> manager_;
  lease_ptr held_;  ///< null: there is no other node
};

}  // namespace coppice::detail
