// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/config/formats.hpp>

#include <coppice/runtime/base/url_private.hpp>
#include <coppice/runtime/config/text_private.hpp>

#include <arpa/inet.h>
#include <sys/un.h>

#include <algorithm>
#include <array>
#include <charconv>

namespace coppice::detail {

namespace {

constexpr std::size_t longest_name = 63;  // of a DNS label, which a certificate's name consists of
constexpr std::size_t longest_host = 253;
constexpr std::size_t longest_unix_path = sizeof(sockaddr_un::sun_path) - 1;
constexpr std::string_view unix_prefix = "unix:";

bool digit(char c) { return c >= '0' && c <= '9'; }
bool letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool control(char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; }

std::string has(char c) {
  if (control(c) || static_cast<unsigned char>(c) >= 0x80)
    return "it has a character that is not allowed";
  return std::string{"'"} + c + "' is not allowed in it";
}

// ---- names ------------------------------------------------------------------------------------

std::string check_name(std::string_view text) {
  if (text.empty()) return "it is empty";
  if (text.size() > longest_name) return "it has " + std::to_string(text.size()) + " characters";
  for (const char c : text)
    if (!letter(c) && !digit(c) && c != '-') return has(c);
  if (text.front() == '-' || text.back() == '-') return "it begins or ends with '-'";
  return {};
}

std::string check_label(std::string_view text) {
  if (text.empty()) return "it is empty";
  if (text.size() > longest_name) return "it has " + std::to_string(text.size()) + " characters";
  for (const char c : text)
    if (!letter(c) && !digit(c) && c != '-' && c != '_' && c != '.') return has(c);
  return {};
}

std::string check_free(std::string_view text) {
  return text.find('\0') == std::string_view::npos ? "" : "it has a zero byte";
}

// ---- files ------------------------------------------------------------------------------------

std::string check_path(std::string_view text) {
  if (text.find("-----BEGIN") != std::string_view::npos)
    return "holds a key or a certificate itself";
  if (text.find("://") != std::string_view::npos && has_password(text))
    return "is a URL with a password";
  if (std::any_of(text.begin(), text.end(), control)) return "has a control character";
  return {};
}

std::string check_path_per_node(std::string_view text) {
  if (std::string wrong = check_path(text); !wrong.empty()) return wrong;
  for (std::size_t open = text.find('{'); open != std::string_view::npos;
       open = text.find('{', open + 1))
    if (!text.substr(open).starts_with("{node}"))
      return "has a '{' that does not begin \"{node}\", the only thing that is replaced";
  return {};
}

// ---- addresses --------------------------------------------------------------------------------

template <class Address>
bool is_address(int family, const std::string& host) {
  Address binary;
  return ::inet_pton(family, host.c_str(), &binary) == 1;
}

std::string check_host(std::string_view host) {
  if (host.empty()) return "it has no host before the ':'";
  if (host.size() > longest_host)
    return "its host has " + std::to_string(host.size()) + " characters";
  const bool numeric =
      std::all_of(host.begin(), host.end(), [](char c) { return digit(c) || c == '.'; });
  if (numeric)
    return is_address<in_addr>(AF_INET, std::string{host})
               ? ""
               : "its host is no IPv4 address, four numbers from 0 to 255";
  const char* const what = "its host is no name of letters, digits, '-' and '.'";
  char before = '.';
  for (const char c : host) {
    if (!letter(c) && !digit(c) && c != '-' && c != '.') return what;
    if (before == '.' && (c == '.' || c == '-')) return what;
    before = c;
  }
  return before == '-' ? what : "";
}

std::string check_port(std::string_view text) {
  unsigned port = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), port);
  const bool whole = parsed.ec == std::errc{} && parsed.ptr == text.data() + text.size();
  if (!whole || port < 1 || port > 65'535 || text.front() == '0')
    return "its port is no number from 1 to 65535";
  return {};
}

/// Splits at the colon before the port; empty: there is none, or an IPv6 address without brackets.
struct split_address {
  std::string_view host, port;
  bool bracketed = false;
  std::string wrong{};
};

split_address split(std::string_view text) {
  split_address out;
  if (text.starts_with('[')) {
    const std::size_t close = text.find(']');
    if (close == std::string_view::npos) {
      out.wrong = "its '[' is not closed";
    } else if (close + 1 >= text.size() || text[close + 1] != ':') {
      out.wrong = "it has no port behind the ']'";
    } else {
      out.host = text.substr(1, close - 1);
      out.port = text.substr(close + 2);
      out.bracketed = true;
    }
    return out;
  }
  const std::size_t colon = text.rfind(':');
  if (colon == std::string_view::npos) {
    out.wrong = "it has no port";
  } else if (text.find(':') != colon) {
    out.wrong = "an IPv6 address must be in brackets, as in \"[::1]:7101\"";
  } else {
    out.host = text.substr(0, colon);
    out.port = text.substr(colon + 1);
  }
  return out;
}

std::string check_host_and_port(std::string_view text) {
  if (text.find("://") != std::string_view::npos) return "it is a URL";
  const split_address parts = split(text);
  if (!parts.wrong.empty()) return parts.wrong;
  if (parts.bracketed) {
    if (!is_address<in6_addr>(AF_INET6, std::string{parts.host}))
      return "the text in brackets is not an IPv6 address";
  } else if (std::string wrong = check_host(parts.host); !wrong.empty()) {
    return wrong;
  }
  return check_port(parts.port);
}

std::string check_listen_address(std::string_view text) {
  if (text.starts_with(unix_prefix)) {
    const std::string_view path = text.substr(unix_prefix.size());
    if (!path.starts_with('/')) return "the path of its socket does not begin with '/'";
    if (path.size() > longest_unix_path)
      return "the path of its socket has " + std::to_string(path.size()) +
             " bytes, where the system takes " + std::to_string(longest_unix_path);
    if (std::any_of(path.begin(), path.end(), control)) return "it has a control character";
    return {};
  }
  return check_host_and_port(text);
}

std::string check_peer_address(std::string_view text) {
  if (std::string wrong = check_listen_address(text); !wrong.empty()) return wrong;
  if (endpoint_of(text)->wildcard())
    return "a node may listen there (key listen), but its peers cannot reach it there";
  return {};
}

// ---- patterns ---------------------------------------------------------------------------------

std::string check_path_pattern(std::string_view text) {
  if (!text.starts_with('/')) return "it does not begin with '/'";
  if (std::any_of(text.begin(), text.end(), control)) return "it has a control character";
  for (std::size_t at = 1; at <= text.size();) {
    const std::size_t end = std::min(text.find('/', at), text.size());
    const std::string_view segment = text.substr(at, end - at);
    if (segment.empty()) return "a segment of it is empty";
    if (segment == "**" && end < text.size()) return "\"**\" may only be the last segment";
    if (segment != "**" && segment != "*" && segment.find('*') != std::string_view::npos)
      return "'*' must be a whole segment, not a part of one";
    at = end + 1;
  }
  return {};
}

std::string check_event_pattern(std::string_view text) {
  if (text.empty()) return "it is empty";
  const std::string_view exact = text == "*"            ? std::string_view{}
                                 : text.ends_with(".*") ? text.substr(0, text.size() - 2)
                                                        : text;
  if (exact.find('*') != std::string_view::npos)
    return "'*' is allowed only at the end, after a '.'";
  if (exact.empty() && text != "*") return "there is no name before the '.'";
  const auto unfit = [](char c) { return control(c) || c == ' ' || c == '"'; };
  if (std::any_of(exact.begin(), exact.end(), unfit))
    return "it has a space, a quote or a control character";
  return {};
}

// ---- secrets ----------------------------------------------------------------------------------

constexpr std::string_view env_prefix = "env:";
constexpr std::string_view file_prefix = "file:";

std::string check_secret(std::string_view text) {
  if (text.starts_with(env_prefix)) {
    const std::string_view name = text.substr(env_prefix.size());
    const auto fits = [](char c) { return letter(c) || digit(c) || c == '_'; };
    if (name.empty() || digit(name.front()) || !std::all_of(name.begin(), name.end(), fits))
      return "names no environment variable: letters, digits and '_', no digit first";
    return {};
  }
  if (text.starts_with(file_prefix)) {
    const std::string_view path = text.substr(file_prefix.size());
    if (path.empty()) return "names no file";
    return check_path(path);
  }
  return "holds the secret itself, which is not allowed in this file";
}

// ---- servers ----------------------------------------------------------------------------------

/// A cluster file is stricter than `parse_url`: it allows no password and only DNS host names.
std::string check_url(std::string_view text, bool of_broker) {
  if (std::any_of(text.begin(), text.end(), [](char c) { return control(c) || c == ' '; }))
    return "has a blank or a control character";
  if (has_password(text)) return password_in_url;
  const auto url = parse_url(text);
  // The program may list the engine itself, or use no store. Its node checks the URL.
  if (!url && url.error().code() == errc::not_found)
    return of_broker ? "is the URL of a store" : "";
  if (!url) return url.error().why()->what;
  const bool amqp = url->scheme == url_scheme::amqp || url->scheme == url_scheme::amqps;
  if (of_broker != (amqp || is_kafka_url(text)))
    return of_broker ? "is the URL of a store" : "is the URL of a broker";
  if (url->scheme == url_scheme::postgresql) return {};
  for (std::size_t i = 0; i < url->hosts.size(); ++i)
    if (const std::string wrong = check_host_and_port(url->hosts[i].text()); !wrong.empty())
      return "has an invalid server at position " + std::to_string(i + 1) + ": " + wrong;
  return {};
}

std::string check_broker_url(std::string_view text) { return check_url(text, true); }
std::string check_store_url(std::string_view text) { return check_url(text, false); }

std::string check_collector_url(std::string_view text) {
  if (std::any_of(text.begin(), text.end(), [](char c) { return control(c) || c == ' '; }))
    return "has a blank or a control character";
  const std::string_view scheme = scheme_of(text);
  if (scheme != "http" && scheme != "https") return "does not begin with http:// or https://";
  if (text.find('@') != std::string_view::npos) return "has credentials, which are not supported";
  text.remove_prefix(scheme.size() + 3);
  const std::size_t path = text.find('/');
  if (path == std::string_view::npos || path + 1 == text.size())
    return "has no path, which for OTLP is usually /v1/traces";
  const std::string server{text.substr(0, path)};
  const bool has_port = !server.ends_with(']') && server.find(':') != std::string::npos;
  const std::string wrong = check_host_and_port(has_port ? server : server + ":80");
  return wrong.empty() ? wrong : "has an invalid server: " + wrong;
}

// ---- Kafka ------------------------------------------------------------------------------------

/// Kafka's rules for the name of a topic. The key's range limits its length.
std::string check_kafka_name(std::string_view text) {
  if (text == "." || text == "..") return "Kafka does not allow this name";
  for (const char c : text)
    if (!letter(c) && !digit(c) && c != '-' && c != '_' && c != '.')
      return "it has a character that Kafka does not allow";
  return {};
}

std::string check_sasl_mechanism(std::string_view text) {
  const std::string lower = in_small_letters(text);
  if (lower != "plain" && lower != "scram-sha-256" && lower != "scram-sha-512")
    return "this mechanism is not supported";
  return lower == text ? "" : "it must be in lower case";
}

std::string check_client_property(std::string_view text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string_view::npos) return "has an entry without '='";
  const std::string_view name = text.substr(0, equals);
  if (name.empty()) return "has an entry without a name";
  if (name.starts_with(' ') || name.ends_with(' ') || text.substr(equals + 1).starts_with(' '))
    return "has an entry with a space around its name or '='";
  const auto fits = [](char c) { return letter(c) || digit(c) || c == '.' || c == '_'; };
  if (!std::all_of(name.begin(), name.end(), fits))
    return "has a name with a character other than letters, digits, '.' and '_'";
  if (std::any_of(text.begin(), text.end(), control)) return "has a control character";
  return {};
}

}  // namespace

