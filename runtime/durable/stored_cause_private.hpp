// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/failure_kind.hpp>

#include <cstdint>
#include <string>
#include <utility>

namespace coppice::detail {

/// The cause of a failed reply in a record or a row. Releases up to 0.8 have stored `reused_key` as
/// `invalid_request_kind`, which only the text tells apart. A row without a kind may hold any
/// handler's text, so that text decides nothing.
inline cause_ptr stored_cause(std::uint8_t kind, std::string what) {
  if (kind == invalid_request_kind && what.starts_with("the idempotency key '") &&
      what.ends_with(reused_key_text))
    kind = static_cast<std::uint8_t>(cause_kind::reused_key);
  return cause_of_kind(kind, std::move(what));
}

}  // namespace coppice::detail
