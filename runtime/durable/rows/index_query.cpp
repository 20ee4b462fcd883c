// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/rows/index_query_private.hpp>

#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/durable/store_keys_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <bit>

namespace coppice::detail {

namespace {

constexpr std::string_view token_digits = "ghijklmnopqrstuv";
constexpr std::size_t token_checksum_bytes = 4;

/// The key of the row that a token names. Empty: it is damaged.
std::string row_in_token(const declared_index& of, std::string_view token) {
  constexpr std::size_t longest = 3'000 + 2 * token_checksum_bytes;
  if (token.size() > longest) return {};
  std::string key = of.prefix;
  for (std::size_t at = 0; at + 1 + 2 * token_checksum_bytes < token.size(); at += 2)
    key += static_cast<char>(token_digits.find(token[at]) * 16 + token_digits.find(token[at + 1]));
  return page_token(of, key) == token ? key : std::string{};
}

double ordered_number(std::string_view bytes) {
  constexpr std::uint64_t sign = std::uint64_t{1} << 63;
  const std::uint64_t bits = ordered_bits(bytes);
  if (bytes.front() == 'r') return std::bit_cast<double>((bits & sign) != 0 ? bits ^ sign : ~bits);
  return is_ordered_negative(bytes) ? static_cast<double>(static_cast<std::int64_t>(bits))
                                    : static_cast<double>(bits);
}

/// The value as the field at `position` would hold it.
std::string query_bytes(const declared_index& of, std::size_t position, const index_value& value) {
  using enum index_field::kind;
  if (position >= of.fields.size())
    throw bad_result{
        invalid_request("the query has more values than the index '" + of.id + "' has fields")};
  const index_field& field = of.fields[position];
  const std::string& bytes = index_access::bytes_of(value);
  const char tag = bytes[0];
  const auto given = tag == 'n' || tag == 'p' ? integer : index_field::kind{tag};
  if (given == field.is || (tag == '0' && field.is_optional)) return bytes;
  if (given == integer && field.is == real) return ordered_real(ordered_number(bytes));
  if ((given == integer || given == real) && field.is == single)
    return ordered_real(static_cast<double>(static_cast<float>(ordered_number(bytes))));
  throw bad_result{invalid_request("the value for `" + std::string{field.name} +
                                   "` does not have that field's type in the index '" + of.id +
                                   "'")};
}

}  // namespace

std::pair<std::string, std::string> rows_for_query(const declared_index& of,
                                                   const find_keys& query) {
  std::string base = of.prefix;
  std::size_t position = 0;
  for (const index_value& x : query.equal) base += query_bytes(of, position++, x);
  std::string from = base, to = end_of_prefix(base);
  if (!index_access::bytes_of(query.to).empty()) {
    to = base + query_bytes(of, position, query.to);
    from = base + '1';  // an empty optional is not less than anything
  }
  if (!index_access::bytes_of(query.from).empty())
    from = base + query_bytes(of, position, query.from);
  if (query.after.empty()) return {from, to};

  const std::string last = row_in_token(of, query.after);
  if (!last.starts_with(base))
    throw bad_result{invalid_request("`after` must be the `next` of the query's previous page")};
  return {std::max(from, last + '\0'), to};
}

std::string page_token(const declared_index& of, std::string_view row_key) {
  std::string bytes{row_key.substr(of.prefix.size())};
  const std::uint64_t checksum = route_hash(row_key);
  for (std::size_t i = 0; i < token_checksum_bytes; ++i)
    bytes += static_cast<char>(checksum >> (8 * i));
  std::string text;
  for (const char c : bytes) {
    text += token_digits[static_cast<unsigned char>(c) / 16];
    text += token_digits[static_cast<unsigned char>(c) % 16];
  }
  return text;
}

}  // namespace coppice::detail
