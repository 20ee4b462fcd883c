// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/openapi_private.hpp>

#include <coppice/actors/detail/trace_context.hpp>
#include <coppice/runtime/http/routes/index_routes_private.hpp>
#include <coppice/runtime/http/routes/openapi_schemas_private.hpp>
#include <coppice/runtime/http/text_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <boost/json.hpp>

#include <algorithm>
#include <map>
#include <set>

namespace coppice::http {

namespace {

using boost::json::object;
using members = std::vector<detail::json_member>;

detail::json_type problem_type() {
  constexpr auto text = &detail::json_type_of<std::string, false>;
  return {detail::json_type::kind::object,
          {{"title", text},
           {"status", &detail::json_type_of<int, false>},
           {"detail", text},
           {"field", text, false}},
          "problem"};
}

/// The body of an error that the listener answers by itself.
detail::json_type listener_error_type() {
  constexpr auto text = &detail::json_type_of<std::string, false>;
  return {
      detail::json_type::kind::object, {{"error", text}, {"hint", text, false}}, "listener_error"};
}

class openapi_writer {
 public:
  explicit openapi_writer(const std::vector<detail::route>& all) {
    for (const detail::route& route : all)
      for (const auto type : {route.output, route.feed.type, detail::returned_state(route)})
        if (type) schemas_.expect_in_reply(type);
  }

  /// OpenAPI allows one spelling of a path, so the first route names the parameters of the others.
  void add(const detail::route& route, const route_binding& bound) {
    std::string shape = route.pattern;
    for (const std::string& name : bound.parameters)
      shape.erase(shape.find('{' + name + '}') + 1, name.size());
    const auto& [path, names] =
        spellings_.try_emplace(shape, route.pattern, bound.parameters).first->second;
    object operation = with_member(
        "operationId", unique_name(operation_ids_, detail::in_small_letters(route.method) + '_' +
                                                       identifier_in(path))
                           .c_str());
    add_inputs(operation, route, bound, names);
    operation["responses"] = responses(route);
    if (bound.is_authenticated) add_security(operation, route, bound);
    paths_.emplace(path, object{})
        .first->value()
        .as_object()[detail::in_small_letters(route.method)] = std::move(operation);
  }

  std::string finish(const std::string& title) const {
    const std::string version =
        detail::hex_of(detail::route_hash(serialize(paths_) + serialize(schemas_.components())));
    return serialize(object{{"openapi", "3.0.3"},
                            {"info", object{{"title", title}, {"version", version}}},
                            {"paths", paths_},
                            {"components", object{{"schemas", schemas_.components()},
                                                  {"securitySchemes", security_schemes_}}}});
  }

 private:
  /// The groups are numbered in the order of their first routes.
  void add_security(object& to, const detail::route& route, const route_binding& bound) {
    const bool lacks_caller = route.group && !route.group->has_caller;
    if (route.has_signed_body())
      to["description"] = "The service verifies the signature of each request's body.";
    else if (lacks_caller)
      to["description"] = "The service verifies each request, for example by its signature.";
    if (lacks_caller) return;
    std::string scheme = "bearer";
    if (route.group)
      scheme +=
          "_group_" +
          std::to_string(groups_.try_emplace(route.group.get(), groups_.size() + 1).first->second);
    security_schemes_[scheme] = bearer_scheme();
    to["security"].emplace_array().push_back(with_member(scheme, boost::json::array{}));
    boost::json::array& fields = to["x-caller-fields"].emplace_array();
    for (const std::string_view name : bound.of_caller) fields.emplace_back(name);
  }

  static object bearer_scheme() { return {{"type", "http"}, {"scheme", "bearer"}}; }

  /// Null if a URL cannot hold a value of the type.
  static detail::json_type_source scalar_in(detail::json_type_source source) {
    const detail::json_type type = source();
    if (type.is == detail::json_type::kind::optional) return scalar_in(type.parts.front().type);
    return type.is <= detail::json_type::kind::time ? source : nullptr;
  }

  /// Only an integer is required as an idempotency key, and usually the header can supply it.
  static bool is_needed_in_body(const detail::route& route, const detail::json_member& field) {
    if (field.name != route.idempotency_key) return route.has_body();
    return route.has_signed_body() && field.type().is == detail::json_type::kind::integer;
  }

