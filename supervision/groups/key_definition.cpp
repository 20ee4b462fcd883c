// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/groups/detail/key_definition.hpp>

namespace coppice::detail {

void define_key(key_definitions& to, const event_type& event,
                std::span<const char* const> key_signatures,
                std::initializer_list<std::string_view> all_fields) {
  if (key_signatures.empty() || event.wire_name.starts_with("coppice.")) return;
  key_definition& key =
      to.emplace_back(key_definition{.event = std::string{name_of_event(event)},
                                     .all_fields = {all_fields.begin(), all_fields.end()}});
  for (const char* const signature : key_signatures)
    key.key_fields.emplace_back(member_in_signature(signature));
}

}  // namespace coppice::detail
