// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/attempt.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/supervision/groups/detail/schema_of.hpp>

#include <cstddef>
#include <string_view>

/// Rules for an enqueued message, whether it goes to the store or to a broker.
namespace coppice::detail {

/// Fails if the message is too large. `encoding_failure`: why it could not be encoded, or null.
result<void> check_size(std::size_t bytes, const char* encoding_failure);
/// The limit applies to each version of an event.
std::size_t counted_size(std::string_view fields);

/// The same, and also fails with `limit` if a consumer could not read `fields` again.
result<void> check_storable(const event_type& event, const schema& own, std::string_view fields,
                            const char* encoding_failure);

/// The names under which a message from a newer node is stored. Never empty, so that it is
/// delivered although it has unknown fields.
std::string_view names_of(const original_message& message) noexcept;

}  // namespace coppice::detail