  void add_inputs(object& to, const detail::route& route, const route_binding& bound,
                  const std::vector<std::string>& path_names) {
    constexpr auto text = &detail::json_type_of<std::string, false>;
    boost::json::array parameters;
    const auto add = [&](std::string_view name, const char* in, detail::json_type_source type,
                         bool is_required) {
      if (const auto scalar = scalar_in(type))
        parameters.push_back(object{{"name", name},
                                    {"in", in},
                                    {"required", is_required},
                                    {"schema", schemas_.of(scalar, json_use::request)}});
    };
    const members all = route.inputs();
    members body;
    for (std::size_t i = 0; i < path_names.size(); ++i) {
      const auto field = std::ranges::find(all, bound.parameters[i], &detail::json_member::name);
      add(path_names[i], "path", field == all.end() ? text : field->type, true);
    }
    for (detail::json_member x : all) {
      if (bound.has(x.name.substr(0, x.name.find('.')))) continue;
      const bool is_key = std::ranges::count(route.key.names, x.name) > 0;
      x.is_required = x.is_required && (is_key || is_needed_in_body(route, x));
      if (route.has_body()) body.push_back(x);
      else add(x.name, "query", x.type, x.is_required);
    }
    if (route.feed.read) add("after", "query", text, false);
    if (route.feed.type) to["x-event"] = schemas_.of(route.feed.type, json_use::reply);
    if (route.is == detail::route::kind::socket) {
      to["x-frame"] = schemas_.of_members(body, json_use::request);
      to["x-reply"] = schemas_.of(route.output, json_use::reply);
    } else {
      const detail::cell* const target = detail_ref::get(route.target);
      const bool is_durable_write = target && target->type().durable && route.method != "GET";
      if ((!route.idempotency_key.empty() || is_durable_write) && !route.has_signed_body())
        add("Idempotency-Key", "header", text, false);
      if (!body.empty())
        to["requestBody"] = object{
            {"required", std::ranges::any_of(body, &detail::json_member::is_required)},
            {"content", content("application/json", schemas_.of_members(body, json_use::request))}};
    }
    to["parameters"] = std::move(parameters);
  }

  static object content(const char* media_type, object of) {
    return with_member(media_type, with_member("schema", std::move(of)));
  }

  object reply_schema(const detail::route& route) {
    const detail::json_type_source state = detail::returned_state(route);
    if (!state) return schemas_.of(route.output, json_use::reply);
    object page = schemas_.of_members(route.output().parts, json_use::reply);
    page["properties"].as_object()["states"] =
        object{{"type", "array"}, {"items", schemas_.of(state, json_use::reply)}};
    page["required"].as_array().emplace_back("states");
    return page;
  }

  object responses(const detail::route& route) {
    const bool is_socket = route.is == detail::route::kind::socket;
    object success = with_member("description", is_socket ? "A WebSocket" : "Success");
    if (route.is == detail::route::kind::events)
      success["content"] = content("text/event-stream", with_member("type", "string"));
    else if (route.output && !is_socket && route.status != 204 && route.status != 205)
      success["content"] = content("application/json", reply_schema(route));
    object all = with_member(std::to_string(is_socket ? 101 : route.status), std::move(success));
    object errors =
        content("application/problem+json", schemas_.of(&problem_type, json_use::reply));
    errors["application/json"] =
        with_member("schema", schemas_.of(&listener_error_type, json_use::reply));
    all["default"] = object{{"description", "An error"}, {"content", errors}};
    return all;
  }

  object paths_, security_schemes_ = with_member("bearer", bearer_scheme());
  openapi_schemas schemas_;
  std::map<std::string, std::pair<std::string, std::vector<std::string>>> spellings_;
  std::map<const detail::route_authentication*, std::size_t> groups_;
  std::set<std::string> operation_ids_;
};

}  // namespace

std::string openapi_of(const std::string& title, const std::vector<detail::route>& all,
                       const std::vector<route_binding>& bindings) {
  openapi_writer document{all};
  for (std::size_t i = 0; i < all.size(); ++i)
    if (all[i].is != detail::route::kind::description) document.add(all[i], bindings[i]);
  return document.finish(title);
}

}  // namespace coppice::http
