// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/key_definition.hpp>

#include <coppice/actors/detail/cell.hpp>
#include <coppice/runtime/durable/detail/idempotency.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>

namespace coppice::detail {

void declare_key(cell& group, const std::string& id, const event_type& event,
                 std::span<const char* const> key_signatures,
                 std::initializer_list<std::string_view> all_fields) {
  if (key_signatures.empty() || event.wire_name.starts_with("coppice.")) return;
  key_definition key{.event = std::string{name_of_event(event)},
                     .all_fields = {all_fields.begin(), all_fields.end()}};
  for (const char* const signature : key_signatures)
    key.key_fields.emplace_back(member_in_signature(signature));
  durable_registry::of(group.home()).add_key(id, std::move(key));
}

}  // namespace coppice::detail
