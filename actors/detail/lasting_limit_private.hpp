// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/failure_kind.hpp>

#include <cstdint>
#include <string>
#include <utility>

/// `errc::limit` reports a resource that is full for a moment, such as a queue, and also a request
/// that no retry can fit. The kind of the cause tells them apart, because it survives forwarding
/// handlers, other nodes and stored replies.
namespace coppice::detail {

/// Values of `cause::kind` below `invalid_request_kind`. They are stored and sent to other nodes.
enum class lasting_limit : std::uint8_t {
  none = 0,
  request = 254,  ///< the request asks for too much; the text may be shown to a client
  service = 253  ///< the service cannot store or send a value; the text is for operators
};

/// An `errc::limit` for a request that was not executed, and that a retry does not help.
inline error exceeded(lasting_limit limit, std::string what, std::string where = {}) {
  return error_access::declined(
      error{errc::limit,
            cause_of_kind(static_cast<std::uint8_t>(limit), std::move(what), std::move(where))});
}

/// The cause in the chain of an `errc::limit` that has this kind; null if there is none.
inline const cause* find_exceeded(lasting_limit limit, const error& e) noexcept {
  if (e.code() != errc::limit) return nullptr;
  const cause* at = e.why().get();
  while (at && at->kind != static_cast<std::uint8_t>(limit)) at = at->because.get();
  return at;
}

}  // namespace coppice::detail
