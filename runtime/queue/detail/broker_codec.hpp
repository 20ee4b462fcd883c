// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

namespace coppice::detail {

/// A message on a broker.
struct broker_message {
  std::string_view body;
  std::string_view names{};  ///< see `event_broker::attach_names`
  std::string_view key{};  ///< the record key
  std::string_view event{};  ///< see `event_broker::headers`
};

/// What the bridge needs to know of the queue's event type.
struct broker_codec {
  using on_stored = std::function<void(const result<done>&)>;

  bool bare;  ///< the body is a field of the event
  /// Null if this build cannot read the message.
  request* (*decode)(const broker_message& m);
  /// Null if events have no key. Returns none if this build cannot read the message.
  std::optional<std::string> (*key_in)(const broker_message& m);
  /// The event's fields as the store keeps them; none if they cannot be read or encoded.
  std::optional<std::string> (*stored_fields)(const broker_message& m);
  /// Enqueues the event in the store, as a request of `sender`.
  void (*store)(cell& sender, cell* partitions, const std::string& body, std::int64_t timeout_ms,
                on_stored then);
};

}  // namespace coppice::detail