const format free_text{
    .expected = "a text without zero bytes", .check = check_free, .quotable = false};
const format node_name{.expected = "1 to 63 letters, digits and '-', with no '-' first or last",
                       .check = check_name};
const format label{.expected = "1 to 63 letters, digits, '-', '_' and '.'", .check = check_label};
const format file_path{
    .expected = "the path of a file", .check = check_path, .quotable = false, .is_file = true};
const format file_path_per_node{.expected = "the path of a file, where {node} is the node's name",
                                .check = check_path_per_node,
                                .quotable = false,
                                .is_file = true};
const format program_path{.expected = "the path of a program, or its name to be found in PATH",
                          .check = check_path,
                          .quotable = false,
                          .is_file = true};
const format peer_address{.expected = "\"host:port\" or \"unix:/path\"",
                          .check = check_peer_address};
const format listen_address{.expected = "\"host:port\" or \"unix:/path\"",
                            .check = check_listen_address};
const format host_and_port{.expected = "\"host:port\"", .check = check_host_and_port};
const format path_pattern{
    .expected =
        "a path of actors such as \"/orders/stock\", where '*' matches any one segment "
        "and \"**\" at the end any number of them",
    .check = check_path_pattern};
const format event_pattern{
    .expected = "an event's name, a beginning of one as in \"shop.*\", or \"*\" for all",
    .check = check_event_pattern};
