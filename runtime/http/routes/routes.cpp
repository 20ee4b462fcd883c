// SPDX-License-Identifier: BSD-3-Clause
// Declaring routes and groups. router.cpp serves them.
#include <coppice/runtime/http/routes.hpp>

#include <memory>
#include <string>
#include <utility>

namespace coppice::http {

routes::routes(routes_options options) : options_(options) {}
routes::routes(const routes& other)
    : options_(other.options_),
      own_(other.own_ ? std::make_shared<detail::route_list>(*other.own_) : nullptr),
      parent_(other.parent_),
      check_(other.check_) {}
routes::routes(routes&& other) noexcept = default;
routes& routes::operator=(const routes& other) {
  if (this != &other) *this = routes{other};
  return *this;
}
routes& routes::operator=(routes&& other) noexcept = default;
routes::~routes() = default;

detail::route_list& routes::list() {
  if (!check_) {
    if (!own_) own_ = std::make_shared<detail::route_list>();
    return *own_;
  }
  if (const auto parent = parent_.lock()) return *parent;
  throw bad_result{error{errc::invalid,
                         "a route group is used after its `routes` were destroyed or assigned to; "
                         "add the group's routes before that"}};
}

route_group routes::add_group(detail::route_authentication check, group_options options) {
  check.signed_body = options.signed_body;
  check.query_fields = options.query_fields;
  list().has_groups = true;
  route_group made{options_};
  made.parent_ = own_;
  made.check_ = std::make_shared<const detail::route_authentication>(std::move(check));
  return made;
}

detail::route& routes::append(const char* method, std::string_view pattern, const ref<>& to,
                              route_options options, detail::route::kind is) {
  detail::route& made = list().all.emplace_back(
      detail::route{method, std::string{pattern}, options.status,
                    options.deadline.count() == 0 ? options_.deadline : options.deadline,
                    options.is_public, std::string{options.lacks_caller_fields},
                    options.ignore_unknown_fields, options.presence, to, is});
  made.with_state = options.with_state;
  made.group = check_;
  return made;
}

void routes::allow_origin(std::string origin) { list().origins.push_back(std::move(origin)); }

void routes::disable_in(const detail::mode_flag& degraded, std::string_view method,
                        std::string_view pattern) {
  for (detail::route& route : list().all)
    if (route.method == method && route.pattern == pattern)
      return route.disabled_in.push_back(degraded);
  throw bad_result{error{errc::invalid, "disable_in: there is no route " + std::string{method} +
                                            ' ' + std::string{pattern} + "; add it first"}};
}

void routes::describe(std::string_view pattern, route_options options) {
  append("GET", pattern, {}, options, detail::route::kind::description);
}

}  // namespace coppice::http
