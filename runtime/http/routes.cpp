// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/routes.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/http/error_status_private.hpp>
#include <coppice/runtime/http/event_streams_private.hpp>
#include <coppice/runtime/http/json_document_private.hpp>
#include <coppice/runtime/http/route_table_private.hpp>
#include <coppice/runtime/queue/detail/topic_builder.hpp>

#include <algorithm>
#include <map>

#include <boost/beast/http/status.hpp>
#include <boost/json.hpp>

namespace coppice::http {

namespace {

constexpr std::size_t max_key_bytes = 256;

/// RFC 9457. `field` is an extension.
response problem(const error_status& what, std::string_view field = {}) {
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

response no_route(const request& asked, const std::string& allowed) {
  const std::string path = detail::clipped(asked.path, 256);
  if (allowed.empty()) return problem({404, "there is no " + path});
  response refused = problem({405, path + " does not support this method", "use " + allowed});
  refused.headers.emplace_back("Allow", allowed);
  return refused;
}

/// Why the route cannot work; empty if it can.
std::string why_invalid(const detail::route& route, const std::vector<std::string>& parameters) {
  if (route.json_text) {
    if (parameters.empty() || (parameters.size() == 1 && parameters.front() == route.key))
      return {};
    return "the only parameter of an event stream can be the event's `key`";
  }
  if (route.status < 200 || route.status > 299) return "its status must be from 200 to 299";
  if (route.deadline.count() < 1 || route.deadline > std::chrono::hours{24})
    return "its deadline must be from 1 ms to 24 h";
  for (const std::string& name : parameters)
    if (route.forward &&
        std::find(route.fields.begin(), route.fields.end(), name) == route.fields.end())
      return "its event has no field '" + name + "'";
  return {};
}

response wrong_field(const detail::json_mistake& wrong) {
  return problem({400, "field '" + wrong.field + "' " + wrong.what}, wrong.field);
}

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

/// Adds the values that take precedence over the body, the strongest last.
void add_url_and_headers(const detail::route& route, const request& asked,
                         const route_table::match& found, boost::json::object& fields) {
  for (const auto& [name, value] : asked.query)
    if (std::find(route.fields.begin(), route.fields.end(), name) != route.fields.end())
      fields[name] = value;
  const auto header = asked.headers.find("idempotency-key");
  // Clients add the header to any request, so it must not replace the key of the actor.
  if (header != asked.headers.end() && !route.idempotency_key.empty() &&
      !(route.idempotency_key == route.key && fields.contains(route.key))) {
    const std::string key = key_in_header(header->second);
    // An unset variable in a client must not turn deduplication off.
    if (key.empty() || key.size() > max_key_bytes)
      throw detail::json_mistake{
          std::string{route.idempotency_key},
          "comes from the header Idempotency-Key, which must have 1 to 256 bytes"};
    fields[route.idempotency_key] = key;
  }
  for (const auto& [name, value] : found.parameters) fields[name] = value;
}

/// The key whose messages an event stream gets; empty: it gets all. Throws `json_mistake`.
std::string key_of_stream(const detail::route& route, const route_table::match& found) {
  if (found.parameters.empty()) return {};
  detail::json_document input;
  input.tree().get_object()[route.key] = found.parameters.front().second;
  const detail::json_value fields = input.root();
  detail::check_key_sizes(route, fields);
  const std::optional<detail::json_value> given = fields.member(route.key);
  return given ? route.selected_key(*given) : std::string{};
}

}  // namespace

struct router::implementation {
  implementation(const routes& api, detail::cell& owner)
      : options(api.options_), all(api.all_), here(owner) {}
  ~implementation() {
    for (const auto& [number, topic] : observed) topic->set_observer(observer_name(number), {});
    streams->end_all();
  }
  implementation(const implementation&) = delete;
  implementation& operator=(const implementation&) = delete;

  std::string observer_name(std::size_t number) const {
    return here.path() + ' ' + all[number].pattern;
  }
  void add(std::size_t number);
  response open_stream(const request& asked, const route_table::match& found) const;
  void forward(const request& asked, const route_table::match& found,
               detail::route_call& call) const;

