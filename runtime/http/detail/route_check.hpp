// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/portable_integer.hpp>
#include <coppice/runtime/http/detail/route.hpp>

#include <cstdint>
#include <exception>
#include <functional>
#include <string>
#include <type_traits>
#include <utility>

/// Erases the types of a check and of its caller. `Caller` is void for a check without a caller.
namespace coppice::detail {

template <class Field>
std::string text_of_caller_field(const Field& x) {
  static_assert(
      std::is_same_v<Field, std::string> || std::is_integral_v<Field> || std::is_enum_v<Field>,
      "coppice: the fields of a caller must be strings, integers, enums or bools");
  std::string text;
  if constexpr (std::is_same_v<Field, std::string>) text = x;
  // Always the number: the text can become a key, which must not change when an enum gets names.
  else if constexpr (std::is_enum_v<Field>) text = std::to_string(detail::portable_number(x));
  else write_json(text, x);
  return text;
}

template <class Caller>
result<bound_fields> fields_of_caller(const result<Caller>& caller) {
  if (!caller) return caller.error();
  bound_fields all;
  if constexpr (!std::is_void_v<Caller>)
    with_fields(*caller, [&](const auto&... each) {
      (all.emplace_back(json_names<Caller>[all.size()], detail::text_of_caller_field(each)), ...);
    });
  return all;
}

/// A crash would end all of the router's sockets, and log a message that may hold the credentials.
template <class Check>
result<bound_fields> checked_caller(const Check& check, const http::request& asked) try {
  return detail::fields_of_caller(check(asked));
} catch (const std::exception&) {
  return error{errc::crashed,
               "the function given to `authenticate` or `group` has thrown an exception"};
}

template <class Caller>
route_authentication authentication_of(decltype(route_authentication::check) check) {
  if constexpr (std::is_void_v<Caller>) return {.check = std::move(check), .has_caller = false};
  else return {json_names<Caller>, std::move(check)};
}

template <class Caller>
route_authentication check_by_function(std::function<result<Caller>(const http::request&)> check) {
  return authentication_of<Caller>(
      [check = std::move(check)](cell&, const http::request& asked, std::int64_t,
                                 const auto& then) { then(detail::checked_caller(check, asked)); });
}

template <class Caller, class E>
route_authentication check_by_actor(const ref<E>& checker) {
  using reply = std::conditional_t<std::is_void_v<Caller>, done, Caller>;
  return authentication_of<Caller>(
      [checker](cell& asker, const http::request& asked, std::int64_t ms, auto then) {
        detail_asked::make<E>(asker, detail_ref::get(checker), E{asked}, ms)
            .then([then = std::move(then)](const result<reply>& caller) {
              then(detail::fields_of_caller(caller));
            });
      });
}

}  // namespace coppice::detail
