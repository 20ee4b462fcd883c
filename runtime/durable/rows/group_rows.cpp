// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/group_rows_private.hpp>

#include <coppice/runtime/durable/rows/index_rules_private.hpp>
#include <coppice/runtime/durable/rows/journal_feed_private.hpp>
#include <coppice/runtime/durable/rows/row_format_private.hpp>

#include <algorithm>

namespace coppice::detail {

namespace {

bool is_collection_name(std::string_view name) {
  constexpr std::size_t longest = 64;
  return !name.empty() && name.size() <= longest && std::ranges::all_of(name, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-' || c == '.';
  });
}

}  // namespace

result<std::string> declared_index::row_key_in(std::string_view record, std::string_view actor,
                                               std::string* json) const {
  dedup_table unused;
  const auto parsed = parse_record(record, unused);
  if (!parsed) return parsed.error();
  if (parsed->erased) return std::string{};
  indexed_state found{.json = json};
  const auto never_written = [](const void*, writer&) {};
  if (const auto decoded =
          decode_state(*parsed, {&found, never_written, decode_values, nullptr, *own, false});
      !decoded)
    return decoded.error();
  return (prefix + found.values).append(actor);
}

result<std::shared_ptr<const group_rows>> group_rows::of(const std::string& group,
                                                         const schema& state,
                                                         const std::vector<collection_spec>& all,
                                                         std::uint64_t writer) {
  const std::shared_ptr<group_rows> made{new group_rows{group, &state, writer}};
  for (const collection_spec& spec : all) {
    const std::string id = (group + '/').append(spec.name);
    if (!is_collection_name(spec.name) || made->collection(spec.name))
      return error{errc::invalid, "the journal or table '" + id +
                                      "' needs a name of its own, with 1 to 64 letters, digits, "
                                      "'_', '-' or '.'"};
    if (spec.max_age.count() < 0)
      return error{errc::invalid, "the `max_age` of '" + id + "' must not be negative"};
    made->collections.push_back(
        {spec, group, id, collection_prefix(id), std::make_shared<journal_feed>()});
  }
  return std::shared_ptr<const group_rows>{made};
}

const declared_collection* group_rows::collection(std::string_view name) const noexcept {
  const auto found = std::ranges::find(collections, name, &declared_collection::name);
  return found == collections.end() ? nullptr : &*found;
}

const declared_collection& group_rows::require(const collection_spec& wanted) const {
  const declared_collection* const found = collection(wanted.name);
  if (found && found->kind == wanted.kind && found->type.own->hash == wanted.type.own->hash)
    return *found;
  throw bad_result{error{errc::invalid, "the actors of '" + group + "' do not declare '" +
                                            std::string{wanted.name} +
                                            "': list it in their public `static constexpr auto "
                                            "collections = std::tuple{...};`"}};
}

store::piece group_rows::mark(std::uint64_t stamp) const {
  write_mark own{writer, stamp};
  for (const declared_index& each : indexes) own.indexes.push_back(each.identity);
  return own.as_row(group);
}

}  // namespace coppice::detail
