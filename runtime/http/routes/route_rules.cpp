// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/route_rules_private.hpp>

#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/presence.hpp>
#include <coppice/runtime/http/routes/index_routes_private.hpp>
#include <coppice/runtime/http/routes/route_call_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>

namespace coppice::http {

namespace {

bool has_name(const auto& names, std::string_view name) {
  return std::ranges::count(names, name) > 0;
}

bool is_between(std::chrono::milliseconds x, std::int64_t shortest_ms) {
  return x.count() >= shortest_ms && x <= std::chrono::hours{24};
}

bool is_declared_lacking(const detail::route& route, std::string_view name) {
  return (' ' + route.lacks_caller_fields + ' ').find(' ' + std::string{name} + ' ') !=
         std::string::npos;
}

bool is_missing_in_feed(const detail::route& route, std::string_view name) {
  return route.feed.type && !has_name(route.feed.key.names, name);
}

/// The fields of a route's target, or those of a stream's key.
const std::vector<std::string_view>& settable_fields(const detail::route& route) {
  return route.is == detail::route::kind::events ? route.feed.key.names : route.fields;
}

std::string why_unprotected(const detail::route& route, const route_binding& bound) {
  if (route.is == detail::route::kind::description) return {};
  for (const std::string_view name : bound.of_caller) {
    if (is_declared_lacking(route, name)) continue;
    const bool is_in_feed = !is_missing_in_feed(route, name);
    if (is_in_feed && has_name(settable_fields(route), name)) continue;
    return (is_in_feed ? "its target" : "the key of its topic or journal") +
           (" lacks the caller's field '" + std::string{name}) +
           "'; add it, or name it in the option `lacks_caller_fields`";
  }
  return {};
}

std::string why_unbound(const detail::route_key& key, const route_binding& bound) {
  for (const std::string_view name : key.names)
    if (!bound.has(name))
      return "the key's field '" + std::string{name} + "' must come from the pattern or the caller";
  return {};
}

std::string why_no_presence(const detail::route& route, const route_binding& bound) {
  const detail::cell* const to = detail_ref::get(route.target);
  if (route.is == detail::route::kind::socket && to && to->type().durable &&
      to->accepts(detail::event_type_of<connected>) &&
      to->accepts(detail::event_type_of<disconnected>))
    return why_unbound(route.key, bound);
  return "`presence` needs a socket to a durable actor that lists `http::connected` and "
         "`http::disconnected`";
}

}  // namespace

bool route_binding::has(std::string_view name) const {
  return has_name(parameters, name) || has_name(of_caller, name);
}

std::string why_invalid(const routes_options& options, const std::vector<std::string>& origins) {
  if (options.depth < 1 || options.depth > 100) return "depth must be from 1 to 100";
  if (!is_between(options.ping_interval, 100)) return "ping_interval must be from 100 ms to 24 h";
  if (!is_between(options.presence_timeout, 1'000))
    return "presence_timeout must be from 1 s to 24 h";
  if (options.max_lifetime.count() < 0) return "max_lifetime must not be negative";
  for (const std::string& origin : origins)
    if (std::string why = origin_policy::why_invalid(origin); !why.empty()) return why;
  return {};
}

std::string why_invalid(const detail::route& route, const route_binding& bound) {
  using kind = detail::route::kind;
  if (route.status < 200 || route.status > 299) return "its status must be from 200 to 299";
  if (!is_between(route.deadline, 1) && (route.is != kind::events || route.feed.read))
    return "its deadline must be from 1 ms to 24 h";
  if (route.is == kind::socket && !route.output)
    return "the reply to a frame cannot be an `http::response`";
  if (route.has_signed_body() && (route.is != kind::request || !route.has_body()))
    return "its group has `signed_body`, which protects only POST, PUT and PATCH; move the route "
           "to another group";
  for (const std::string& name : bound.parameters) {
    const bool selects = has_name(route.feed.key.names, name);
    // A misspelt parameter would give each client the messages of all keys.
    if (!selects && (route.is == kind::events || !why_unbound(route.feed.key, bound).empty()))
      return "the only parameter of an event stream can be the event's `key`, or its fields";
    if (!selects && route.forward && !has_name(route.fields, name))
      return "its event has no field '" + name + "'";
  }
  std::string why = why_unprotected(route, bound);
  if (why.empty() && route.feed.read) why = why_unbound(route.feed.key, bound);
  if (why.empty() && route.presence) why = why_no_presence(route, bound);
  if (why.empty()) why = detail::why_no_states(route);
  return why;
}

std::string why_misleading(const detail::route& route, const route_binding& bound) {
  if (!bound.is_authenticated) return {};
  for (const std::string_view name : settable_fields(route))
    if (is_declared_lacking(route, name) && !is_missing_in_feed(route, name))
      return "`lacks_caller_fields` names '" + std::string{name} +
             "', but the target has that field, and the option does not keep a caller from "
             "overriding it; remove it from the option, and if the client must set the field, use "
             "a group whose caller does not have it";
  return {};
}

std::optional<response> handshake_refusal(const request& asked) {
  const auto mentions = [&asked](const char* header, const char* word) {
    return detail::in_small_letters(header_in(asked, header)).find(word) != std::string::npos;
  };
  if (!mentions("upgrade", "websocket") || !mentions("connection", "upgrade") ||
      header_in(asked, "sec-websocket-version") != "13") {
    response refused = problem({426, "this route is a WebSocket", "connect with version 13"});
    refused.headers = {{"Upgrade", "websocket"}, {"Sec-WebSocket-Version", "13"}};
    return refused;
  }
  if (const std::string_view key = header_in(asked, "sec-websocket-key");
      key.size() != 24 || !key.ends_with("=="))
    return problem({400, "Sec-WebSocket-Key must be 16 bytes in base64"});
  return std::nullopt;
}

}  // namespace coppice::http
