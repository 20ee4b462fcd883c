// SPDX-License-Identifier: BSD-3-Clause
// Reads the keys and the state of durable actors from the store, for the admin API.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/key_scan_private.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>

#include <utility>

namespace coppice {

result<store::record> api_view::read_store(store::look question) {
  constexpr std::chrono::seconds read_timeout{4};  // other API requests wait meanwhile
  if (const auto usable = check_store_answers(); !usable) return usable.error();
  const auto engine = of_.store->engine();
  return outside{*of_.home}.ask(engine, std::move(question), read_timeout);
}

result<http::state_keys_page> api_view::state_keys(const std::string& group,
                                                   const std::string& prefix,
                                                   const std::string& after, std::uint32_t limit) {
  if (const auto known =
          detail::durable_registry::of(detail::core_of(*of_.home)).state_type_of(group);
      !known)
    return known.error();
  auto scan = detail::key_scan::begin(group, {prefix, after, limit});
  if (!scan) return scan.error();
  while (auto question = scan->question()) {
    const auto answer = read_store(std::move(*question));
    if (!answer) return answer.error();
    scan->take(*answer);
  }
  key_page page = std::move(*scan).page();
  return http::state_keys_page{std::move(page.keys), std::move(page.next)};
}

result<std::string> api_view::state_json(const std::string& group, const std::string& key) {
  const auto type = detail::durable_registry::of(detail::core_of(*of_.home)).state_type_of(group);
  if (!type) return type.error();
  const std::string catalog_row = detail::removed_fields_key(group);
  const auto record =
      read_store({detail::actor_record_key(group, key), 1, catalog_row, catalog_row + '\0'});
  if (!record) return record.error();
  auto state = detail::state_as_json(record->value, *type);
  if (detail::removed_fields removed;
      !record->rows.empty() && read_value(record->rows[0].value, removed))
    if (std::string why = removed.reuse_in(record->value, *type->own); !why.empty())
      state = error{errc::invalid, std::move(why)};
  if (state) return state;
  const std::string which = "the key '" + http::key_to_text(key) + "' of '" + group + "'";
  if (state.error().code() == errc::not_found)
    return error{errc::not_found,
                 which + " has no state; `coppice state list " + group + "` shows the keys"};
  return error{errc::failed, "this build cannot read " + which + ": " + state.error().why()->what};
}

}  // namespace coppice
