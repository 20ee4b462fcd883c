// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/envelope.hpp>

#include <utility>

namespace coppice::detail {

/// Until when the caller of a request that has begun waits. For a delivery, that is the deadline of
/// the attempt.
tick handler_deadline(const request& x) noexcept;

/// Keeps a request's deadline for `time_left` while a handler with a reply slot runs, because that
/// handler may give the request away.
class slot_scope {
 public:
  static constexpr tick no_request = -1;

  /// `x`: null for a one-way message.
  explicit slot_scope(const request* x) noexcept
      : outer_(std::exchange(deadline, !x          ? no_request
                                       : x->sink() ? handler_deadline(*x)
                                                   : x->until)) {}
  ~slot_scope() { deadline = outer_; }
  slot_scope(const slot_scope&) = delete;
  slot_scope& operator=(const slot_scope&) = delete;

  static thread_local constinit tick deadline;

 private:
  const tick outer_;
};

}  // namespace coppice::detail
