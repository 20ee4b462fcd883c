// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/postgresql/dial_private.hpp>

#include <coppice/runtime/engines/postgresql/store_private.hpp>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <string_view>
#include <utility>

namespace coppice::store::pg {

namespace {

constexpr std::chrono::seconds default_connect_timeout{3};
constexpr std::size_t max_application_name = 63;

using option_list = std::unique_ptr<PQconninfoOption, decltype(&PQconninfoFree)>;

/// Empty if the option is not set.
std::string option_in(const option_list& all, std::string_view name) {
  for (const PQconninfoOption* one = all.get(); one && one->keyword; ++one)
    if (one->val && one->keyword == name) return one->val;
  return {};
}

std::string sslmode_in(const std::string& url) {
  return option_in({PQconninfoParse(url.c_str(), nullptr), &PQconninfoFree}, "sslmode");
}

/// libpq merges a URL with its service file and the environment only when it begins a connection.
/// An invalid option ends that attempt before any lookup or socket.
option_list effective_options(const std::string& url) {
  const std::array<const char*, 3> names{"dbname", "sslmode"}, values{url.c_str(), "invalid"};
  const libpq_connection refused{PQconnectStartParams(names.data(), values.data(), 1)};
  return {PQconninfo(refused.get()), &PQconninfoFree};
}

}  // namespace

result<libpq_connection> start_dialling(const server_options& to, const server_address& only) {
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
  const std::string application = ("coppice/" + to.cluster).substr(0, max_application_name);
  // The URL overrides the options before `dbname`, and is overridden by those after it.
  set("application_name", application.c_str());
  set("connect_timeout", connect_seconds.c_str());
  set("tcp_user_timeout", timeout_ms.c_str());
  set("keepalives_idle", connect_seconds.c_str());
  set("keepalives_interval", connect_seconds.c_str());
  set("dbname", to.url.c_str());
  // libpq judges a server's role by what it hears at login, which a pooler repeats from its cache.
  set("target_session_attrs", "any");
  if (!to.ca.empty()) {
    set("sslmode", sslmode_in(to.url) == "verify-ca" ? "verify-ca" : "verify-full");
    set("gssencmode", "disable");  // libpq would prefer it to TLS
    // Since libpq 16, this name stands for the system's authorities.
    set("sslrootcert", to.ca == "system" ? "./system" : to.ca.c_str());
  }
  set("host", only.host.c_str());
  set("port", only.port.c_str());
  set("hostaddr", only.ip.c_str());
  set("password", password.c_str());
  set("sslcert", to.certificate.c_str());
  set("sslkey", to.key.c_str());
  names.push_back(nullptr);
  values.push_back(nullptr);
  libpq_connection made{PQconnectStartParams(names.data(), values.data(), 1)};
  if (PQstatus(made.get()) == CONNECTION_BAD) return failure(one_line(PQerrorMessage(made.get())));
  return made;
}

std::string one_line(std::string text) {
  while (text.ends_with('\n')) text.pop_back();
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

bool server_address::needs_lookup() const {
  if (!ip.empty() || host.empty() || host.starts_with('/') || host.starts_with('@')) return false;
  in6_addr parsed{};
  return ::inet_pton(AF_INET, host.c_str(), &parsed) != 1 &&
         ::inet_pton(AF_INET6, host.c_str(), &parsed) != 1;
}

std::vector<server_address> hosts_of(const server_options& to) {
  const option_list options = effective_options(to.url);
  const server_address lists{option_in(options, "host"), option_in(options, "port"),
                             option_in(options, "hostaddr")};
  const auto hosts = detail::split_at(lists.host.empty() ? lists.ip : lists.host, ','),
             ports = detail::split_at(lists.port, ','), ips = detail::split_at(lists.ip, ',');
  if ((ports.size() != 1 && ports.size() != hosts.size()) ||
      (!lists.ip.empty() && ips.size() != hosts.size()))
    return {server_address{}};  // libpq says what is wrong
  if (hosts.size() == 1) return {lists};
  std::vector<server_address> all(hosts.size());
  for (std::size_t i = 0; i < all.size(); ++i) {
    // An empty member would leave the whole list in place.
    const std::string_view port = ports[ports.size() == 1 ? 0 : i];
    all[i].port = port.empty() ? "5432" : port;
    const std::string_view ip = lists.ip.empty() ? "" : ips[i];
    all[i].host = hosts[i].empty() ? ip : hosts[i];
    all[i].ip = ip;
    if (ip.empty() && !lists.ip.empty() && !all[i].needs_lookup()) all[i].ip = all[i].host;
  }
  return all;
}

bool requires_standby(const server_options& to) {
  return to.require_standby ? *to.require_standby : hosts_of(to).size() > 1;
}

std::string sslmode_advice(const server_options& to) {
  const std::string mode = sslmode_in(to.url);
  if (to.ca.empty() || mode.empty() || mode.starts_with("verify-") ||
      !detail::parse_postgresql_url(to.url))
    return {};
  return " (store.ca overrides sslmode=" + mode +
         " in the URL, so the server needs a certificate from that authority for the URL's host; "
         "use sslmode=verify-ca if only the host name is wrong, or remove store.ca to verify "
         "nothing)";
}

std::chrono::seconds connect_timeout_of(PGconn* begun) {
  constexpr std::chrono::seconds shortest{2}, longest{600};
  const std::string text = option_in({PQconninfo(begun), &PQconninfoFree}, "connect_timeout");
  const std::chrono::seconds given{std::strtol(text.c_str(), nullptr, 10)};
  return given.count() > 0 ? std::clamp(given, shortest, longest) : longest;
}

}  // namespace coppice::store::pg
