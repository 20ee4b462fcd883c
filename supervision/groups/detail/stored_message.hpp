// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/supervision/detail/supervisor.hpp>

#include <cstdint>
#include <string>
#include <string_view>

namespace coppice::detail {

/// A message or a reminder on its way from an inbox to a durable actor; see
/// docs/internals/outbox.md. Every durable group accepts it. Stored, and
/// sent between nodes: fields are appended.
struct stored_message {
  static constexpr std::string_view name = "coppice.deliver";
  std::string to;  ///< the receiver's key
  std::string from;  ///< the sender's group and key, for operators
  std::string event;  ///< its name
  std::string shape, names;  ///< its schema
  std::string fields;
  std::string reminder{};  ///< its name; empty: this is not a reminder
  /// Tells a reminder from earlier ones with its name. Of an activity: its caller's generation.
  std::uint64_t nonce = 0;
  std::int64_t period = 0;  ///< of a reminder, in milliseconds; 0: it fires once
  using reply = done;
};
extern template struct wire_record<stored_message>;

}  // namespace coppice::detail
