// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/failure_account_private.hpp>
#include <coppice/runtime/base/response_window_private.hpp>
#include <coppice/supervision/groups/detail/node_context.hpp>

#include <chrono>
#include <string>

namespace coppice::http {

/// Records the statuses with which requests or WebSocket frames are answered. A 5xx status is a
/// failure. Thread-safe.
class answer_recorder {
 public:
  /// `where` must outlive the recorder. `type` is `response` or `frame`.
  answer_recorder(const detail::cell& where, detail::failure_type type)
      : where_(where), type_(type), recent_(window_of(detail::context_of(where))) {}

  void add(unsigned status, const cause_ptr& why = nullptr) const {
    const bool is_failure = status >= 500;
    recent_.add(is_failure, std::chrono::steady_clock::now());
    if (is_failure)
      detail::record_failure({type_, where_, "status " + std::to_string(status), why});
  }

 private:
  static detail::response_window& window_of(detail::node_context& context) {
    return context.get_or_create(context.responses);
  }

  const detail::cell& where_;
  detail::failure_type type_;
  detail::response_window& recent_;
};

}  // namespace coppice::http
