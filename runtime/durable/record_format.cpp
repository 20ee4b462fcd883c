// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/record_format.hpp>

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
/// The first value of a record. In `shared_format`, a `dedup_table` precedes the state.
constexpr std::uint64_t lone_format = 1, shared_format = 2;

}  // namespace

result<stored_record> parse_record(std::string_view value, dedup_table& table) {
  stored_record record;
  if (value.empty()) return record;
  const auto damaged = [] { return error{errc::invalid, "it is damaged"}; };
  reader from{std::as_bytes(std::span{value}), most_state_bytes};
  std::uint64_t format = 0;
  if (!from.unsigned_integer(format)) return damaged();
  if (format != lone_format && format != shared_format && format != store::tombstone_format)
    return error{errc::invalid,
                 "it has format " + std::to_string(format) + ": a newer build wrote it"};
  if (format != lone_format && !table.read(from, record.names)) return damaged();
  record.erased = from.at_end();
  if (!record.erased && !from.text(record.shape)) return damaged();
  record.state = from.rest();
  return record;
}

result<preserved_fields> decode_state(const stored_record& record, const state_codec& into) {
  const stored_schema stored{record.shape, record.names};
  if (std::string why = schema_conflict(stored, into.own); !why.empty())
    return error{errc::invalid, std::move(why)};
  preserved_fields preserved;
  if (has_more_fields(stored.shape, into.own.shape)) {
    auto found = unknown_fields::extract(stored, record.state, into.own);
    if (!found) return found.error();
    preserved = std::make_shared<const unknown_fields>(std::move(*found));
  }
  reader fields{record.state, most_state_bytes};
  if (into.decode(into.state, fields) && fields.at_end()) return preserved;
  return error{errc::invalid,
               fields.failure() ? fields.failure() : "it has trailing bytes after the state"};
}

result<void> decode_state_again(std::string_view value, const state_codec& into) {
  reader from{std::as_bytes(std::span{value}), most_state_bytes};
  std::uint64_t format = 0;
  const bool at_shape = from.unsigned_integer(format) && (format == lone_format || from.skip());
  if (at_shape && from.skip() && !into.decode(into.state, from))
    return error{errc::invalid, from.failure()};
  return {};
}

bool encode_state(const state_codec& from, std::vector<std::byte>& into) {
  writer to{into};
  from.encode(from.state, to);
  return to.ok();
}

result<std::string> encode_record(const dedup_table& table, const state_codec& state,
                                  const record_content& content, std::vector<std::byte>& buffer) {
  const unknown_fields* const preserved = content.preserved;
  const bool has_state = content.what == record_content::kind::state;
  const stored_schema as = !has_state  ? stored_schema{}
                           : preserved ? preserved->merged()
                                       : stored_schema{state.own.shape, state.own.names};
  buffer.clear();
  writer to{buffer};
  to.unsigned_integer(content.what == record_content::kind::tombstone ? store::tombstone_format
                                                                      : shared_format);
  table.write(to, as.names);
  const std::size_t header_bytes = buffer.size();
  if (has_state) {
    to.text(as.shape);
    const std::size_t state_at = buffer.size();
    const std::vector<std::byte>* const given = content.encoded_state;
    std::vector<std::byte> known;
    if (!given && !encode_state(state, preserved ? known : buffer))
      return error{errc::limit, "it has more than 400 levels of nesting"};
    if (preserved) preserved->merge(given ? *given : known, to);
    else if (given) to.raw(*given);
    if (const std::size_t size = buffer.size() - header_bytes; size > most_record_bytes)
      return error{errc::limit, "it is too large: " + std::to_string(size) +
                                    " bytes, and a record holds at most 1 MiB"};
    // Only the reader finds duplicate keys and hash collisions, so its limits are not repeated
// here.
    reader from{std::span{buffer}.subspan(state_at), max_written_state_bytes};
    if (!state.try_decode(from))
      return error{errc::limit, std::string{"it could not be read again: "} + from.failure()};
  }
  return std::string{reinterpret_cast<const char*>(buffer.data()), buffer.size()};
}

}  // namespace coppice::detail
