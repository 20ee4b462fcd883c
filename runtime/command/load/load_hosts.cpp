// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/quoting_private.hpp>
#include <coppice/runtime/command/load/load_hosts.hpp>
#include <coppice/runtime/command/load/load_request.hpp>
#include <coppice/runtime/config/formats.hpp>

#include <arpa/inet.h>

#include <array>
#include <memory>
#include <optional>

#include <curl/curl.h>

namespace coppice::command::load {

namespace {

struct url_parts {
  std::string scheme;
  std::string host;  ///< in lower case; IPv6 in canonical form, without brackets
  std::string zone;  ///< of an IPv6 address
};

std::string canonical_host(std::string host) {
  host = detail::in_small_letters(host);
  if (!host.starts_with('[')) return host;
  in6_addr binary{};
  std::array<char, INET6_ADDRSTRLEN> text{};
  if (::inet_pton(AF_INET6, host.substr(1, host.size() - 2).c_str(), &binary) != 1) return host;
  return ::inet_ntop(AF_INET6, &binary, text.data(), text.size());
}

result<url_parts> parse_with_curl(const std::string& url) {
  const std::unique_ptr<CURLU, decltype(&curl_url_cleanup)> parsed{curl_url(), &curl_url_cleanup};
  const CURLUcode code = curl_url_set(parsed.get(), CURLUPART_URL, url.c_str(), 0);
  if (code != CURLUE_OK) return error{errc::invalid, curl_url_strerror(code)};
  const auto part = [&parsed](CURLUPart which) {
    char* value = nullptr;
    if (curl_url_get(parsed.get(), which, &value, 0) != CURLUE_OK) return std::string{};
    std::string copy = value;
    curl_free(value);
    return copy;
  };
  return url_parts{part(CURLUPART_SCHEME), canonical_host(part(CURLUPART_HOST)),
                   part(CURLUPART_ZONEID)};
}

bool is_loopback_host(const std::string& host) {
  in_addr binary{};
  if (::inet_pton(AF_INET, host.c_str(), &binary) == 1) return host.starts_with("127.");
  return host == "localhost" || host == "::1";
}

/// The cluster file does not distinguish `example.org.` from `example.org`.
std::string without_root_dot(std::string host) {
  if (host.ends_with('.')) host.pop_back();
  return host;
}

/// The host as `check` sees it in a URL. Empty if `text` is more than a host.
std::optional<std::string> bare_host(const std::string& text) {
  if (text.find_first_of("/@?#*{") != std::string::npos) return std::nullopt;
  const bool has_colon = text.find(':') != std::string::npos;
  const bool bracketed = text.starts_with('[') && text.ends_with(']');
  const auto parts =
      parse_with_curl("http://" + (has_colon && !bracketed ? '[' + text + ']' : text) + ":80/");
  if (!parts || parts->host.empty() || parts->host.starts_with('[')) return std::nullopt;
  return without_root_dot(parts->host);
}

}  // namespace

void allowed_hosts::add_cluster(const cluster_config& config) {
  for (const node_config& node : config.nodes) {
    for (const std::string& address : {node.address, node.listen, node.http}) {
      const auto at = coppice::detail::endpoint_of(address);
      if (!at || at->wildcard()) continue;
      if (const auto host = bare_host(at->host)) hosts_.insert(*host);
    }
  }
}

result<void> allowed_hosts::add(const std::string& host) {
  const auto bare = bare_host(host);
  if (!bare)
    return error{errc::invalid, "--allow: '" + host +
                                    "' is not a host; give one name or IP address, without a "
                                    "scheme or port"};
  hosts_.insert(*bare);
  return {};
}

result<void> allowed_hosts::check(const std::string& url) const {
  const auto refuse = [&url](const std::string& why) {
    return error{errc::invalid, "URL '" + url + "': " + why};
  };
  const auto first = parse_with_curl(with_number(url, 1));
  if (!first) return refuse(first.error().why()->what + "; write it like http://127.0.0.1:8080/");
  if (first->scheme != "http" && first->scheme != "https")
    return refuse("the scheme is not supported; use http:// or https://");
  // Neither digits nor `{n}` delimit the parts of a URL. If the unexpanded URL has a valid port
  // and no `{n}` in its host, all requests therefore go to that host and port.
  const auto parts = parse_with_curl(url);
  if (!parts || (parts->host + parts->zone).find('{') != std::string::npos)
    return refuse("{n} is not allowed in the host or port; give one URL for each server");
  if (is_loopback_host(parts->host) || hosts_.contains(without_root_dot(parts->host))) return {};
  return refuse("the host " + parts->host +
                " is neither loopback nor in the cluster file; if you operate it, add --allow " +
                parts->host);
}

bool has_host(const std::string& url, const std::string& host) {
  const auto parts = parse_with_curl(url);
  const auto bare = bare_host(host);
  if (!parts || !bare) return false;
  return without_root_dot(parts->host) == *bare ||
         (is_loopback_host(parts->host) && is_loopback_host(*bare));
}

}  // namespace coppice::command::load
