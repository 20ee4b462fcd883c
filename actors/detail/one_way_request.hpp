// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <cstddef>
#include <cstdint>

namespace coppice::detail {

/// Carries a one-way message to a durable actor in a cluster. As a request, it has an id, keeps its
/// place among its sender's requests, and returns to its group if its host is lost. A mailbox
/// treats it as a one-way message. See "One-way messages" in docs/internals/groups.md.
///
/// Destroying one that has no answer acknowledges it. Code that has handled a one-way message, or
/// has counted it as a dead letter, therefore needs to do nothing else.
class one_way_request final : public request, public pool_allocated {
 public:
  /// Owns `event`, and takes over its span.
  one_way_request(node* event, tick now) noexcept;
  ~one_way_request();

  node& event() const noexcept { return *event_; }
  /// Of a failed answer.
  const cause_ptr& why() const noexcept { return why_; }
  /// Turns the request into a successful answer.
  void succeed() noexcept { record_.kind = node_kind::reply; }
  /// Whether an answer means that the message is lost, unless its sender sends it again.
  bool needs_sender() const noexcept { return failed() && !is_passed_on; }

  bool is_passed_on = false;  ///< another node has it, by a transfer or from its sender

 private:
  static const one_way_request& of(const node* x) noexcept {
    return *static_cast<const one_way_request*>(x);
  }
  static void discard(node* x) noexcept;
  static void fail_with(request* x, errc code, cause_ptr because) noexcept;
  static std::uint32_t weight(const node* x) noexcept;
  static std::uint64_t hash(const node* x);
  static std::size_t bytes(const node* x) noexcept;

  node_type record_;
  node* const event_;
  cause_ptr why_;
};

/// The envelope that holds the event of `x`.
inline node& carried_event(node& x) noexcept {
  return is_one_way_request(x) ? static_cast<one_way_request&>(x).event() : x;
}

}  // namespace coppice::detail
