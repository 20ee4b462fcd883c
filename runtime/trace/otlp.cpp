// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/otlp_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <charconv>
#include <utility>

#include <boost/json.hpp>

namespace coppice::detail {

namespace {

namespace json = boost::json;

constexpr int otlp_status_error = 2;

json::object otlp_value(std::string_view text) { return {{"stringValue", http::to_utf8(text)}}; }
/// The protocol writes 64-bit integers as strings.
json::object otlp_value(std::int64_t number) { return {{"intValue", std::to_string(number)}}; }
json::object otlp_value(std::chrono::nanoseconds time) {
  return {{"doubleValue", std::chrono::duration<double>(time).count()}};
}

template <class T>
void add_attribute(json::array& to, std::string_view key, const T& value) {
  to.push_back(json::object{{"key", key}, {"value", otlp_value(value)}});
}

std::string unix_nanoseconds(std::chrono::system_clock::time_point at) {
  return std::to_string(at.time_since_epoch() / std::chrono::nanoseconds{1});
}

json::array attributes_of(const span_record& x) {
  json::array all;
  add_attribute(all, "coppice.actor.path", x.actor);
  if (!x.actor_class.empty()) add_attribute(all, "coppice.actor.class", x.actor_class);
  add_attribute(all, "coppice.wait_seconds", x.wait);
  if (x.commit.count() > 0) add_attribute(all, "coppice.commit_seconds", x.commit);
  add_attribute(all, "coppice.outcome", x.outcome);
  if (x.has_failed()) add_attribute(all, "error.type", x.outcome);
  for (const span_attribute& a : x.attributes)
    std::visit([&all, &a](const auto& value) { add_attribute(all, a.key, value); }, a.value);
  return all;
}

json::object otlp_span(const span_record& x) {
  json::object span{{"traceId", hex_of(x.trace)},
                    {"spanId", hex_of(x.id)},
                    {"name", http::to_utf8(x.name)},
                    {"kind", static_cast<int>(x.kind)},
                    {"startTimeUnixNano", unix_nanoseconds(x.start)},
                    {"endTimeUnixNano", unix_nanoseconds(x.start + x.duration)}};
  span["attributes"] = attributes_of(x);
  if (x.parent != 0) span["parentSpanId"] = hex_of(x.parent);
  if (x.has_failed())
    span["status"] = json::object{{"code", otlp_status_error}, {"message", http::to_utf8(x.cause)}};
  return span;
}

}  // namespace

std::string to_otlp(std::span<const span_record> spans, const span_source& source) {
  json::array about, all;
  add_attribute(about, "service.name", source.service);
  add_attribute(about, "service.namespace", source.cluster);
  add_attribute(about, "service.instance.id", source.node);
  for (const span_record& x : spans) all.push_back(otlp_span(x));
  json::object scope, resource, request;
  scope["scope"] = json::object{{"name", "coppice"}, {"version", COPPICE_VERSION}};
  scope["spans"] = std::move(all);
  resource["resource"].emplace_object()["attributes"] = std::move(about);
  resource["scopeSpans"].emplace_array().push_back(std::move(scope));
  request["resourceSpans"].emplace_array().push_back(std::move(resource));
  return json::serialize(request);
}

std::uint64_t rejected_spans(std::string_view response) {
  boost::system::error_code failed;
  const json::value parsed = json::parse(response, failed);
  const json::value* const count = parsed.find_pointer("/partialSuccess/rejectedSpans", failed);
  if (!count) return 0;
  if (!count->is_string()) return count->to_number<std::uint64_t>(failed);
  const json::string& digits = count->get_string();
  std::uint64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

}  // namespace coppice::detail
