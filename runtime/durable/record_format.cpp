// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/record_format.hpp>

#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/detail/shape_versions_private.hpp>
#include <coppice/runtime/durable/unknown_fields_private.hpp>
#include <coppice/runtime/store/detail/store.hpp>

#include <utility>

namespace coppice::detail {

namespace {

/// The limit for one record. Larger state must be split across records.
constexpr std::size_t most_record_bytes = std::size_t{1} << 20;
/// The limit for the decoded size of a state that is written.
constexpr std::size_t max_written_state_bytes = std::size_t{64} << 20;
/// The limit when it is read is higher: a later build may have larger elements, and earlier
/// releases wrote any state whose encoding fitted.
constexpr std::size_t most_state_bytes = std::size_t{1} << 30;
/// The first value of a record. In `shared_format`, a `dedup_table` precedes the state. In
/// `replies_format`, `recent_replies` precede a whole record in `shared_format`.
constexpr std::uint64_t lone_format = 1, shared_format = 2, replies_format = 4;

std::string text_of(std::span<const std::byte> bytes) {
  return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
}

/// Releases up to 0.8 have put the later versions of a large state into the table's attachment.
bool join_versions(stored_record& record, std::span<const std::byte> attachment) {
  reader first{record.state, 0}, later{attachment, 0};
  stored_schema as;
  std::size_t fields = 0, further = 0;
  if (!first.array(fields) || !later.text(as.shape) || !later.text(as.names) ||
      !later.array(further))
    return false;
  std::vector<std::byte> state;
  writer to{state};
  to.array(fields + further);
  to.raw(first.rest());
  to.raw(later.rest());
  record.joined = std::make_shared<const std::string>(text_of(state).append(as.shape));
  record.state = std::as_bytes(std::span{*record.joined}).first(state.size());
  record.shape = std::string_view{*record.joined}.substr(state.size());
  record.names = as.names;
  return true;
}

/// The decoder falls back on version 1 if an earlier release has changed that.
std::string outdated_form_conflict(const stored_record& record, const schema& own) {
  if (!has_versions(record.shape) || !has_outdated_forms(record.state)) return {};
  const schema_node first = first_version_of(parse_shape(record.shape));
  const std::string shape = shape_text(first), names = names_in(first, record.names);
  const std::string why = schema_conflict({shape, names}, own);
  return why.empty() ? unknown_fields::conflict({shape, names}, own) : why;
}

bool is_stored_as(const stored_record& record, stored_schema x) {
  return record.erased || (record.shape == x.shape && record.names == x.names &&
                           !(has_versions(x.shape) && has_outdated_forms(record.state)));
}

result<preserved_fields> read_state(const stored_record& record, const state_codec& into,
                                    bool keeps_newer_versions) {
  const stored_schema stored{record.shape, record.names};
  const bool is_own = stored == stored_schema{into.own.shape, into.own.names};
  std::string why = schema_conflict(stored, into.own);
  if (why.empty() && !is_own) why = outdated_form_conflict(record, into.own);
  if (!why.empty()) return error{errc::invalid, std::move(why)};
  std::shared_ptr<unknown_fields> preserved;
  const std::string& readable = into.own.readable().shape;
  if (!is_own && has_unknown_parts(readable, stored.shape)) {
    auto found = unknown_fields::extract(stored, record.state, into.own);
    if (!found) return found.error();
    preserved = std::make_shared<unknown_fields>(std::move(*found));
  }
  reader fields{record.state, most_state_bytes, into.refs};
  if (!into.decode(into.state, fields) || !fields.at_end())
    return error{errc::invalid,
                 fields.failure() ? fields.failure() : "it has trailing bytes after the state"};
  if (preserved && keeps_newer_versions && !has_refs(stored.shape) &&
      match_versions(readable, stored.shape).has_newer_version) {
    std::vector<std::byte> known;
    encode_state(into, known);
    preserved->keep_while_unchanged(stored, record.state, std::move(known));
  }
  return preserved_fields{std::move(preserved)};
}

}  // namespace

std::optional<std::string_view> split_record(std::string_view value, recent_replies& into) {
  into = {};
  if (!value.starts_with(static_cast<char>(replies_format))) return value;
  reader from{std::as_bytes(std::span{value}).subspan(1), most_state_bytes};
  if (!decode(from, into)) return std::nullopt;
  return value.substr(value.size() - from.left());
}

result<stored_record> parse_record(std::string_view value, dedup_table& table) {
  stored_record record;
  if (value.empty()) return record;
  const auto damaged = [] { return error{errc::invalid, "it is damaged"}; };
  const std::optional<std::string_view> rest = split_record(value, table.replies);
  if (!rest) return damaged();
  reader from{std::as_bytes(std::span{*rest}), most_state_bytes};
  std::uint64_t format = 0;
  if (!from.unsigned_integer(format)) return damaged();
  if (format != lone_format && format != shared_format && format != store::tombstone_format)
    return error{errc::invalid,
                 "it has format " + std::to_string(format) + ": a newer build wrote it"};
  std::vector<std::byte> attachment;
  if (format != lone_format && !table.read(from, record.names, &attachment)) return damaged();
  record.erased = from.at_end();
  if (record.erased) table.collections.clear();  // release 0.2 keeps them
  if (!record.erased && !from.text(record.shape)) return damaged();
  record.state = from.rest();
  if (!attachment.empty() && !join_versions(record, attachment)) return damaged();
  return record;
}

result<preserved_fields> decode_state(const stored_record& record, const state_codec& into) {
  return read_state(record, into, true);
}

result<void> decode_state_again(std::string_view value, const state_codec& into) {
  dedup_table unused;
  const auto record = parse_record(value, unused);
  if (!record) return record.error();
  reader from{record->state, most_state_bytes};
  if (!record->erased && !into.decode(into.state, from))
    return error{errc::invalid, from.failure()};
  return {};
}

bool restore_state(std::span<const std::byte> encoded, const state_codec& into) {
  into.reset(into.state);
  reader from{encoded, most_state_bytes};
  return encoded.empty() || into.decode(into.state, from);
}

const char* encode_state(const state_codec& from, std::vector<std::byte>& into) {
  writer to{into, from.refs};
  from.encode(from.state, to);
  return to.failure();
}

result<std::string> encode_record(const dedup_table& table, const state_codec& state,
                                  const record_content& content, std::vector<std::byte>& buffer) {
  buffer.clear();
  writer to{buffer};
  if (table.replies.listed_at != 0) {
    to.unsigned_integer(replies_format);
    encode(to, table.replies);
  }
  to.unsigned_integer(content.what == record_content::kind::tombstone ? store::tombstone_format
                                                                      : shared_format);
  if (content.what != record_content::kind::state) {
    table.write(to, {});
    return text_of(buffer);
  }
  const unknown_fields* const preserved = content.preserved;
  const std::vector<std::byte>* given = content.encoded_state;
  std::vector<std::byte> known;
  if (preserved && !given) {
    if (const char* const why = encode_state(state, known))
      return exceeded(lasting_limit::service, why);
    given = &known;
  }
  const stored_schema as =
      preserved ? preserved->merged(*given) : stored_schema{state.own.shape, state.own.names};
  table.write(to, as.names);
  const std::size_t header_bytes = buffer.size();
  to.text(as.shape);
  const std::size_t state_at = buffer.size();
  if (preserved) preserved->merge(*given, to);
  else if (given) to.raw(*given);
  else if (const char* const why = encode_state(state, buffer))
    return exceeded(lasting_limit::service, why);
  if (state.refs) return text_of(buffer);  // the receiver of a transfer checks it
  const std::span<const std::byte> fields = std::span{buffer}.subspan(state_at);
  std::size_t size = buffer.size() - header_bytes;
  if (size > most_record_bytes && has_versions(as.shape)) size = largest_form_size(fields);
  if (size > most_record_bytes)
    return exceeded(lasting_limit::service, "it is too large: " + std::to_string(size) +
                                                " bytes, and a record holds at most 1 MiB");
  // Only the reader finds duplicate keys and hash collisions, so its limits are not repeated here.
  if (reader from{fields, max_written_state_bytes}; !state.try_decode(from))
    return exceeded(lasting_limit::service,
                    std::string{"it could not be read again: "} + from.failure());
  return text_of(buffer);
}

bool needs_conversion(std::string_view value, const schema& own) {
  dedup_table unused;
  const auto record = parse_record(value, unused);
  return !record || !is_stored_as(*record, own.as_stored());
}

result<std::string> convert_record(std::string_view value, const state_type& type) {
  dedup_table table;
  const auto record = parse_record(value, table);
  if (!record) return record.error();
  if (is_stored_as(*record, type.own->as_stored())) return std::string{};
  struct recoding {
    const state_type& of;
    std::vector<std::byte> bytes{};
  } state{type};
  const auto recode = [](void* x, reader& from) {
    recoding& into = *static_cast<recoding*>(x);
    writer to{into.bytes};
    return into.of.recode(from, to) && (to.ok() || from.fail(to.failure()));
  };
  const state_codec codec{&state, nullptr, recode, type.try_decode, *type.own, false};
  const auto preserved = read_state(*record, codec, false);
  if (!preserved) return preserved.error();
  if (*preserved && is_stored_as(*record, (*preserved)->merged())) return std::string{};
  std::vector<std::byte> buffer;
  return encode_record(table, codec, {.preserved = preserved->get(), .encoded_state = &state.bytes},
                       buffer);
}

}  // namespace coppice::detail
