// SPDX-License-Identifier: BSD-3-Clause
// Reads the keys, states and rows of durable actors from the store, for the admin API.
#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/outside.hpp>
#include <coppice/runtime/durable/detail/record_format.hpp>
#include <coppice/runtime/durable/detail/registry.hpp>
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/durable/key_scan_private.hpp>
#include <coppice/runtime/durable/removed_fields_private.hpp>
#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/durable/rows/group_rows_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>
#include <coppice/runtime/durable/rows/row_scan_private.hpp>
#include <coppice/runtime/durable/shard_errors_private.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/runtime/http/detail/json.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/http/routes/index_values_private.hpp>
#include <coppice/runtime/node/api_view_private.hpp>

#include <algorithm>
#include <utility>

namespace coppice {

namespace {

constexpr std::chrono::seconds state_read_timeout{4};  // other API requests wait meanwhile

result<std::string> value_json(const std::string& value, const detail::state_type& type,
                               const std::vector<store::piece>& catalog) {
  if (detail::removed_fields removed; !catalog.empty() && read_value(catalog[0].value, removed))
    if (std::string why = removed.reuse_in(value, *type.own); !why.empty())
      return error{errc::invalid, std::move(why)};
  return detail::state_as_json(value, type);
}

store::look record_with_catalog(const std::string& id, const std::string& key) {
  const std::string row = detail::removed_fields_key(id);
  return {detail::actor_record_key(detail::group_in_id(id), key), 1, row, row + '\0'};
}

result<std::vector<index_value>> index_values(const detail::group_rows& group,
                                              const std::string& id,
                                              const std::vector<std::string>& texts) {
  const auto index = std::ranges::find(group.indexes, id, &detail::declared_index::id);
  if (index == group.indexes.end())
    return error{errc::restarting, "the index '" + id + "' is restarting"};
  if (texts.size() > index->fields.size()) {
    std::string names;
    for (const detail::index_field& field : index->fields)
      names.append(names.empty() ? "" : ", ").append(field.name);
    return error{errc::invalid,
                 "too many values for the index '" + id + "', whose fields are: " + names};
  }
  std::vector<index_value> values;
  for (const std::string& text : texts) {
    auto value = index_value_from_text(text, index->fields[values.size()]);
    if (!value) return value.error();
    values.push_back(std::move(*value));
  }
  return values;
}

/// A value that is not a struct is stored in a struct with one field, which the program never sees.
result<std::string> without_box(result<std::string> json) {
  constexpr std::string_view box = R"({"value":)";
  if (!json || !json->starts_with(box)) return json;
  std::string inner = json->substr(box.size(), json->size() - box.size() - 1);
  // Another build may have stored a struct with further fields, which are then named by position.
  if (inner.find(R"(,"#2":)") != std::string::npos) return json;
  return inner;
}

void append_row_json(std::string& to, const store::piece& row, detail::collection_kind kind,
                     const result<std::string>& value) {
  detail::json_list members{to += '{'};
  const std::string key = detail::key_text_in_row(row.key);
  if (kind == detail::collection_kind::text_table)
    detail::write_json(members.member("key"), http::key_to_text(key));
  else members.member(kind == detail::collection_kind::journal ? "sequence" : "key") += key;
  if (detail::dedup_table header; parse_record(row.value, header) && header.appended_at != 0)
    detail::write_json(members.member("time"),
                       std::chrono::sys_seconds{} + std::chrono::milliseconds{header.appended_at});
  if (value) members.member("value") += *value;
  else detail::write_json(members.member("error"), value.error().why()->what);
  to += '}';
}

}  // namespace

result<http::state_keys_page> api_view::state_keys(const std::string& group,
                                                   const std::string& prefix,
                                                   const std::string& after, std::uint32_t limit) {
  const auto& registry = detail::durable_registry::of(detail::core_of(*of_.home));
  if (registry.index_named(group)) return index_keys(group, {}, prefix, after, limit);
  if (const auto known = registry.state_type_of(group); !known) return known.error();
  auto scan = detail::key_scan::begin(detail::group_in_id(group), {prefix, after, limit});
  if (!scan) return scan.error();
  while (auto question = scan->question()) {
    const auto answer = read_store(std::move(*question));
    if (!answer) return answer.error();
    scan->take(*answer);
  }
  key_page page = std::move(*scan).page();
  return http::state_keys_page{std::move(page.keys), std::move(page.next)};
}

result<http::state_keys_page> api_view::index_keys(const std::string& index,
                                                   const std::vector<std::string>& equal,
                                                   const std::string& prefix,
                                                   const std::string& after, std::uint32_t limit) {
  const auto& registry = detail::durable_registry::of(detail::core_of(*of_.home));
  const ref<> at = registry.index_named(index);
  if (!at) {
    if (const auto known = registry.state_type_of(index); !known) return known.error();
    return error{errc::invalid,
                 "'" + index + "' is not an index; a search by value needs one, as GROUP/NAME"};
  }
  auto values = index_values(*registry.rows_of(detail::group_in_id(index)), index, equal);
  if (!values) return values.error();
  if (shard_count() > 1)
    if (const auto usable = check_shards_answer(all_shards); !usable) return usable.error();
  auto page =
      outside{*of_.home}.ask(detail_ref::make<ref<find_keys>>(detail_ref::get(at)),
                             find_keys{.equal = std::move(*values),
                                       .after = after,
                                       .limit = std::min(limit, detail::row_scan::max_limit)},
                             state_read_timeout);
  if (!page) return detail::naming_silent_shards(page.error(), silent_shards());
  std::erase_if(page->keys, [&prefix](const std::string& x) { return !x.starts_with(prefix); });
  return http::state_keys_page{std::move(page->keys), std::move(page->next)};
}

result<std::string> api_view::state_json(const std::string& group, const std::string& key) {
  const auto type = detail::durable_registry::of(detail::core_of(*of_.home)).state_type_of(group);
  if (!type) return type.error();
  const auto record =
      read_shard(shard_of_actor(detail::group_in_id(group), key), record_with_catalog(group, key));
  if (!record) return record.error();
  auto state = value_json(record->value, *type, record->rows);
  if (state) return state;
  const std::string which = "the key '" + http::key_to_text(key) + "' of '" + group + "'";
  if (state.error().code() == errc::not_found)
    return error{errc::not_found,
                 which + " has no state; `coppice state list " + group + "` shows the keys"};
  return error{errc::failed, "this build cannot read " + which + ": " + state.error().why()->what};
}

/// Each row has a line of its own, which `coppice state get` prints.
result<std::string> api_view::rows_json(const std::string& id, const std::string& key,
                                        const std::string& after) try {
  constexpr std::uint32_t rows_per_page = 200;
  const auto& registry = detail::durable_registry::of(detail::core_of(*of_.home));
  if (registry.index_named(id)) return state_json(detail::group_in_id(id), key);
  const detail::state_type type = registry.state_type_of(id).value();
  const store::record record =
      read_shard(shard_of_actor(detail::group_in_id(id), key), record_with_catalog(id, key))
          .value();
  const auto head = detail::head_in_record(record.value, id.substr(id.find('/') + 1)).value();
  const bool is_journal = head.kind == detail::collection_kind::journal;
  auto scan = detail::row_scan::of_table(
      detail::generation_prefix(detail::collection_prefix(id), key, head.generation),
      {.after = std::max(after, is_journal ? detail::ordered_integer(head.first - 1) : ""),
       .limit = rows_per_page});
  while (auto question = scan.question()) scan.take(read_store(std::move(*question)).value().rows);

  std::string json = R"({"rows":[)";
  detail::json_list rows{json};
  const auto group = registry.rows_of(detail::group_in_id(id));
  const detail::declared_collection* const declared =
      group->collection(id.substr(id.find('/') + 1));
  for (const store::piece& row : scan.rows()) {
    result<std::string> value = value_json(row.value, type, record.rows);
    if (declared && declared->is_boxed) value = without_box(std::move(value));
    append_row_json(rows.element() += '\n', row, head.kind, value);
  }
  const std::string next{scan.has_more() ? detail::key_in_row(scan.rows().back().key) : ""};
  detail::write_json(json += "\n],\"next\":", http::key_to_text(next));
  return json + '}';
} catch (const bad_result& failure) {
  return failure.error();
}

}  // namespace coppice
