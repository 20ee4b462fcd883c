// SPDX-License-Identifier: BSD-3-Clause
// Routes whose target is an index.
#include <coppice/runtime/durable/index.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/http/routes/index_values_private.hpp>
#include <coppice/runtime/http/routes/json_document_private.hpp>

namespace coppice::detail {

struct index_route {
  std::vector<index_field> fields;
  std::vector<std::string> parameters{};
};

namespace {

index_value index_value_in(const json_value& given, const index_field& field) {
  using kind = index_field::kind;
  if (field.is_optional &&
      (given.is_null() || (field.is != kind::text && given.is_text() && given.text() == "null")))
    return std::nullopt;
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

json_type_source parameter_type(index_field::kind of) {
  using kind = index_field::kind;
  if (of == kind::boolean) return &json_type_of<bool, false>;
  if (of == kind::text) return &json_type_of<std::string, false>;
  if (of == kind::time) return &json_type_of<std::chrono::sys_seconds, false>;
  if (of == kind::single || of == kind::real) return &json_type_of<double, false>;
  return &json_type_of<std::int64_t, false>;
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
  if constexpr (std::same_as<Query, find_keys>)
    if (const auto after = input.member("after")) query.after = after->text();
  ask_for_route(self, asker, std::move(query), call);
}

template <class Query>
void describe_query(route& into, const index_address& of) {
  const auto made = std::make_shared<index_route>(index_route{of.fields, {"after", "limit"}});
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
                         {"limit", &json_type_of<std::uint32_t, false>}};
  for (std::size_t i = 2; i < into.fields.size(); ++i)
    into.further_inputs.push_back({into.fields[i], parameter_type(of.fields[(i - 2) / 3].is)});
  into.output = &json_type_of<typename Query::reply, false>;
  into.queried = made;
  into.forward = &forward_as_query<Query>;
}

}  // namespace

result<index_value> index_value_from_text(const std::string& text, const index_field& field) try {
  json_document document;
  document.tree().emplace_string() = text;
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
