// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/http_spans_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <array>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::http {

namespace {

/// Clients choose the method, and the names of spans must be few.
void note_method(detail::trace_span& x, std::string_view method) {
  constexpr std::array known{"GET",     "HEAD",    "POST",  "PUT",  "DELETE",
                             "CONNECT", "OPTIONS", "TRACE", "PATCH"};
  const bool is_known = std::find(known.begin(), known.end(), method) != known.end();
  x.record.name = is_known ? method : "HTTP";
  x.annotate("http.request.method", is_known ? method : "_OTHER");
}

/// The rest of a URL may contain credentials.
std::string_view server_address_in(std::string_view url) {
  if (const auto scheme = url.find("//"); scheme != std::string_view::npos)
    url.remove_prefix(scheme + 2);
  url = url.substr(0, url.find_first_of("/?#"));
  url.remove_prefix(url.rfind('@') + 1);
  return url.starts_with('[') ? url.substr(1, url.find(']') - 1) : url.substr(0, url.find(':'));
}

}  // namespace

detail::owned_span server_span(const detail::cell& listener, const request& arrived) {
  const auto header = arrived.headers.find("traceparent");
  auto caller =
      header == arrived.headers.end() ? std::nullopt : detail::parse_traceparent(header->second);
  if (caller && arrived.headers.contains("tracestate"))
    caller->state = detail::parse_tracestate(arrived.headers.at("tracestate"));
  detail::owned_span x = listener.home().traces->enter(caller, detail::span_kind::server);
  if (!x || !x->origin.sampled) return x;
  note_method(*x, arrived.method);
  x->annotate("url.path", arrived.path);
  return x;
}

void note_refused(const detail::owned_span& x, const detail::cell& listener, errc why) {
  if (x) x->fail(name(why), nullptr, &listener);
}

void trace_fetch(fetch& outgoing) {
  std::string value = detail::current_traceparent();
  if (value.empty()) return;
  detail::trace_span& x = *detail::current_span;
  x.record.kind = detail::span_kind::client;
  note_method(x, outgoing.method);
  x.annotate("server.address", server_address_in(outgoing.url));
  const auto has = [&outgoing](std::string_view header) {
    return std::any_of(outgoing.headers.begin(), outgoing.headers.end(), [header](const auto& h) {
      return detail::in_small_letters(h.first) == header;
    });
  };
  if (has("traceparent")) return;
  outgoing.headers.emplace_back("traceparent", std::move(value));
  if (x.origin.state && !has("tracestate"))
    outgoing.headers.emplace_back("tracestate", *x.origin.state);
}

void note_status(detail::trace_span* x, unsigned status, unsigned first_error) {
  if (!x) return;
  x->annotate("http.response.status_code", std::int64_t{status});
  if (status >= first_error)
    x->fail(name(errc::failed), make_cause("HTTP status " + std::to_string(status)));
}

}  // namespace coppice::http
