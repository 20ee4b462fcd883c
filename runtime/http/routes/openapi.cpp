// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/openapi_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <boost/json.hpp>

#include <algorithm>
#include <cctype>
#include <set>

namespace coppice::detail {

json_type::json_type(kind what, std::initializer_list<json_member> of, std::string_view cpp_name)
    : is(what), parts(of), name(cpp_name) {}
json_type::json_type(std::int64_t lowest, std::uint64_t highest)
    : is(kind::integer), min(lowest), max(highest) {}

}  // namespace coppice::detail

namespace coppice::http {

namespace {

using boost::json::object;
using members = std::vector<detail::json_member>;

object with_member(std::string_view name, boost::json::value value) {
  object made;
  made[name] = std::move(value);
  return made;
}

/// Joins the letters and digits of the text's words with underscores.
std::string identifier_in(std::string_view text) {
  std::string name;
  for (const char c : text) {
    if (std::isalnum(static_cast<unsigned char>(c))) name += c;
    else if (!name.empty() && name.back() != '_') name += '_';
  }
  return name.substr(0, name.find_last_not_of('_') + 1);
}

detail::json_type problem_type() {
  constexpr auto text = &detail::json_type_of<std::string, false>;
  return {detail::json_type::kind::object,
          {{"title", text},
           {"status", &detail::json_type_of<int, false>},
           {"detail", text},
           {"field", text, false}},
          "problem"};
}

class openapi_writer {
 public:
  /// OpenAPI allows one spelling of a path, so the first route names the parameters of the others.
  void add(const detail::route& route, const route_binding& bound) {
    std::string shape = route.pattern;
    for (const std::string& name : bound.parameters)
      shape.erase(shape.find('{' + name + '}') + 1, name.size());
    const auto& [path, names] =
        spellings_.try_emplace(shape, route.pattern, bound.parameters).first->second;
    object operation = with_member(
        "operationId", unique(small_letters(route.method) + '_' + identifier_in(path)).c_str());
    add_inputs(operation, route, bound, names);
    operation["responses"] = responses(route);
    if (bound.is_authenticated)
      operation["security"].emplace_array().push_back(with_member("bearer", boost::json::array{}));
    paths_.emplace(path, object{}).first->value().as_object()[small_letters(route.method)] =
        std::move(operation);
  }

  std::string finish(const std::string& title) const {
    const std::string version =
        detail::hex_of(detail::route_hash(serialize(paths_) + serialize(schemas_)));
    const object bearer{{"type", "http"}, {"scheme", "bearer"}};
    return serialize(object{
        {"openapi", "3.0.3"},
        {"info", object{{"title", title}, {"version", version}}},
        {"paths", paths_},
        {"components",
         object{{"schemas", schemas_}, {"securitySchemes", with_member("bearer", bearer)}}}});
  }

 private:
  std::string unique(std::string name) {
    while (!taken_.insert(name).second) name += "_2";
    return name;
  }

  object object_schema(const members& all) {
    object properties;
    boost::json::array required;
    for (const detail::json_member& x : all) {
      properties[x.name] = schema(x.type);
      if (x.is_required) required.emplace_back(x.name);
    }
    object made{{"type", "object"}, {"properties", properties}};
    if (!required.empty()) made["required"] = std::move(required);
    return made;
  }

  object named_schema(detail::json_type_source source, const detail::json_type& type) {
    const auto [known, is_new] = names_.try_emplace(source);
    if (is_new) {
      known->second = unique(identifier_in(type.name));
      object made = object_schema(type.parts);
      schemas_[known->second] = std::move(made);
    }
    return with_member("$ref", boost::json::string{"#/components/schemas/" + known->second});
  }