const format secret_reference{.expected = "where it is to be found: \"env:NAME\" or \"file:PATH\"",
                              .check = check_secret,
                              .quotable = false};

const format broker_url{.expected =
                            "\"amqp://user@host:port,host:port/vhost\" or "
                            "\"kafka://user@host:port,host:port\", or amqps:// or kafka+ssl://",
                        .check = check_broker_url,
                        .quotable = false};
const format kafka_name{.expected = "1 to 249 letters, digits, '-', '_' and '.'",
                        .check = check_kafka_name};
const format sasl_mechanism{.expected = "\"plain\", \"scram-sha-256\" or \"scram-sha-512\"",
                            .check = check_sasl_mechanism};
const format client_property{
    .expected = "\"name=value\"", .check = check_client_property, .quotable = false};
const format store_url{
    .expected = "\"etcd://host:port,host:port,...\" or \"postgresql://host:port/database\"",
    .check = check_store_url,
    .quotable = false};
const format collector_url{.expected = "\"http://host:4318/v1/traces\", or https://",
                           .check = check_collector_url,
                           .quotable = false};

bool endpoint::loopback() const {
  const bool numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  return !unix_path.empty() || host == "::1" || (numeric && host.starts_with("127."));
}

bool endpoint::wildcard() const { return host == "0.0.0.0" || host == "::"; }

