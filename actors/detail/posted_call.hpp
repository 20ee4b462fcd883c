// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>

#include <cstdint>
#include <utility>

namespace coppice::detail {

struct posted_call : control_node {
  explicit posted_call(void (*body)(posted_call&)) noexcept
      : control_node{control::call}, run(body) {}
  void run_for(std::uint32_t current) {
    if (current == incarnation) run(*this);
  }

  void (*const run)(posted_call&);
  bool is_for_address = false;
};

/// Runs functions on one incarnation of an actor: in order, ahead of its mailbox, and also while it
/// starts, waits or stops. After its end they are discarded, so they may refer to the actor.
class incarnation_ref {
 public:
  explicit incarnation_ref(cell& of) noexcept : incarnation_(of.incarnation()), cell_(&of) {}

  /// Any thread.
  template <class F>
  void post(F f) const {
    auto* const x = new call<F>{std::move(f)};
    x->incarnation = incarnation_;
    if (!cell_->push_system(x)) destroy(x);
  }
  /// For work on the mailbox, which outlives the incarnation: `f` runs unless the address has
  /// ended.
  template <class F>
  static void post_to_address(cell& to, F f) {
    static_assert(noexcept(f()));
    auto* const x = new call<F>{std::move(f)};
    x->is_for_address = true;
    if (!to.push_system(x)) destroy(x);
  }

 private:
  template <class F>
  struct call final : posted_call {
    explicit call(F&& f) : posted_call{&invoke}, body(std::move(f)) { type = &record; }
    static void invoke(posted_call& x) { static_cast<call&>(x).body(); }
    static void drop(node* x) noexcept { delete static_cast<call*>(x); }
    static constexpr node_type record{&drop, nullptr, node_kind::control};

    F body;
  };

  // Read before `cell_` tests its pointer, or an optimizing g++ warns of a load through null.
  std::uint32_t incarnation_;
  cell_ptr cell_;
};

}  // namespace coppice::detail
