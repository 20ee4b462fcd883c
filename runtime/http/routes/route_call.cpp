// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes/route_call_private.hpp>

#include <coppice/actors/detail/core.hpp>
#include <coppice/actors/detail/mailbox_reserve_private.hpp>
#include <coppice/actors/detail/memory_pressure.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/routes/field_sources_private.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <boost/beast/http/status.hpp>

#include <algorithm>

namespace coppice::http {

response problem(const error_status& what, std::string_view field) {
  const auto title =
      boost::beast::http::obsolete_reason(boost::beast::http::int_to_status(what.status));
  std::string body = R"({"title":)";
  detail::append_json_text(body, {title.data(), title.size()});
  body += R"(,"status":)" + std::to_string(what.status) + R"(,"detail":)";
  detail::append_json_text(body, what.message + (what.hint.empty() ? "" : "; ") + what.hint);
  if (!field.empty()) detail::append_json_text(body += R"(,"field":)", field);
  return what.complete(
      {.status = what.status, .content_type = "application/problem+json", .body = body + "}\n"});
}

void forward_input(const detail::route& to, detail::cell& asker, const route_input& from,
                   detail::route_call& call) {
  detail::json_document input;
  input.ignores_unknown_fields = to.ignore_unknown_fields;
  const result<void> parsed = input.parse(from.body, from.max_depth);
  if (!parsed || !input.is_object()) {
    const bool is_too_deep = !parsed && parsed.error().code() == errc::limit;
    return call.respond(problem(
        {400,
         is_too_deep
             ? "the body has more than " + std::to_string(from.max_depth) + " levels of nesting"
             : "the body must be a JSON object",
         parsed ? "it does not begin with '{'" : parsed.error().why()->what}));
  }
  try {
    if (from.asked && from.rejects_contradictions) reject_contradictions(to, *from.asked, input);
    if (from.asked && !to.has_signed_body()) {
      if (to.group && !to.is_public && !to.group->query_fields && !from.asked->body.empty())
        reject_query_fields(to, *from.asked, from.bound, input);
      add_query_and_headers(to, *from.asked, input);
      call.key = key_beside_event(to, *from.asked);
    }
    for (const auto& [name, value] : from.bound)
      if (std::ranges::count(to.fields, name) > 0) input.set_member(name, value);
    to.forward(to, asker, input.root(), call);
  } catch (const detail::json_mistake& wrong) {
    call.reject(wrong, to.fields);
  }
}

std::vector<std::string> bound_key_parts(const detail::route_key& key,
                                         const detail::bound_fields& bound) {
  if (key.names.empty()) return {};
  detail::json_document input;
  for (const auto& [name, value] : bound) input.set_member(name, value);
  const detail::json_value fields = input.root();
  detail::check_key_sizes(key, {}, fields);
  std::vector<std::string> all = key.parts_in(key, fields), selected;
  for (std::size_t i = 0; i < all.size(); ++i)
    if (fields.member(key.names[i])) selected.push_back(std::move(all[i]));
  return selected;
}

}  // namespace coppice::http

namespace coppice::detail {

bool route::has_signed_body() const noexcept { return group && group->signed_body && !is_public; }

std::vector<json_member> route::inputs() const {
  std::vector<json_member> all = key.event ? key.event().parts : std::vector<json_member>{};
  all.insert(all.end(), further_inputs.begin(), further_inputs.end());
  return all;
}

read_json_members route::members_in(const json_value& input,
                                    std::span<const std::string_view> names) const {
  return {input, names, !has_body(), idempotency_key, key.names};
}

void assign_names(std::vector<std::string_view>& to, const std::string_view* first,
                  std::size_t count) {
  to.assign(first, first + count);
}

route_call::route_call(const actor_base& of, reply_slot<http::response> reply,
                       const http::origin_policy* allowed, request_traits asked)
    : router(&of), slot(std::move(reply)), origins(allowed), traits(std::move(asked)) {}
route_call::route_call(const actor_base& of) : router(&of) {}
route_call::route_call(route_call&& other) noexcept = default;
route_call& route_call::operator=(route_call&& other) noexcept = default;
route_call::~route_call() = default;

void route_call::respond(http::response with, const cause_ptr& why) {
  if (!slot) return to_socket(with, why);
  // A busy listener counts its responses late, while their handlers keep making more.
  if (with.body.size() >= large_reply_bytes && !with.records &&
      cell_of::get(*router).home().reserve->lacks_memory(backlog_kib_under_pressure,
                                                         in_kib(with.body.size()))) {
    auto afterwards = std::move(with.afterwards);
    with = http::problem(http::no_memory_for_response(is_read));
    with.afterwards = std::move(afterwards);
  }
  slot->answer(origins->finish(traits, std::move(with)));
}

void route_call::succeed(std::string json) {
  json += '\n';
  respond({.status = status, .body = std::move(json)});
}

std::chrono::milliseconds route_call::ask_timeout(std::chrono::milliseconds of_route, tick now) {
  const request* const caller = slot ? detail_slot::peek(*slot) : nullptr;
  if (!caller) return of_route;
  return std::chrono::milliseconds{std::clamp<tick>(caller->until - now, 1, of_route.count())};
}

void route_call::fail(const error& why) {
  http::error_status told = http::status_for(*router, why);
  told.had_token = traits.has_bearer_token;
  respond(http::problem(told), why.why());
}

void route_call::reject(const json_mistake& wrong, std::span<const std::string_view> fields) {
  http::error_status told{400, "field '" + wrong.field + "' " + wrong.what};
  if (std::ranges::count(caller_fields, wrong.field) > 0 &&
      std::ranges::count(fields, wrong.field) > 0)
    told.hint = "its value came from the authenticated caller, which overrides the request";
  respond(http::problem(told, wrong.field));
}

void check_key_sizes(const route_key& key, std::string_view idempotency_key,
                     const json_value& input) {
  const auto check = [&input](std::string_view name, std::size_t fewest) {
    const std::optional<json_value> given = input.member(name);
    if (given && given->is_text() &&
        (given->text().size() > max_actor_key_bytes || given->text().size() < fewest))
      given->reject("must have 1 to 256 bytes");
  };
  for (const std::string_view name : key.names) check(name, 1);
  if (!idempotency_key.empty()) check(idempotency_key, 0);
  if (key.names.size() > 1 && joined_key(key.parts_in(key, input)).size() > max_actor_key_bytes)
    input.reject_member(key.names.back(), "is too long; the whole key may have 256 bytes");
}

std::string key_in_input(const route_key& key, const json_value& input) {
  for (const std::string_view name : key.names)
    if (!input.member(name)) input.reject_member(name, "is missing");
  check_key_sizes(key, {}, input);
  return key.names.empty() ? "0" : joined_key(key.parts_in(key, input));
}

}  // namespace coppice::detail