  object schema(detail::json_type_source source) {
    using kind = detail::json_type::kind;
    const detail::json_type type = source();
    boost::json::array parts;
    if (type.is != kind::object)
      for (const detail::json_member& x : type.parts) parts.push_back(schema(x.type));
    object list = with_member("type", "array");
    switch (type.is) {
      case kind::boolean: return with_member("type", "boolean");
      case kind::real: return with_member("type", "number");
      case kind::text: return with_member("type", "string");
      case kind::time: return {{"type", "string"}, {"format", "date-time"}};
      case kind::integer:
        return {{"type", "integer"},
                {"format", type.max > INT64_MAX   ? "uint64"
                           : type.max > INT32_MAX ? "int64"
                                                  : "int32"},
                {"minimum", type.min},
                {"maximum", type.max}};
      case kind::object: return named_schema(source, type);
      case kind::map: return {{"type", "object"}, {"additionalProperties", parts.front()}};
      case kind::optional:
        if (parts.front().as_object().contains("$ref")) {
          parts.push_back(
              object{{"type", "object"}, {"nullable", true}, {"enum", boost::json::array(1)}});
          return with_member("anyOf", parts);
        }
        parts.front().as_object()["nullable"] = true;
        return parts.front().as_object();
      case kind::tuple:
        list["items"] = parts.empty() ? object{} : with_member("anyOf", parts);
        break;
      case kind::list: list["items"] = parts.front(); break;
    }
    if (const std::uint64_t size = type.is == kind::tuple ? parts.size() : type.max; size > 0)
      for (const char* const bound : {"minItems", "maxItems"}) list[bound] = size;
    return list;
  }

  /// Null if a URL cannot hold a value of the type.
  static detail::json_type_source scalar_in(detail::json_type_source source) {
    const detail::json_type type = source();
    if (type.is == detail::json_type::kind::optional) return scalar_in(type.parts.front().type);
    return type.is <= detail::json_type::kind::time ? source : nullptr;
  }

  void add_inputs(object& to, const detail::route& route, const route_binding& bound,
                  const std::vector<std::string>& path_names) {
    constexpr auto text = &detail::json_type_of<std::string, false>;
    boost::json::array parameters;
    const auto add = [&](std::string_view name, const char* in, detail::json_type_source type,
                         bool is_required) {
      if (const auto scalar = scalar_in(type))
        parameters.push_back(object{
            {"name", name}, {"in", in}, {"required", is_required}, {"schema", schema(scalar)}});
    };
    members all = route.key.event ? route.key.event().parts : members{}, body;
    all.insert(all.end(), route.further_inputs.begin(), route.further_inputs.end());
    for (std::size_t i = 0; i < path_names.size(); ++i) {
      const auto field = std::ranges::find(all, bound.parameters[i], &detail::json_member::name);
      add(path_names[i], "path", field == all.end() ? text : field->type, true);
    }
    for (detail::json_member x : all) {
      if (bound.has(x.name.substr(0, x.name.find('.')))) continue;
      const bool is_key = std::ranges::count(route.key.names, x.name) > 0;
      x.is_required =
          x.is_required && (is_key || (route.has_body() && x.name != route.idempotency_key));
      if (route.has_body()) body.push_back(x);
      else add(x.name, "query", x.type, x.is_required);
    }
    if (route.feed.read) add("after", "query", text, false);
    if (route.feed.type) to["x-event"] = schema(route.feed.type);
    if (route.is == detail::route::kind::socket) {
      to["x-frame"] = object_schema(body);
      to["x-reply"] = schema(route.output);
    } else {
      if (!route.idempotency_key.empty()) add("Idempotency-Key", "header", text, false);
      if (!body.empty())
        to["requestBody"] =
            object{{"required", std::ranges::any_of(body, &detail::json_member::is_required)},
                   {"content", content("application/json", object_schema(body))}};
    }
    to["parameters"] = std::move(parameters);
  }

  static object content(const char* media_type, object of) {
    return with_member(media_type, with_member("schema", std::move(of)));
  }

  object responses(const detail::route& route) {
    const bool is_socket = route.is == detail::route::kind::socket;
    object success = with_member("description", is_socket ? "A WebSocket" : "Success");
    if (route.is == detail::route::kind::events)
      success["content"] = content("text/event-stream", with_member("type", "string"));
    else if (route.output && !is_socket && route.status != 204 && route.status != 205)
      success["content"] = content("application/json", schema(route.output));
    object all = with_member(std::to_string(is_socket ? 101 : route.status), std::move(success));
    all["default"] =
        object{{"description", "An error"},
               {"content", content("application/problem+json", schema(&problem_type))}};
    return all;
  }

  object paths_, schemas_;
  std::map<std::string, std::pair<std::string, std::vector<std::string>>> spellings_;
  std::map<detail::json_type_source, std::string> names_;
  std::set<std::string> taken_;
};

}  // namespace

std::string openapi_of(const std::string& title, const std::vector<detail::route>& all,
                       const std::vector<route_binding>& bindings) {
  openapi_writer document;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].is != detail::route::kind::description) document.add(all[i], bindings[i]);
  return document.finish(title);
}

}  // namespace coppice::http
