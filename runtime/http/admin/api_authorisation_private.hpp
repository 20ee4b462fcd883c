// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>

#include <string>

/// How the admin API and the dashboard name a client, and refuse one that is not authorised.
namespace coppice::http {

/// For the audit: where a request comes from, and by whose certificate.
std::string who(const request& asked);
response not_allowed(const request& asked);
audit_record refused_attempt(std::string action, const request& asked);
/// For `server_options::on_refused`.
audit_record refused_by_server(const request& asked, const response& with);

}  // namespace coppice::http
