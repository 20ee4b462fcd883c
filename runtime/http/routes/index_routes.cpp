// SPDX-License-Identifier: BSD-3-Clause
// Routes whose target is an index.
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/routes/index_routes_private.hpp>
#include <coppice/runtime/http/routes/index_values_private.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

#include <algorithm>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace coppice::detail {

struct index_route {
  std::vector<index_field> fields;
  std::vector<std::string> parameters{};
  bool returns_keys = false;  ///< and not their number
  json_type_source state = nullptr;  ///< null: it has no JSON form
};

namespace {

index_value index_value_in(const json_value& given, const index_field& field) {
  using kind = index_field::kind;
  if (field.is_optional &&
      (given.is_null() || (field.is != kind::text && given.is_text() && given.text() == "null")))
    return std::nullopt;
  if (field.enum_type) {
    // A bound may lie outside the enum's range, as it may without names.
    enum_table names = *field.enum_type().enumerators;
    names.max = std::max<std::uint64_t>(names.max, INT64_MAX);
    if (names.max == INT64_MAX) names.min = INT64_MIN;
    const std::uint64_t bits = given.enumerator(names);
    return names.min < 0 ? index_value{static_cast<std::int64_t>(bits)} : index_value{bits};
  }
  const auto as = [&given](auto x) -> index_value {
    read_json(given, x);
    return x;
  };
  switch (field.is) {
    case kind::boolean: return given.boolean();
    case kind::text: return given.text();
    case kind::single: return as(float{});
    case kind::real: return as(double{});
    case kind::time: return as(std::chrono::sys_time<std::chrono::nanoseconds>{});
    case kind::duration:
      return index_access::from_bytes(field.from_count(given.integer(INT64_MIN, INT64_MAX)));
    case kind::integer: break;
  }
  return given.is_text() && !given.text().starts_with('-') ? as(std::uint64_t{})
                                                           : as(std::int64_t{});
}

json_type_source parameter_type(const index_field& field) {
  using kind = index_field::kind;
  if (field.enum_type) return field.enum_type;
  const kind of = field.is;
  if (of == kind::boolean) return &json_type_of<bool, false>;
  if (of == kind::text) return &json_type_of<std::string, false>;
  if (of == kind::time) return &json_type_of<std::chrono::sys_seconds, false>;
  if (of == kind::single || of == kind::real) return &json_type_of<double, false>;
  return &json_type_of<std::int64_t, false>;
}

std::string json_of_page(const state_page& page) {
  std::string json = "{";
  json_list members{json};
  write_json(members.member("keys"), page.keys);
  write_json(members.member("next"), page.next);
  json_list states{members.member("states") += '['};
  for (const std::string& state : page.states) states.element() += state;
  json += "]}";
  return json;
}

void ask_for_states(const route& self, cell& asker, find_keys query, route_call& call) {
  const auto timeout = call.ask_timeout(self.deadline, asker.now());
  detail_asked::make<find_states>(asker, detail_ref::get(self.target), {std::move(query)},
                                  timeout.count())
      .then([call = std::move(call)](const result<state_page>& page) mutable {
        if (page) call.succeed(json_of_page(*page));
        else call.fail(page.error());
      });
}

template <class Query>
void forward_as_query(const route& self, cell& asker, const json_value& input, route_call& call) {
  input.allow_only(self.fields);
  Query query;
  std::string open_field;  // the first one without a value
  for (const index_field& field : self.queried->fields) {
    const std::string name{field.name}, lower = name + ".from", upper = name + ".to";
    const auto equal = input.member(name), from = input.member(lower), to = input.member(upper);
    if (!open_field.empty() && (equal || from || to))
      input.reject_member(open_field, "is missing; the index needs it before '" + name + "'");
    if (equal && (from || to)) equal->reject("cannot have both a value and a range");
    if (from) query.from = index_value_in(*from, field);
    if (to) query.to = index_value_in(*to, field);
    if (equal) query.equal.push_back(index_value_in(*equal, field));
    else if (open_field.empty()) open_field = name;
  }
  if (const auto limit = input.member("limit")) read_json(*limit, query.limit);
  if constexpr (std::same_as<Query, find_keys>) {
    if (const auto after = input.member("after")) query.after = after->text();
    if (returned_state(self)) return ask_for_states(self, asker, std::move(query), call);
  }
  ask_for_route(self, asker, std::move(query), call);
}

template <class Query>
void describe_query(route& into, const index_address& of) {
  const auto made = std::make_shared<index_route>(
      index_route{of.fields, {"after", "limit"}, std::same_as<Query, find_keys>, of.state_json});
  for (const index_field& field : of.fields) {
    if (field.name.empty() || field.name == "after" || field.name == "limit")
      throw bad_result{error{errc::invalid, "route GET " + into.pattern +
                                                ": the fields of its index need names other than "
                                                "`after` and `limit`"}};
    for (const char* const suffix : {"", ".from", ".to"})
      made->parameters.push_back(std::string{field.name} + suffix);
  }
  into.fields.assign(made->parameters.begin(), made->parameters.end());
  into.further_inputs = {{"after", &json_type_of<std::string, false>},
                         {"limit", &json_limit_type<Query::max_limit>}};
  for (std::size_t i = 2; i < into.fields.size(); ++i)
    into.further_inputs.push_back({into.fields[i], parameter_type(of.fields[(i - 2) / 3])});
  into.output = &json_type_of<typename Query::reply, false>;
  into.queried = made;
  into.forward = &forward_as_query<Query>;
}

}  // namespace

json_type_source returned_state(const route& of) {
  return of.with_state && of.queried && of.queried->returns_keys ? of.queried->state : nullptr;
}

std::string why_no_states(const route& of) {
  if (!of.with_state || returned_state(of)) return {};
  if (!of.queried || !of.queried->returns_keys)
    return "`with_state` needs a route that gets the keys of an index; remove the option";
  return "`with_state` needs a state with a JSON form; declare its structs at namespace scope, and "
         "without variants, bytes or floating-point times";
}

result<index_value> index_value_from_text(const std::string& text, const index_field& field) try {
  const json_document document{text};
  return index_value_in(document.root(), field);
} catch (const json_mistake& mistake) {
  return error{errc::invalid,
               "the value for the field '" + std::string{field.name} + "' " + mistake.what};
}

}  // namespace coppice::detail

namespace coppice::http {

void routes::get(std::string_view pattern, const index_ref& of, route_options options) {
  detail::describe_query<find_keys>(append("GET", pattern, of, options), of);
}

void routes::count(std::string_view pattern, const index_ref& of, route_options options) {
  detail::describe_query<count_keys>(append("GET", pattern, of, options), of);
}

}  // namespace coppice::http
