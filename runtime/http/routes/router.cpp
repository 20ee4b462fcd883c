// SPDX-License-Identifier: BSD-3-Clause
// Serves the routes that routes.cpp declares.
#include <coppice/runtime/http/routes.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/origin_policy_private.hpp>
#include <coppice/runtime/http/origin_registry_private.hpp>
#include <coppice/runtime/http/routes/live_clients_private.hpp>
#include <coppice/runtime/http/routes/openapi_private.hpp>
#include <coppice/runtime/http/routes/route_call_private.hpp>
#include <coppice/runtime/http/routes/route_table_private.hpp>

#include <map>
#include <memory>

namespace coppice::http {

namespace {

response no_route(const request& asked, const std::string& allowed) {
  const std::string path = detail::clipped(asked.path, 256);
  if (allowed.empty()) return problem({404, "there is no " + path});
  response refused = problem({405, path + " does not support this method", "use " + allowed});
  refused.headers.emplace_back("Allow", allowed);
  return refused;
}

}  // namespace

struct router::implementation {
  using kind = detail::route::kind;
  /// A request that has found its route.
  struct matched {
    std::size_t route;
    request asked;
    detail::bound_fields bound;
    detail::route_call call;
  };

  implementation(const routes& given, const router& self, detail::cell& owner)
      : options(given.options_),
        api(given.own_ ? *given.own_ : detail::route_list{}),
        here(owner),
        clients(self, owner, options, api.all) {}

  void add(const router& self, std::size_t number);
  const detail::route_authentication& authentication_for(const detail::route& route);
  std::optional<response> refusal_of(const matched& x) const;
  void authenticate(matched x);
  void serve(matched& x);

