// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/dial_private.hpp>

#include <coppice/runtime/engines/postgresql/store_private.hpp>

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace coppice::store::pg {

namespace {

constexpr std::chrono::seconds default_connect_timeout{3};

result<libpq_connection> dial_with(decltype(&PQconnectdbParams) connect, const server_options& to,
                                   const server_address& only) {
  // libpq would quote a malformed URL with its password. Any other text is a database name.
  if (to.url.find("://") != std::string::npos || to.url.find('=') != std::string::npos)
    if (const auto url = detail::parse_postgresql_url(to.url); !url)
      return failure("store.url " + url.error().why()->what);
  std::string password;
  if (to.password.from != secret::source::none) {
    auto known = resolve(to.password);
    if (!known) return failure(known.error().why()->what);
    password = std::move(*known);
  }
  std::vector<const char*> names, values;
  const auto set = [&](const char* name, const char* value) {
    if (*value == '\0') return;
    names.push_back(name);
    values.push_back(value);
  };
  const std::string timeout_ms = std::to_string(reply_timeout.count()),
                    connect_seconds = std::to_string(default_connect_timeout.count());
  // The URL overrides the options before `dbname`, and is overridden by those after it.
  set("target_session_attrs", "read-write");
  set("application_name", "coppice");
  set("connect_timeout", connect_seconds.c_str());
  set("tcp_user_timeout", timeout_ms.c_str());
  set("keepalives_idle", connect_seconds.c_str());
  set("keepalives_interval", connect_seconds.c_str());
  if (!to.ca.empty()) set("sslmode", "verify-full");
  set("dbname", to.url.c_str());
  set("host", only.host.c_str());
  set("port", only.port.c_str());
  set("hostaddr", only.ip.c_str());
  set("password", password.c_str());
  set("sslrootcert", to.ca.c_str());
  set("sslcert", to.certificate.c_str());
  set("sslkey", to.key.c_str());
  names.push_back(nullptr);
  values.push_back(nullptr);
  libpq_connection made{connect(names.data(), values.data(), 1)};
  if (PQstatus(made.get()) == CONNECTION_BAD) return failure(one_line(PQerrorMessage(made.get())));
  return made;
}

/// Empty for a Unix socket, and for a name that does not resolve.
std::vector<std::string> ips_of(const std::string& host) {
  constexpr std::size_t max_ips = 16;
  if (host.empty() || host.starts_with('/') || host.starts_with('@')) return {};
  addrinfo wanted{}, *found = nullptr;
  wanted.ai_socktype = SOCK_STREAM;
  if (::getaddrinfo(host.c_str(), nullptr, &wanted, &found) != 0) return {};
  const std::unique_ptr<addrinfo, decltype(&freeaddrinfo)> owner{found, &freeaddrinfo};
  std::vector<std::string> ips;
  for (; found && ips.size() < max_ips; found = found->ai_next)
    if (std::array<char, NI_MAXHOST> text{};
        ::getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0,
                      NI_NUMERICHOST) == 0)
      ips.emplace_back(text.data());
  return ips;
}

}  // namespace

std::string one_line(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

bool may_fail_over(const server_options& to) {
  const auto url = detail::parse_postgresql_url(to.url);
  // With `require_standby`, a single host is a proxy or a name for the current primary.
  return url && (url->hosts.size() > 1 || to.require_standby) &&
         to.url.find("hostaddr") == std::string::npos;
}

std::vector<server_address> addresses_of(const server_options& to) {
  const auto url = detail::parse_postgresql_url(to.url);
  if (!url || url->hosts.empty()) return {server_address{}};
  std::vector<server_address> all;
  for (const detail::url_host& host : url->hosts) {
    std::string port;
    // A URL without ports gives libpq a list of empty ones, which does not suit a single host.
    if (host.port != 0) port = std::to_string(host.port);
    else if (url->hosts.size() > 1 && to.url.find("://") != std::string::npos) port = "5432";
    const std::vector<std::string> ips = ips_of(host.name);
    if (ips.empty()) all.push_back({host.name, port});
    for (const std::string& ip : ips) all.push_back({host.name, port, ip});
  }
  return all;
}

result<libpq_connection> dial(const server_options& to) {
  return dial_with(&PQconnectdbParams, to, {});
}

result<libpq_connection> start_dialling(const server_options& to, const server_address& only) {
  return dial_with(&PQconnectStartParams, to, only);
}

std::chrono::seconds connect_timeout_of(PGconn* begun) {
  constexpr std::chrono::seconds shortest{2}, longest{600};
  const std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)> all{PQconninfo(begun),
                                                                         &PQconninfoFree};
  for (const PQconninfoOption* one = all.get(); one && one->keyword; ++one) {
    if (!one->val || std::string_view{one->keyword} != "connect_timeout") continue;
    const std::chrono::seconds given{std::strtol(one->val, nullptr, 10)};
    return given.count() > 0 ? std::clamp(given, shortest, longest) : longest;
  }
  return default_connect_timeout;
}

}  // namespace coppice::store::pg
