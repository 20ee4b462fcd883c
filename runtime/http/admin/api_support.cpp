// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_support_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <charconv>
#include <ranges>

namespace coppice::http {

namespace json = boost::json;

namespace {

unsigned status_of(errc code) {
  switch (code) {
    case errc::not_found:
    case errc::gone: return 404;
    case errc::invalid: return 400;
    case errc::denied: return 403;
    case errc::stopped:
    case errc::already_present:
    case errc::running: return 409;
    case errc::overloaded:
    case errc::restarting:
    case errc::parked:
    case errc::later:
    case errc::limit: return 503;
    case errc::timeout:
    case errc::expired: return 504;
    default: return 500;
  }
}

}  // namespace

json::array as_array(const std::vector<std::string>& texts) {
  json::array all;
  for (const std::string& text : texts) all.emplace_back(to_utf8(text));
  return all;
}

response as_json(const json::value& body, unsigned status) {
  return {.status = status, .body = json::serialize(body) + '\n'};
}

response refusal_of(const error& e) {
  const bool is_lasting = find_exceeded(detail::lasting_limit::request, e) ||
                          find_exceeded(detail::lasting_limit::service, e);
  return refusal(is_lasting ? 400 : status_of(e.code()),
                 e.why() ? to_string(e.why()) : std::string{name(e.code())});
}

std::optional<response> refuse_unknown_parameter(const request& asked, std::string_view known) {
  for (const auto& [name, value] : asked.query)
    if (!std::ranges::contains(known | std::views::split(' '), name,
                               [](auto word) { return std::string_view{word}; }))
      return refusal(400, "the parameter '" + detail::clipped(name, 100) + "' is unknown",
                     known.empty() ? "put it into the body" : "there are: " + std::string{known});
  return std::nullopt;
}

std::string value_of(const std::map<std::string, std::string>& query, const std::string& key) {
  const auto found = query.find(key);
  return found == query.end() ? std::string{} : found->second;
}

std::optional<std::uint64_t> number_in(const std::string& text) {
  std::uint64_t n = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), n);
  return read.ec == std::errc{} && read.ptr == text.data() + text.size() && n > 0 ? std::optional{n}
                                                                                  : std::nullopt;
}

std::optional<std::map<std::string, std::string>> texts_in(const std::string& body,
                                                           std::string& why) {
  std::map<std::string, std::string> texts;
  if (body.empty()) return texts;
  boost::system::error_code failed;
  json::parse_options strict;
  strict.max_depth = 4;
  const json::value parsed = json::parse(body, failed, {}, strict);
  if (failed || !parsed.is_object()) {
    why = failed ? "the body is not valid JSON: " + failed.message()
                 : "the body is not a JSON object";
    return std::nullopt;
  }
  for (const auto& [key, value] : parsed.get_object()) {
    if (!value.is_string()) {
      why = "'" + std::string{key} + "' is not a string: put its value in quotes";
      return std::nullopt;
    }
    texts.emplace(std::string{key}, std::string{value.get_string()});
  }
  return texts;
}

}  // namespace coppice::http
