// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/http/detail/request_traits.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <utility>

namespace coppice::http {

std::string who(const request& asked) {
  return asked.certificate.empty() ? asked.peer
                                   : asked.peer + " with the certificate of " + asked.certificate;
}

response not_allowed(const request& asked) {
  if (!asked.certificate.empty())
    return refusal(
        403, "the certificate of '" + asked.certificate + "' does not have the admin role",
        "use the certificate of a node with the admin role, or also send this node's HTTP token");
  response no =
      refusal(401, "this needs the node's HTTP token", "send Authorization: Bearer <token>");
  no.headers.emplace_back("WWW-Authenticate",
                          bearer_challenge(detail::request_traits::of(asked).has_bearer_token));
  return no;
}

audit_record refused_attempt(std::string action, const request& asked) {
  return {std::move(action),
          {},
          who(asked),
          false,
          asked.certificate.empty() ? "no valid token" : "no admin certificate and no valid token"};
}

audit_record refused_by_server(const request& asked, const response& with) {
  return {asked.method, to_utf8(detail::clipped(asked.target, 100)), who(asked), false,
          with.body.substr(0, with.body.find('\n'))};
}

}  // namespace coppice::http
