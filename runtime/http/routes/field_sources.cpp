// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/field_sources_private.hpp>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace coppice::http {

namespace {

constexpr std::size_t max_idempotency_key_bytes = 256;

/// A bare value, or a quoted string as in RFC 8941, 3.3.3.
std::string unquoted_key(std::string_view text) {
  text.remove_prefix(std::min(text.find_first_not_of(" \t"), text.size()));
  text = text.substr(0, text.find_last_not_of(" \t") + 1);
  if (text.size() < 2 || text.front() != '"' || text.back() != '"') return std::string{text};
  std::string key;
  for (text = text.substr(1, text.size() - 2); !text.empty(); text.remove_prefix(1)) {
    if (text.starts_with(R"(\")") || text.starts_with(R"(\\)")) text.remove_prefix(1);
    key += text.front();
  }
  return key;
}

/// A header that is repeated arrives as a list, and counts once if all its values are equal.
std::string key_in_header(std::string_view value) {
  std::string first = unquoted_key(value.substr(0, value.find(',')));
  for (std::size_t at = value.find(','); at != std::string_view::npos;) {
    const std::string_view rest = value.substr(at + 1);
    if (!rest.starts_with(' ') || unquoted_key(rest.substr(0, rest.find(','))) != first)
      return unquoted_key(value);
    at = value.find(',', at + 1);
  }
  return first;
}

/// Compares by the field's type: 1 and 1.0 are the same number, but different strings. A value that
/// does not fit the type equals no other.
bool is_same_value(const detail::json_type& type, const detail::json_value& a,
                   const detail::json_value& b) try {
  using kind = detail::json_type::kind;
  switch (type.is) {
    case kind::optional: return is_same_value(type.parts.front().type(), a, b);
    case kind::boolean: return a.boolean() == b.boolean();
    case kind::text: return a.text() == b.text();
    case kind::enumeration:
      return a.enumerator(*type.enumerators) == b.enumerator(*type.enumerators);
    case kind::time:
      return a.time().seconds == b.time().seconds && a.time().fraction == b.time().fraction;
    case kind::integer:
      return type.min < 0 ? a.integer(INT64_MIN, INT64_MAX) == b.integer(INT64_MIN, INT64_MAX)
                          : a.natural(UINT64_MAX) == b.natural(UINT64_MAX);
    case kind::real: {
      double x = 0, y = 0;
      a.read_real(x);
      b.read_real(y);
      return x == y;
    }
    default: return false;  // a text cannot express it
  }
} catch (const detail::json_mistake&) {
  return false;
}

bool agrees_with_body(const detail::route& route, std::string_view name, std::string_view text,
                      const detail::json_value& body) {
  const std::optional<detail::json_value> in_body = body.member(name);
  if (!in_body || (in_body->is_text() && in_body->text() == text)) return true;
  const std::vector<detail::json_member> inputs = route.inputs();
  const auto field = std::ranges::find(inputs, name, &detail::json_member::name);
  const detail::json_document other{text};
  return field != inputs.end() && is_same_value(field->type(), *in_body, other.root());
}

}  // namespace

void reject_contradictions(const detail::route& route, const request& asked,
                           const detail::json_document& body) {
  const detail::json_value fields = body.root();
  const auto check = [&](std::string_view name, std::string_view text, const char* source) {
    if (std::ranges::count(route.fields, name) > 0 && !agrees_with_body(route, name, text, fields))
      fields.reject_member(name, std::string{"has a value in "} + source +
                                     " that contradicts the body; send it only in the body");
  };
  for (const auto& [name, value] : asked.query) check(name, value, "the query");
  if (const auto header = asked.headers.find("idempotency-key"); header != asked.headers.end())
    check(route.idempotency_key, key_in_header(header->second), "the header Idempotency-Key");
}

void reject_query_fields(const detail::route& route, const request& asked,
                         const detail::bound_fields& bound, const detail::json_document& body) {
  const detail::json_value fields = body.root();
  for (const auto& [name, value] : asked.query) {
    const auto is_same_field = [&name](const auto& each) { return each.first == name; };
    if (std::ranges::count(route.fields, name) == 0 || std::ranges::any_of(bound, is_same_field) ||
        (fields.member(name) && agrees_with_body(route, name, value, fields)))
      continue;
    throw detail::json_mistake{name,
                               "is in the query of a request with a body; send it in the body"};
  }
}

void add_query_and_headers(const detail::route& route, const request& asked,
                           detail::json_document& body) {
  for (const auto& [name, value] : asked.query)
    if (std::ranges::count(route.fields, name) > 0) body.set_member(name, value);
  const auto header = asked.headers.find("idempotency-key");
  // Clients add the header to any request, so it must not replace the key of the actor.
  if (header == asked.headers.end() || route.idempotency_key.empty() ||
      (std::ranges::count(route.key.names, route.idempotency_key) > 0 &&
       body.root().member(route.idempotency_key)))
    return;
  const std::string key = key_in_header(header->second);
  // An unset variable in a client must not turn deduplication off.
  if (key.empty() || key.size() > max_idempotency_key_bytes)
    throw detail::json_mistake{
        std::string{route.idempotency_key},
        "comes from the header Idempotency-Key, which must have 1 to 256 bytes"};
  body.set_member(route.idempotency_key, key);
}

std::unique_ptr<const detail::request_key> key_beside_event(const detail::route& route,
                                                            const request& asked) {
  const auto header = asked.headers.find("idempotency-key");
  if (header == asked.headers.end() || !route.idempotency_key.empty() || route.method == "GET")
    return nullptr;
  return std::make_unique<const detail::request_key>(key_in_header(header->second));
}

}  // namespace coppice::http
