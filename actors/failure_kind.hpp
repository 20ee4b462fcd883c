// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice {

/// The reason why a handler refuses a request, so that a caller need not parse the message.
///
///     return coppice::fail(coppice::failure_kind::not_found, "no such auction");
///
/// The error's code is still `errc::failed`. An HTTP listener responds to `unspecified` with 400,
/// and to the other kinds with 404, 409, 403 and 401.
///
/// The numbers are stored and sent to other nodes: append new ones.
enum class failure_kind : std::uint8_t {
  unspecified,
  not_found,
  conflict,
  forbidden,
  unauthenticated
};

/// A handler's refusal: an error with the code `errc::failed`, this kind and the message `what`.
error fail(failure_kind kind, std::string what);

/// The kind that a handler gave to this error. It is `unspecified` for other codes than `failed`,
/// for an error that only has such a failure as its cause, and after a node of a release without
/// kinds has passed the error on.
failure_kind failure_kind_of(const error& e) noexcept;

namespace detail {
/// `make_cause` with a kind, which may be one that this build does not know.
cause_ptr cause_of_kind(std::uint8_t kind, std::string what, std::string where = {},
                        std::uint32_t incarnation = 0, cause_ptr because = nullptr);

/// An `errc::invalid` whose cause is a value in the request. That code also reports faults of the
/// service, such as an unreadable record, which an HTTP client must not be blamed for or told.
error invalid_request(std::string what);
bool is_invalid_request(const error& e) noexcept;
inline constexpr std::uint8_t invalid_request_kind = 255;  ///< never a `failure_kind`
/// The end of the text for a reused idempotency key. `stored_cause` looks for it, so it must not
/// change.
inline constexpr std::string_view reused_key_text =
    "' was used for a request with other content; use a new key for each request";
}  // namespace detail

}  // namespace coppice
