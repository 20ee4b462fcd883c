// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/queue/detail/event_block.hpp>
#include <coppice/runtime/queue/detail/registry.hpp>
#include <coppice/runtime/queue/detail/requests.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

/// What operators are shown of a stored message. A `body` is an encoded message.
namespace coppice::detail {

/// The row of a dead letter. Stored: fields may only be appended.
struct dead_event {
  queue_letter what;
  std::string event{};  ///< as a block of its own
};

struct message_content {
  /// The event's key; in an inbox, the receiver's; of an activity, its caller. Empty: it has none,
  /// or cannot be decoded.
  std::string key{};
  std::string event{};  ///< its name
  // Only in an inbox; see `stored_message`.
  std::string sender{};  ///< empty for a reminder
  std::string reminder{};
  std::uint64_t nonce = 0;
};

/// The type of the messages of an inbox.
queued_type inbox_message_type();

/// None: the event has no key in this build, or cannot be decoded.
std::optional<std::string> event_key_in(queued_type type, std::string_view body);
message_content content_of(queued_type type, std::string_view body);
message_content content_of(queued_type type, const event_row& e);
/// Enums have their names if this build can read the message. `stored` is the schema that its
/// partition has for it, or empty if that is unknown.
std::string message_as_json(core& home, const std::string& queue, queued_type type,
                            stored_schema stored, std::string_view body);

}  // namespace coppice::detail
