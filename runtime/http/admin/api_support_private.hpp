// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>
#include <coppice/runtime/http/http.hpp>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <boost/json.hpp>

/// How the routes of the admin API read requests and write responses.
namespace coppice::http {

boost::json::array as_array(const std::vector<std::string>& texts);
response as_json(const boost::json::value& body, unsigned status = 200);
response refusal_of(const error& e);

/// Empty if the key is absent.
std::string value_of(const std::map<std::string, std::string>& query, const std::string& key);
/// A 400 if the query has a parameter that `known` does not list, separated by spaces.
std::optional<response> refuse_unknown_parameter(const request& asked, std::string_view known);
/// None unless the text is a positive number.
std::optional<std::uint64_t> number_in(const std::string& text);
/// A POST's body as an object of strings. None: it is something else, and `why` has a sentence.
std::optional<std::map<std::string, std::string>> texts_in(const std::string& body,
                                                           std::string& why);

}  // namespace coppice::http
