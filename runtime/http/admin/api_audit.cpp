// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_audit_private.hpp>

#include <coppice/runtime/http/admin/api_authorisation_private.hpp>

namespace coppice::http {

posted_body::posted_body(const std::string& text)
    : fields_(texts_in(text, mistake_).value_or(std::map<std::string, std::string>{})) {}

void posted_body::require(bool holds, std::string_view mistake) {
  if (!holds && mistake_.empty()) mistake_ = mistake;
}

audited_response audited_response::done(attempt what, response reply) {
  return {std::move(what), "done", std::move(reply)};
}

audited_response audited_response::failed(attempt what, const error& why) {
  return {std::move(what), why.message(), refusal_of(why)};
}

audited_response audited_response::refused(attempt what, const posted_body& body,
                                           std::string_view example) {
  return {std::move(what), body.mistake(), refusal(400, body.mistake(), example)};
}

audited_response audited_response::unrecorded_step(response reply) {
  return audited_response{std::move(reply)};
}

response serve_audited(audited_route* route, node_view& node, const api::audit& tell,
                       const request& asked) {
  posted_body body{asked.body};
  audited_response served = route(node, body);
  if (served.record_) {
    served.record_->peer = who(asked);
    tell(*served.record_);
  }
  return std::move(served.reply_);
}

}  // namespace coppice::http
