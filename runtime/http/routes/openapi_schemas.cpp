// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/openapi_schemas_private.hpp>

#include <algorithm>
#include <cctype>

namespace coppice::detail {

json_type::json_type(kind what, std::initializer_list<json_member> of, std::string_view cpp_name)
    : is(what), parts(of), name(cpp_name) {}
json_type::json_type(const json_type& other) = default;
json_type::json_type(json_type&& other) noexcept = default;
json_type& json_type::operator=(const json_type& other) = default;
json_type& json_type::operator=(json_type&& other) noexcept = default;
json_type::~json_type() = default;
json_type::json_type(std::int64_t lowest, std::uint64_t highest)
    : is(kind::integer), min(lowest), max(highest) {}

}  // namespace coppice::detail

namespace coppice::http {

namespace {

using boost::json::object;

object integer_schema(std::int64_t min, std::uint64_t max) {
  return {{"type", "integer"},
          {"format", max > INT64_MAX   ? "uint64"
                     : max > INT32_MAX ? "int64"
                                       : "int32"},
          {"minimum", min},
          {"maximum", max}};
}

/// A reply has a number if the value has no name, and a request may always have one.
object enum_schema(const detail::enum_table& of) {
  boost::json::array names, forms;
  for (const detail::enum_table::entry& x : of.entries) names.emplace_back(x.name);
  forms.push_back(object{{"type", "string"}, {"enum", names}});
  forms.push_back(integer_schema(of.min, of.max));
  return with_member("anyOf", forms);
}

/// Whether the type of a request has another schema in a reply. `seen` holds the structs that have
/// been examined.
bool differs_in_reply(const detail::json_type& type, std::set<const void*>& seen) {
  if (type.identity && !seen.insert(type.identity).second) return false;
  return std::ranges::any_of(type.parts, [&](const detail::json_member& x) {
    const detail::json_type part = x.type();
    return !x.is_required ||
           (part.may_write_null && type.is != detail::json_type::kind::optional) ||
           differs_in_reply(part, seen);
  });
}

}  // namespace

object with_member(std::string_view name, boost::json::value value) {
  object made;
  made[name] = std::move(value);
  return made;
}

std::string identifier_in(std::string_view text) {
  std::string name;
  for (const char c : text) {
    if (std::isalnum(static_cast<unsigned char>(c))) name += c;
    else if (!name.empty() && name.back() != '_') name += '_';
  }
  return name.substr(0, name.find_last_not_of('_') + 1);
}

std::string unique_name(std::set<std::string>& taken, std::string name) {
  while (!taken.insert(name).second) name += "_2";
  return name;
}

void openapi_schemas::expect_in_reply(detail::json_type_source source) {
  const detail::json_type type = source();
  if (type.identity && !in_replies_.insert(type.identity).second) return;
  for (const detail::json_member& x : type.parts) expect_in_reply(x.type);
}

object openapi_schemas::of_members(const std::vector<detail::json_member>& all, json_use use) {
  object properties;
  boost::json::array required;
  for (const detail::json_member& x : all) {
    properties[x.name] = of(x.type, use);
    if (x.is_required) required.emplace_back(x.name);
  }
  object made{{"type", "object"}, {"properties", properties}};
  if (!required.empty()) made["required"] = std::move(required);
  return made;
}

object openapi_schemas::reference_to(const detail::json_type& type, json_use use) {
  std::string name = identifier_in(type.name);
  if (std::set<const void*> seen; use == json_use::request && in_replies_.contains(type.identity) &&
                                  differs_in_reply(type, seen))
    name += "_input";
  const auto [known, is_new] = names_.try_emplace({type.identity, name});
  if (is_new) {
    known->second = unique_name(taken_, name);
    object made = type.enumerators ? enum_schema(*type.enumerators) : of_members(type.parts, use);
    components_[known->second] = std::move(made);
  }
  return with_member("$ref", boost::json::string{"#/components/schemas/" + known->second});
}

object openapi_schemas::of(detail::json_type_source source, json_use use) {
  using kind = detail::json_type::kind;
  const detail::json_type type = source();
  boost::json::array parts;
  if (type.is != kind::object)
    for (const detail::json_member& x : type.parts) parts.push_back(of(x.type, use));
  const auto scalar = [&](object made) {
    if (type.may_write_null && use == json_use::reply) made["nullable"] = true;
    return made;
  };
  object list = with_member("type", "array");
  switch (type.is) {
    case kind::boolean: return with_member("type", "boolean");
    case kind::real: return scalar(with_member("type", "number"));
    case kind::text: return with_member("type", "string");
    case kind::time: return scalar({{"type", "string"}, {"format", "date-time"}});
    case kind::integer: return integer_schema(type.min, type.max);
    case kind::enumeration:
    case kind::object: return reference_to(type, use);
    case kind::map: return {{"type", "object"}, {"additionalProperties", parts.front()}};
    case kind::optional:
      if (parts.front().as_object().contains("$ref")) {
        parts.push_back(
            object{{"type", "object"}, {"nullable", true}, {"enum", boost::json::array(1)}});
        return with_member("anyOf", parts);
      }
      parts.front().as_object()["nullable"] = true;
      return parts.front().as_object();
    case kind::tuple: list["items"] = parts.empty() ? object{} : with_member("anyOf", parts); break;
    case kind::list: list["items"] = parts.front(); break;
  }
  if (const std::uint64_t size = type.is == kind::tuple ? parts.size() : type.max; size > 0)
    for (const char* const bound : {"minItems", "maxItems"}) list[bound] = size;
  return list;
}

}  // namespace coppice::http
