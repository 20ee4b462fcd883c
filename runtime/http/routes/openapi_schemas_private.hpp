// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/detail/json_type.hpp>

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <boost/json.hpp>

namespace coppice::http {

boost::json::object with_member(std::string_view name, boost::json::value value);
/// Joins the letters and digits of the text's words with underscores.
std::string identifier_in(std::string_view text);
/// Extends the name until `taken` lacks it, and adds it there.
std::string unique_name(std::set<std::string>& taken, std::string name);

enum class json_use : std::uint8_t { request, reply };

/// Describes types as OpenAPI 3.0 schemas. Pure.
///
/// Each struct, and each enum with names, is one component. A struct gets a second one with the
/// suffix `_input` only if both requests and replies have it, and their schemas differ.
class openapi_schemas {
 public:
  /// Call it for all types of replies before the first schema is made.
  void expect_in_reply(detail::json_type_source source);

  boost::json::object of(detail::json_type_source source, json_use use);
  boost::json::object of_members(const std::vector<detail::json_member>& all, json_use use);
  /// What the schemas made so far refer to, by name.
  const boost::json::object& components() const noexcept { return components_; }

 private:
  boost::json::object reference_to(const detail::json_type& type, json_use use);

  boost::json::object components_;
  std::set<const void*> in_replies_;  ///< identities
  /// By the type's identity and the preferred name, which two types may share.
  std::map<std::pair<const void*, std::string>, std::string> names_;
  std::set<std::string> taken_;
};

}  // namespace coppice::http
