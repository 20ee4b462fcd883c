// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/admin/api_audit_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/http/admin/api_authorisation_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

namespace coppice::http {

posted_body::posted_body(const std::string& text, std::string_view members)
    : fields_(texts_in(text, mistake_).value_or(std::map<std::string, std::string>{})) {
  const std::string known = ' ' + std::string{members} + ' ';
  std::size_t index_values = 0;
  while (fields_.contains("equal." + std::to_string(index_values + 1))) ++index_values;
  for (const auto& [name, value] : fields_) {
    const bool is_index_value =
        name.starts_with("equal.") && !name.starts_with("equal.0") &&
        number_in(name.substr(name.find('.') + 1)).value_or(index_values + 1) <= index_values;
    const bool is_known = is_index_value ? known.contains(" equal.N ")
                                         : name.find_first_of(" .") == std::string::npos &&
                                               known.contains(' ' + name + ' ');
    const std::string quoted = "the member '" + to_utf8(detail::clipped(name, 100)) + "' is ";
    require(is_known, quoted + "unknown; this route has: " + std::string{members});
    // The first page begins after the empty key.
    require(!value.empty() || is_index_value || name == "after" || name == "prefix",
            quoted + "empty");
  }
}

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

audited_response audited_response::unconfirmed(attempt what, const std::string& why) {
  return {std::move(what), why,
          as_json({{"error", to_utf8(why)},
                   {"hint", R"(to do it anyway, add "confirm":"true")"},
                   {"needs_confirmation", true}},
                  409)};
}

audited_response audited_response::unrecorded_step(response reply) {
  return audited_response{std::move(reply)};
}

response serve_audited(audited_route* route, std::string_view members, node_view& node,
                       const api::audit& tell, const request& asked) {
  posted_body body{asked.body, members};
  audited_response served = route(node, body);
  if (served.record_) {
    served.record_->peer = who(asked);
    tell(*served.record_);
  }
  return std::move(served.reply_);
}

}  // namespace coppice::http