  const routes_options options;
  const detail::route_list api;
  const std::shared_ptr<const origin_policy> origins = std::make_shared<origin_policy>(api.origins);
  /// This router's copies of the groups' checks, which may have state. Other routers run in
/// parallel.
  std::map<const detail::route_authentication*, detail::route_authentication> group_checks;
  detail::cell& here;
  route_table table;
  std::vector<route_binding> bindings;
  std::string description;  ///< empty until it is requested
  live_clients clients;
};

const detail::route_authentication& router::implementation::authentication_for(
    const detail::route& route) {
  if (!route.group) return api.authentication;
  return group_checks.try_emplace(route.group.get(), *route.group).first->second;
}

void router::implementation::add(const router& self, std::size_t number) {
  const detail::route& route = api.all[number];
  const std::string name = "route " + route.method + ' ' + route.pattern;
  const auto refuse = [&name](const std::string& why) {
    throw bad_result{error{errc::invalid, name + ": " + why}};
  };
  const auto parameters = table.add(route.method, route.pattern);
  if (!parameters) refuse(parameters.error().why()->what);
  const detail::route_authentication& authentication = authentication_for(route);
  if (api.has_groups && !authentication.check && !route.is_public)
    refuse(
        "it has no check, although there are route groups; add it to a group, or declare it public "
        "with `is_public`");
  route_binding bound{*parameters, {}, authentication.check && !route.is_public};
  if (bound.is_authenticated) bound.of_caller = authentication.fields;
  bound.rejects_contradictions = bound.is_authenticated && !authentication.has_caller;
  if (const std::string why = why_invalid(route, bound); !why.empty()) refuse(why);
  if (const std::string why = why_misleading(route, bound); !why.empty()) {
    if (route.group) refuse(why);
    // Programs of release 0.4 start with this mistake.
    log(self, log_level::warning, name + ": " + why);
  }
  if (!clients.add_route(number, bound))
    refuse(
        "an event stream needs the ref that `children::topic`, `children::channel` or "
        "`journal_reader` has returned");
  bindings.push_back(std::move(bound));
}

std::optional<response> router::implementation::refusal_of(const matched& x) const {
  const bool is_socket = api.all[x.route].is == kind::socket;
  if (const std::size_t limit = options.body_bytes; x.asked.body.size() > limit)
    return problem(
        {413, "the body is too large", "send at most " + std::to_string(limit) + " bytes"});
  // Without asking first, a browser sends its cookies with the forms and sockets of any page.
  if ((is_socket || bindings[x.route].is_authenticated) && !origins->trusts(x.asked))
    return problem({403, "the request's Origin is not allowed",
                    x.call.traits.origin == "null"
                        ? "the browser has hidden it; check the page's Referrer-Policy and sandbox"
                        : "the service must list it with `allow_origin`"});
  return is_socket ? handshake_refusal(x.asked) : std::nullopt;
}

void router::implementation::authenticate(matched x) {
  const auto timeout = x.call.ask_timeout(api.all[x.route].deadline, here.now());
  const detail::route_authentication& authentication = authentication_for(api.all[x.route]);
  x.call.caller_fields = authentication.fields;
  const auto waiting = std::make_shared<matched>(std::move(x));
  authentication.check(
      here, waiting->asked, timeout.count(), [this, waiting](result<detail::bound_fields> caller) {
        if (!caller) return waiting->call.fail(caller.error());
        waiting->bound.insert(waiting->bound.end(), caller->begin(), caller->end());
        serve(*waiting);
      });
}

void router::implementation::serve(matched& x) {
  const detail::route& route = api.all[x.route];
  for (const detail::mode_flag& degraded : route.disabled_in)
    if (degraded)
      return x.call.respond(mark_disabled(problem(
          {503, "this route is disabled while the service is degraded", "try again later"})));
  if (route.is == kind::description) {
    if (description.empty()) description = openapi_of(here.path(), api.all, bindings);
    return x.call.succeed(description);
  }
  if (route.is != kind::request)
    return clients.open(x.route, x.asked, std::move(x.bound), std::move(x.call));
  if (route.forward)
    return forward_input(
        route, here,
        {x.asked.body, &x.asked, x.bound, options.depth, bindings[x.route].rejects_contradictions},
        x.call);

  if (route.has_signed_body()) x.asked.query.clear();
  for (auto& [name, value] : x.bound) x.asked.query[std::string{name}] = std::move(value);
  const auto timeout = x.call.ask_timeout(route.deadline, here.now());
  detail_asked::make<request>(here, detail_ref::get(route.target), std::move(x.asked),
                              timeout.count())
      .then([call = std::move(x.call)](result<response> reply) mutable {
        if (reply) call.respond(std::move(*reply));
        else call.fail(reply.error());
      });
}

router::router(const routes& api) : impl_(std::make_unique<implementation>(api, *this, *cell_)) {
  if (const std::string why = why_invalid(impl_->options, impl_->api.origins); !why.empty())
    throw bad_result{error{errc::invalid, "the routes' " + why}};
  for (std::size_t number = 0; number < impl_->api.all.size(); ++number) impl_->add(*this, number);
  detail::origin_registry::of(*cell_).publish(cell_->path(), impl_->origins);
}

router::~router() = default;

void router::on(request asked, reply_slot<response> slot) {
  const detail::route_list& api = impl_->api;
  detail::route_call call{*this, std::move(slot), impl_->origins.get(),
                          detail::request_traits::of(asked)};
  call.is_read = is_read_method(asked.method);
  route_table::match found = impl_->table.find(asked.method, path_segments(asked));
  if (asked.method == "OPTIONS" && impl_->origins->allows(call.traits.origin))
    return call.respond(origin_policy::preflight(call.traits, found.allowed));
  if (!found.route) return call.respond(no_route(asked, found.allowed));

  const detail::route& route = api.all[*found.route];
  call.status = route.status;
  if (route.is != detail::route::kind::events) call.traits.is_event_source = false;
  implementation::matched x{*found.route, std::move(asked), std::move(found.parameters),
                            std::move(call)};
  if (auto refused = impl_->refusal_of(x)) x.call.respond(std::move(*refused));
  else if (impl_->bindings[x.route].is_authenticated) impl_->authenticate(std::move(x));
  else impl_->serve(x);
}

void router::on(const detail::client_notice& notice) { impl_->clients.on(notice); }

task<> router::stopping(const exit_reason& why) {
  constexpr milliseconds longest{2'000}, interval{5};
  if (!why.clean()) co_return;
  impl_->clients.close_all();
  for (milliseconds waited{0}; waited < longest && !impl_->clients.is_settled();
       waited += interval) {
    auto waiting = pause(interval);
    co_await waiting;
  }
}

}  // namespace coppice::http

namespace coppice::detail {

dispatch_result dispatch_to_router(void* object, node* x, cell& here) {
  return http::router::events<handlers>::dispatch<http::router>(object, x, here);
}

}  // namespace coppice::detail