std::optional<endpoint> endpoint_of(std::string_view text) {
  endpoint out;
  if (text.starts_with(unix_prefix)) {
    out.unix_path = text.substr(unix_prefix.size());
    return out;
  }
  if (!check_host_and_port(text).empty()) return std::nullopt;
  const split_address parts = split(text);
  std::from_chars(parts.port.data(), parts.port.data() + parts.port.size(), out.port);
  out.host = parts.host;
  if (parts.bracketed) {
    in6_addr binary;
    std::array<char, INET6_ADDRSTRLEN> spelled{};
    if (::inet_pton(AF_INET6, out.host.c_str(), &binary) == 1 &&
        ::inet_ntop(AF_INET6, &binary, spelled.data(), spelled.size()))
      out.host = spelled.data();
  } else {
    out.host = in_small_letters(out.host);
    if (out.host.ends_with('.')) out.host.pop_back();
    if (out.host == "localhost") out.host = "127.0.0.1";
  }
  return out;
}

secret secret_of(std::string_view text) {
  if (text.starts_with(env_prefix))
    return {secret::source::environment, std::string{text.substr(env_prefix.size())}};
  if (text.starts_with(file_prefix))
    return {secret::source::file, std::string{text.substr(file_prefix.size())}};
  return {};
}

std::string reference_to(const secret& where) {
  switch (where.from) {
    case secret::source::environment: return std::string{env_prefix} + where.of;
    case secret::source::file: return std::string{file_prefix} + where.of;
    case secret::source::none: break;
  }
  return {};
}

}  // namespace coppice::detail
