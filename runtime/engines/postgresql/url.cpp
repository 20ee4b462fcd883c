// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/url_private.hpp>

#include <coppice/runtime/config/text_private.hpp>
#include <coppice/runtime/engines/postgresql/store_private.hpp>

#include <libpq-fe.h>

#include <algorithm>
#include <map>
#include <memory>
#include <optional>

namespace coppice::detail {

namespace {

/// Discards libpq's error message, which quotes the text.
std::optional<std::map<std::string, std::string>> libpq_parameters(const std::string& text) {
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all{
      PQconninfoParse(text.c_str(), nullptr), &PQconninfoFree};
  if (!all || text.find('\0') != std::string::npos) return std::nullopt;
  std::map<std::string, std::string> given;
  for (const PQconninfoOption* one = all.get(); one->keyword; ++one)
    if (one->val) given[one->keyword] = one->val;
  return given;
}

std::string why_libpq_refuses(std::string_view url) {
  if (const std::size_t query = url.find('?'); query != std::string_view::npos)
    for (const std::string_view option : split_at(url.substr(query + 1), '&'))
      if (!libpq_parameters("postgresql:///?" + std::string{option}))
        return "has " + describe_option(url, option) +
               ", which is malformed or not a connection parameter of libpq";
  return "is not a valid PostgreSQL URL: check its brackets and separators, and write a '%' as %25";
}

}  // namespace

result<server_url> parse_postgresql_url(std::string_view text) {
  auto parsed = libpq_parameters(std::string{text});
  if (!parsed) return error{errc::invalid, why_libpq_refuses(text)};
  auto& given = *parsed;
  // libpq checks values only when it connects, and then quotes them. After an unescaped '@' or '/'
  // in a password, the host, port or database is a part of that password.
  const error misread{errc::invalid,
                      "has an invalid host or port: a port is a number from 1 to 65535, and an '@' "
                      "or '/' within a name is written as %40 or %2F"};
  server_url url{url_scheme::postgresql, given["user"], {}, given["dbname"]};
  const auto ports = split_at(given["port"], ',');
  for (const std::string_view port : ports)
    if (!port.empty() && port_number(port) == 0) return misread;
  for (const std::string_view host : split_at(given["host"], ',')) {
    if (!host.starts_with('/') && host.find('@', 1) != std::string_view::npos) return misread;
    const std::string_view port = ports[std::min(url.hosts.size(), ports.size() - 1)];
    url.hosts.push_back({std::string{host}, port_number(port)});
  }
  if (has_password(text) && url.path.find('@') != std::string::npos &&
      text.find(url.path) != std::string_view::npos)
    return misread;
  const std::vector<std::string> modes{"disable", "allow",     "prefer",
                                       "require", "verify-ca", "verify-full"};
  if (given.contains("sslmode") && std::count(modes.begin(), modes.end(), given["sslmode"]) == 0)
    return error{errc::invalid, "has an sslmode other than " + listed(modes)};
  return url;
}

}  // namespace coppice::detail
