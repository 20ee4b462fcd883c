// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/error_status_private.hpp>

#include <coppice/actors/detail/cause_kind.hpp>
#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/actors/detail/lasting_limit_private.hpp>
#include <coppice/actors/failure_kind.hpp>
#include <coppice/actors/log.hpp>
#include <coppice/runtime/http/message_private.hpp>

#include <random>

namespace coppice::http {

namespace {

constexpr std::string_view disabled_header = "Coppice-Disabled";

unsigned status_of_kind(failure_kind kind) noexcept {
  switch (kind) {
    case failure_kind::not_found: return 404;
    case failure_kind::conflict: return 409;
    case failure_kind::forbidden: return 403;
    case failure_kind::unauthenticated: return 401;
    case failure_kind::unspecified: break;
  }
  return 400;
}

}  // namespace

response error_status::complete(response with) const {
  if (status == 401) with.headers.emplace_back("WWW-Authenticate", bearer_challenge(had_token));
  if (status == 503) with.headers.emplace_back("Retry-After", "1");
  return with;
}

error_status no_memory_for_response(bool is_read) {
  return {is_read ? 503U : 500U, "the node has too little memory for this response",
          is_read ? "try again later" : "the request was executed"};
}

response mark_disabled(response refused) {
  refused.headers.emplace_back(disabled_header, "true");
  return refused;
}

unsigned reported_status(const response& sent) {
  if (sent.status == 503)
    for (const auto& header : sent.headers)
      if (header.first == disabled_header) return route_disabled;
  return sent.status;
}

error_status status_for(const actor_base& reporter, const error& why) {
  const errc code = why.code();
  if (code == errc::failed)
    return {status_of_kind(failure_kind_of(why)),
            why.why() ? why.why()->what : "the request was refused"};
  if (detail::is_invalid_request(why))
    return {find_cause(detail::cause_kind::reused_key, why.why()) ? 422U : 400U, why.why()->what};
  if (const cause* const limit = find_exceeded(detail::lasting_limit::request, why)) {
    log(reporter, log_level::warning, "a request exceeds a limit", {{"why", why}});
    return {400, limit->what};
  }
  if (code == errc::timeout || code == errc::expired) return {504, "there was no answer in time"};
  if (code == errc::quarantined && why.why()) {
    log(reporter, log_level::warning, "a request is quarantined", {{"why", why}});
    const cause* refusal = why.why().get();  // its causes are for operators
    while (!refusal->where.empty() && refusal->because) refusal = refusal->because.get();
    return {why.not_executed() ? 503U : 500U, refusal->what};
  }
  // These codes indicate a bug in the service, so a retry would not help.
  const bool is_wrong = code == errc::unknown_event || code == errc::gone || code == errc::denied ||
                        code == errc::cycle || find_exceeded(detail::lasting_limit::service, why);
  // Only the code is used, so an error that a handler forwards keeps its status.
  if (error{code}.not_executed() && !is_wrong)
    return {503, "the service is busy", "try again in a moment"};
  std::string number;
  detail::append_hex(number, std::random_device{}(), 8);
  log(reporter, log_level::error, "a request has failed", {{"number", number}, {"why", why}});
  return {500, "the service has failed",
          "the operator can find the cause in the log under the number " + number};
}

}  // namespace coppice::http
