// SPDX-License-Identifier: BSD-3-Clause
#pragma once

/// @file
/// Converts structs to and from JSON as routes do, for calls to other services. Any thread may
/// call these functions. See docs/concepts/json.md.
///
/// No other header includes this one, because many programs have functions with these names.

#include <coppice/actors/enum_names.hpp>
#include <coppice/actors/result.hpp>
#include <coppice/runtime/http/detail/json.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::http {

/// The options of `from_json`.
struct json_options {
  /// False: a member that the struct lacks is an error, at any depth.
  bool ignore_unknown_fields = true;
  /// More levels of nesting are an error, also within an ignored member. 1 to 100.
  std::uint32_t depth = 100;
};

}  // namespace coppice::http

namespace coppice::detail {
/// Parses `text`, and passes its root and `into` to `read`, which may throw `json_mistake`.
result<void> read_json_text(std::string_view text, http::json_options options, void* into,
                            void (*read)(const json_value& from, void* into));
}  // namespace coppice::detail

namespace coppice::http {

/// Converts a value to JSON as routes do. The result is one line of UTF-8. A type without a JSON
/// form is a compile error.
///
///     http::fetch request{.method = "POST", .url = url, .body = http::to_json(payment)};
template <class T>
[[nodiscard]] std::string to_json(const T& value) {
  std::string text;
  detail::write_json(text, value);
  return text;
}

/// Parses JSON into a `T`.
///
///     const result<receipt> parsed = http::from_json<receipt>(response.body);
///
/// A field may be missing only if it is a `std::optional`, or its initial value is neither zero nor
/// empty. Fails with `invalid`, and names the wrong field or the position of invalid JSON.
template <class T>
result<T> from_json(std::string_view text, json_options options = {}) {
  T value{};
  const result<void> read =
      detail::read_json_text(text, options, &value, [](const detail::json_value& from, void* into) {
        detail::read_json(from, *static_cast<T*>(into));
      });
  if (!read) return read.error();
  return result<T>{std::move(value)};
}

}  // namespace coppice::http
