// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/origin_policy_private.hpp>

#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace coppice::http {

namespace {

/// RFC 6454, 6.2.
std::string without_default_port(std::string_view origin) {
  if ((origin.starts_with("https://") && origin.ends_with(":443")) ||
      (origin.starts_with("http://") && origin.ends_with(":80")))
    origin = origin.substr(0, origin.rfind(':'));
  return std::string{origin};
}

/// A request in plain HTTP can come from a page of either scheme, because a proxy may have ended
/// TLS. `X-Forwarded-Proto` needs no trust, because it can only make the check stricter.
bool is_own_origin(const std::string& origin, const request& asked) {
  const bool is_https =
      asked.is_encrypted ||
      detail::in_small_letters(header_in(asked, "x-forwarded-proto")).starts_with("https");
  const std::string scheme = is_https ? "https" : origin.substr(0, origin.find("://"));
  return without_default_port(origin) ==
         without_default_port(scheme + "://" + detail::in_small_letters(header_in(asked, "host")));
}

bool is_temporary_error(const response& sent) { return sent.status >= 503; }

void share_with(const std::string& origin, response& shared) {
  // A browser refuses a response that has this header twice.
  const auto names_origin = [](const auto& header) {
    return detail::in_small_letters(header.first) == "access-control-allow-origin";
  };
  if (std::ranges::any_of(shared.headers, names_origin)) return;
  shared.headers.insert(shared.headers.end(),
                        {{"Access-Control-Allow-Origin", origin},
                         {"Access-Control-Allow-Credentials", "true"},
                         {"Access-Control-Expose-Headers",
                          shared.status == 401 ? "Retry-After, WWW-Authenticate" : "Retry-After"}});
}

}  // namespace

origin_policy::origin_policy(const std::vector<std::string>& allowed) {
  for (const std::string& origin : allowed) allowed_.insert(without_default_port(origin));
}

std::string origin_policy::why_invalid(const std::string& origin) {
  const std::size_t at = origin.find("://");
  if (at != std::string::npos && origin.find_first_of("/*", at + 3) == std::string::npos &&
      origin == detail::in_small_letters(origin))
    return {};
  return "origin '" + origin +
         "' must be written like https://app.example.com, in small letters and without a path";
}

void origin_policy::merge(const origin_policy& other) {
  allowed_.insert(other.allowed_.begin(), other.allowed_.end());
}

bool origin_policy::allows(std::string_view origin) const {
  return !origin.empty() && allowed_.contains(without_default_port(origin));
}

bool origin_policy::trusts(const request& asked) const {
  const std::string_view origin = header_in(asked, "origin");
  // Under `Referrer-Policy: no-referrer`, a form hides its origin even from its own service (Fetch
  // standard, "append a request Origin header"). No page can set a header that begins with `Sec-`.
  if (origin == "null") return header_in(asked, "sec-fetch-site") == "same-origin";
  return origin.empty() || allows(origin) || is_own_origin(detail::in_small_letters(origin), asked);
}

response origin_policy::preflight(const detail::request_traits& asked, std::string methods) {
  return {.status = 204,
          .headers = {{"Access-Control-Allow-Methods", std::move(methods)},
                      {"Access-Control-Allow-Headers", asked.preflight_headers},
                      {"Access-Control-Max-Age", "600"}}};
}

response origin_policy::finish(const detail::request_traits& asked, response with) const {
  if (asked.is_event_source && is_temporary_error(with))
    with = {.content_type = "text/event-stream", .body = ": the service is busy\nretry: 3000\n\n"};
  if (allows(asked.origin)) share_with(asked.origin, with);
  // Also without an Origin, or a cache would give that response to a page which cannot read it.
  if (!allowed_.empty()) with.headers.emplace_back("Vary", "Origin");
  return with;
}

response origin_policy::finish_refusal(const detail::request_traits& asked, response refused,
                                       bool speaks_for_handler) const {
  if (!is_temporary_error(refused) || asked.origin.empty())
    return finish(asked, std::move(refused));
  // A handler may do CORS itself. The request to reconnect reveals nothing, so any page may
  // read it.
  if (asked.is_event_source)
    return origin_policy{std::vector{asked.origin}}.finish(asked, std::move(refused));
  // A page sees a failed preflight as a network error, but can read the refusal of its request.
  if (speaks_for_handler && !asked.preflight_method.empty() && allows(asked.origin))
    refused = preflight(asked, asked.preflight_method);
  return finish(asked, std::move(refused));
}

}  // namespace coppice::http