  const routes_options options;
  const std::vector<detail::route> all;
  detail::cell& here;
  route_table table;
  const std::shared_ptr<event_streams> streams = std::make_shared<event_streams>(
      options.streams, here.home().metrics.own(
                           detail::metric_kind::counter, "coppice_http_slow_streams_total",
                           "Event streams that were closed because their client fell behind.", {}));
  std::map<std::size_t, std::shared_ptr<detail::topic_context>> observed;  ///< by route
};

void router::implementation::add(std::size_t number) {
  const detail::route& route = all[number];
  const auto refuse = [&route](const std::string& why) {
    throw bad_result{
        error{errc::invalid, "route " + route.method + ' ' + route.pattern + ": " + why}};
  };
  const auto parameters = table.add(route.method, route.pattern);
  if (!parameters) refuse(parameters.error().why()->what);
  if (const std::string why = why_invalid(route, *parameters); !why.empty()) refuse(why);
  if (!route.json_text) return;
  const auto topic = detail::find_topic(here.home(), detail_ref::get(route.target));
  if (!topic) refuse("an event stream needs the ref that `children::topic` has returned");
  observed.emplace(number, topic);
  const auto key_text = parameters->empty() ? nullptr : route.key_text;
  topic->set_observer(observer_name(number), [to = streams, number, key_text,
                                              json_text = route.json_text](const void* event) {
    if (!event) return to->end(number);
    to->publish({number, key_text ? key_text(event) : ""}, [&] { return json_text(event); });
  });
}

response router::implementation::open_stream(const request& asked,
                                             const route_table::match& found) const {
  const std::size_t number = found.route.value_or(0);
  std::shared_ptr<stream> records;
  try {
    records = streams->open({number, key_of_stream(all[number], found)});
  } catch (const detail::json_mistake& wrong) {
    return wrong_field(wrong);
  }
  if (!records && is_event_source(asked)) return reconnect_later();
  if (!records) return problem({503, "too many event streams are open", "try again later"});
  // A browser reconnects after the end of a stream, but not after an error.
  if (observed.at(number)->is_feed_interrupted) records->end();
  return {.content_type = "text/event-stream",
          .headers = {{"X-Accel-Buffering", "no"}},  // or nginx holds the events back
          .records = std::move(records)};
}

void router::implementation::forward(const request& asked, const route_table::match& found,
                                     detail::route_call& call) const {
  detail::json_document input;
  const result<void> parsed = input.parse(asked.body, options.depth);
  if (!parsed || !input.tree().is_object()) {
    const bool is_too_deep = !parsed && parsed.error().code() == errc::limit;
    return call.slot.answer(problem(
        {400,
         is_too_deep
             ? "the body has more than " + std::to_string(options.depth) + " levels of nesting"
             : "the body must be a JSON object",
         parsed ? "it does not begin with '{'" : parsed.error().why()->what}));
  }
  const detail::route& route = all[found.route.value_or(0)];
  try {
    add_url_and_headers(route, asked, found, input.tree().get_object());
    route.forward(route, here, input.root(), call);
  } catch (const detail::json_mistake& wrong) {
    call.slot.answer(wrong_field(wrong));
  }
}

routes::routes(routes_options options) : options_(options) {}
routes::routes(const routes& other) = default;
routes::routes(routes&& other) noexcept = default;
routes& routes::operator=(const routes& other) = default;
routes& routes::operator=(routes&& other) noexcept = default;
routes::~routes() = default;

detail::route& routes::append(const char* method, std::string_view pattern, const ref<>& to,
                              route_options options) {
  return all_.emplace_back(
      detail::route{method, std::string{pattern}, options.status,
                    options.deadline.count() == 0 ? options_.deadline : options.deadline, to});
}

router::router(const routes& api) : impl_(std::make_unique<implementation>(api, *cell_)) {
  if (api.options_.depth < 1 || api.options_.depth > 100)
    throw bad_result{error{errc::invalid, "the routes' depth must be from 1 to 100"}};
  for (std::size_t number = 0; number < impl_->all.size(); ++number) impl_->add(number);
}

router::~router() = default;

void router::on(request asked, reply_slot<response> slot) {
  route_table::match found = impl_->table.find(asked.method, path_segments(asked));
  if (!found.route) return slot.answer(no_route(asked, found.allowed));
  if (const std::size_t limit = impl_->options.body_bytes; asked.body.size() > limit)
    return slot.answer(problem(
        {413, "the body is too large", "send at most " + std::to_string(limit) + " bytes"}));
  const detail::route& route = impl_->all[*found.route];
  if (route.json_text) return slot.answer(impl_->open_stream(asked, found));
  detail::route_call call{this, std::move(slot), route.status};
  if (route.forward) return impl_->forward(asked, found, call);
  for (auto& [name, value] : found.parameters) asked.query[std::string{name}] = std::move(value);
  const auto timeout = call.timeout(route.deadline, cell_->now());
  ask(detail_ref::make<ref<request>>(detail_ref::get(route.target)), std::move(asked), timeout)
      .then([call = std::move(call)](result<response> reply) mutable {
        if (reply) call.slot.answer(std::move(*reply));
        else call.fail(reply.error());
      });
}

}  // namespace coppice::http

namespace coppice::detail {

void route_call::succeed(std::string json) {
  json += '\n';
  slot.answer(http::response{.status = status, .body = std::move(json)});
}

std::chrono::milliseconds route_call::timeout(std::chrono::milliseconds of_route, tick now) {
  const request* const caller = detail_slot::peek(slot);
  if (!caller) return of_route;
  return std::chrono::milliseconds{std::clamp<tick>(caller->until - now, 1, of_route.count())};
}

void route_call::fail(const error& why) {
  slot.answer(http::problem(http::status_for(*router, why)));
}

void check_key_sizes(const route& of, const json_value& input) {
  for (const std::string_view name : {of.key, of.idempotency_key}) {
    const std::optional<json_value> given = name.empty() ? std::nullopt : input.member(name);
    if (!given || !given->is_text()) continue;
    if (given->text().size() > http::max_key_bytes || (given->text().empty() && name == of.key))
      given->reject("must have 1 to 256 bytes");
  }
}

}  // namespace coppice::detail
