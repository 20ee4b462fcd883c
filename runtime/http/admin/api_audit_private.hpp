// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/admin/api_support_private.hpp>
#include <coppice/runtime/http/api.hpp>

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

/// The POST routes of the admin API. Each returns its response together with its audit record.
namespace coppice::http {

/// The fields of a POST's body, and the first mistake that was found in it.
class posted_body {
 public:
  /// `members`: the known ones, separated by spaces. An unknown or empty one is a mistake, because
  /// without it the request might apply to more than its client meant.
  posted_body(const std::string& text, std::string_view members);

  /// Empty if the field is absent.
  std::string operator[](const std::string& name) const { return value_of(fields_, name); }
  const std::map<std::string, std::string>& fields() const noexcept { return fields_; }

  bool is_confirmed() const { return (*this)["confirm"] == "true"; }

  void require(bool holds, std::string_view mistake);
  /// Empty if there is none.
  const std::string& mistake() const noexcept { return mistake_; }

 private:
  std::string mistake_;
  std::map<std::string, std::string> fields_;
};

class audited_response {
 public:
  /// The fields of the same names in `audit_record`.
  struct attempt {
    std::string action, target;
  };

  audited_response(attempt what, std::string outcome, response reply)
      : record_{{std::move(what.action), std::move(what.target), {}, true, std::move(outcome)}},
        reply_(std::move(reply)) {}

  static audited_response done(attempt what, response reply);
  static audited_response failed(attempt what, const error& why);
  /// Status 400 for the body's mistake. `example` is a correct body.
  static audited_response refused(attempt what, const posted_body& body, std::string_view example);
  /// Status 409, for a request that the operator has to confirm.
  static audited_response unconfirmed(attempt what, const std::string& why);
  /// Only for a step of a long operation that has changed nothing. Its last step has a record.
  static audited_response unrecorded_step(response reply);

 private:
  friend response serve_audited(audited_response (*route)(node_view&, posted_body&),
                                std::string_view members, node_view& node, const api::audit& tell,
                                const request& asked);

  explicit audited_response(response reply) : reply_(std::move(reply)) {}

  std::optional<audit_record> record_;
  response reply_;
};

using audited_route = audited_response(node_view& node, posted_body& body);

/// The caller has authorised the request.
response serve_audited(audited_route* route, std::string_view members, node_view& node,
                       const api::audit& tell, const request& asked);

}  // namespace coppice::http
