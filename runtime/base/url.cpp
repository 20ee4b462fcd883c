// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/url_private.hpp>

#include <coppice/runtime/base/engine_private.hpp>
#include <coppice/runtime/base/quoting_private.hpp>

#include <algorithm>
#include <charconv>

namespace coppice::detail {

namespace {

constexpr std::size_t nowhere = std::string_view::npos;
constexpr std::size_t longest_vhost = 255;  // a short string of AMQP 0-9-1

error bad_url(std::string reason) { return {errc::invalid, std::move(reason)}; }

bool contains(std::string_view text, std::string_view part) { return text.find(part) != nowhere; }

/// RFC 3986, 2.1. A '%' that starts no escape is kept, because a name may contain one unescaped.
std::string percent_decoded(std::string_view text) {
  std::string out;
  for (std::size_t i = 0; i < text.size(); ++i) {
    unsigned char byte = 0;
    const char* const digits = text.data() + i + 1;
    if (text[i] == '%' && i + 2 < text.size() &&
        std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
      out += static_cast<char>(byte);
      i += 2;
    } else {
      out += text[i];
    }
  }
  return out;
}

/// The offset after "scheme://"; 0 if the text does not start with a scheme.
std::size_t after_scheme(std::string_view text) {
  const std::size_t end =
      in_small_letters(text).find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789+-.");
  return end != nowhere && text.substr(end).starts_with("://") ? end + 3 : 0;
}

/// The offset of the value of the first option whose name suggests a secret.
std::size_t secret_option_at(std::string_view url) {
  std::size_t begin = 0;
  for (std::size_t i = 0; i < url.size(); ++i) {
    if (contains("?&;/", url.substr(i, 1))) begin = i + 1;
    const bool escaped = in_small_letters(url.substr(i, 3)) == "%3d";
    if (url[i] != '=' && !escaped) continue;
    const std::string name = in_small_letters(percent_decoded(url.substr(begin, i - begin)));
    begin = i + 1;
    if (name == "passfile") continue;
    for (const char* word : {"pass", "pwd", "secret", "token", "_key"})
      if (contains(name, word)) return i + (escaped ? 3 : 1);
  }
  return nowhere;
}

/// The offset of the first port that is not a number: a password, if its '@' was left out.
std::size_t bad_port_at(std::string_view url, std::size_t from) {
  for (std::size_t i = from; i < url.size() && url[i] != '/' && url[i] != '?'; ++i) {
    if (url[i] == '[' && url.find(']', i) != nowhere) i = url.find(']', i);
    if (url[i] != ':') continue;
    const std::string_view port = url.substr(i + 1, url.find_first_of(",/?", i) - i - 1);
    if (!port.empty() && port_number(port) == 0) return i + 1;
  }
  return nowhere;
}

/// Whether the only '@' is in the option `user` of a PostgreSQL URL, as Azure's user names have it.
bool has_at_only_in_user_option(std::string_view url) {
  const std::size_t at = url.find('@'), begin = after_scheme(url), query = url.find('?');
  if (!url.starts_with("postgres") || at == nowhere || at != url.rfind('@') || query > at)
    return false;
  return url.find('/', begin) < query && bad_port_at(url, begin) == nowhere &&
         url.substr(url.find_last_of("?&", at) + 1).starts_with("user=");
}

result<url_host> parse_host(std::string_view text, std::uint16_t default_port) {
  std::string_view name = text.substr(0, text.find(':')), port = text.substr(name.size());
  if (text.starts_with('[')) {
    const std::size_t close = text.find(']');
    if (close == nowhere) return bad_url("its '[' is not closed");
    name = text.substr(1, close - 1);
    port = text.substr(close + 1);
    if (!contains(name, ":")) return bad_url("only an IPv6 address is written in brackets");
  } else if (port.find(':', 1) != nowhere) {
    return bad_url("an IPv6 address must be in brackets, as in \"[::1]:2379\"");
  }
  url_host host{percent_decoded(name), default_port};
  if (name.empty()) return bad_url("it has no host name");
  if (host.name.find_first_of(text.starts_with('[') ? "@/?#[]" : "@/?#[]:") != nowhere)
    return bad_url("its host name has a reserved character");
  if (port.empty()) return host;
  host.port = port.starts_with(':') ? port_number(port.substr(1)) : std::uint16_t{0};
  if (host.port == 0) return bad_url("its port is not a number from 1 to 65535");
  return host;
}

result<void> parse_hosts(std::string_view list, server_url& into) {
  std::uint16_t default_port = 0;
  if (into.scheme == url_scheme::amqp) default_port = 5'672;
  if (into.scheme == url_scheme::amqps) default_port = 5'671;
  if (into.scheme == url_scheme::kafka || into.scheme == url_scheme::kafka_ssl)
    default_port = 9'092;
  if (list.ends_with(',')) list.remove_suffix(1);
  for (const std::string_view text : split_at(list, ',')) {
    auto host = parse_host(text, default_port);
    if (!host)
      return bad_url("has an invalid server at position " + std::to_string(into.hosts.size() + 1) +
                     ": " + host.error().why()->what);
    into.hosts.push_back(std::move(*host));
  }
  return {};
}

result<server_url> parse_etcd_or_amqp(std::string_view text, url_scheme scheme) {
  if (has_password(text)) return bad_url(password_in_url);
  if (percent_decoded(text).find('\0') != nowhere) return bad_url("has a zero byte");
  const bool etcd = scheme == url_scheme::etcd;
  std::string_view rest = text.substr(after_scheme(text));
  // A '?' that no '=' follows belongs to a name.
  if (const std::size_t query = rest.find('?'); rest.find('=', query) != nowhere)
    return bad_url("has " + describe_option(text, rest.substr(query + 1)) + ", but " +
                   (etcd ? "etcd" : "AMQP") +
                   " URLs take no options: remove it, or write a '?' in a name as %3F");
  server_url url{scheme};
  // A virtual host may contain an '@', and an etcd user name a '/'.
  if (const std::size_t at = rest.rfind('@', etcd ? nowhere : rest.find('/')); at != nowhere) {
    if (contains(rest.substr(0, at), ":")) return bad_url(password_in_url);
    url.user = percent_decoded(rest.substr(0, at));
    rest.remove_prefix(at + 1);
  }
  const std::size_t slash = rest.find('/');
  if (slash != nowhere) url.path = percent_decoded(rest.substr(slash + 1));
  if (auto parsed = parse_hosts(rest.substr(0, slash), url); !parsed) return parsed.error();
  if (etcd && !url.path.empty())
    return bad_url("has a path, but etcd URLs take none: the key prefix is the cluster's name");
  if (url.path.size() > longest_vhost) return bad_url("has a virtual host of more than 255 bytes");
  return url;
}

result<server_url> parse_kafka(std::string_view text, url_scheme scheme) {
  std::string_view rest = text.substr(after_scheme(text));
  if (contains(rest, "://"))
    return bad_url("has more than one scheme: write it once, before the list of servers");
  if (has_password(text)) return bad_url(password_in_url);
  if (percent_decoded(text).find('\0') != nowhere) return bad_url("has a zero byte");
  if (const std::size_t query = rest.find('?'); query != nowhere)
    return bad_url("has " + describe_option(text, rest.substr(query + 1)) +
                   ", but Kafka URLs take no options: use the key properties");
  if (rest.ends_with('/')) rest.remove_suffix(1);
  if (contains(rest, "/"))
    return bad_url("has a path, but Kafka URLs take none: name the topic with the key topic");
  server_url url{scheme};
  if (const std::size_t at = rest.rfind('@'); at != nowhere) {
    url.user = percent_decoded(rest.substr(0, at));
    rest.remove_prefix(at + 1);
  }
  if (auto parsed = parse_hosts(rest, url); !parsed) return parsed.error();
  return url;
}

}  // namespace

std::string url_host::text() const {
  return (contains(name, ":") ? '[' + name + ']' : name) +
         (port == 0 ? "" : ':' + std::to_string(port));
}

std::string_view scheme_of(std::string_view url) {
  const std::size_t begin = after_scheme(url);
  return url.substr(0, begin == 0 ? 0 : begin - 3);
}

bool is_kafka_url(std::string_view url) {
  return scheme_of(url) == "kafka" || scheme_of(url) == "kafka+ssl";
}

result<server_url> parse_url(std::string_view text) {
  const std::string_view scheme = scheme_of(text);
  if (scheme == "etcd") return parse_etcd_or_amqp(text, url_scheme::etcd);
  if (scheme == "amqp") return parse_etcd_or_amqp(text, url_scheme::amqp);
  if (scheme == "amqps") return parse_etcd_or_amqp(text, url_scheme::amqps);
  if (scheme == "kafka") return parse_kafka(text, url_scheme::kafka);
  if (scheme == "kafka+ssl") return parse_kafka(text, url_scheme::kafka_ssl);
  const auto other = find_engine(text);
  if (!other) return other.error();
  return (*other)->check_url(text);
}

bool has_password(std::string_view url) {
  const bool may_have_user_info = !has_at_only_in_user_option(url);
  url.remove_prefix(after_scheme(url));
  // The user name may contain an unescaped '@', and the password a '/'.
  const std::size_t at = url.rfind('@', url.find_first_of("/?", url.find('@')));
  if (may_have_user_info && at != nowhere && url.find(':') < at) return true;
  if (contains(url, "password=")) return true;
  const auto options = split_at(url.substr(std::min(url.find('?'), url.size())), '&');
  return std::any_of(options.begin(), options.end(), [](std::string_view option) {
    const std::string name = percent_decoded(option.substr(0, option.find('=')));
    return in_small_letters(name).ends_with("password");
  });
}

std::string redacted(std::string_view url) {
  const std::size_t begin = after_scheme(url);
  const std::string lower = in_small_letters(url);
  const std::size_t colon = std::min(lower.find(':', begin), lower.find("%3a", begin));
  const std::size_t at = url.find('@', colon) != nowhere ? url.rfind('@') : url.rfind("%40");
  const bool in_user_info = at != nowhere && colon < at && !has_at_only_in_user_option(url);
  // Everything from here on is hidden, because the end of an unescaped password is unknown.
  const std::size_t tail =
      std::min(secret_option_at(url), bad_port_at(url, in_user_info ? at : begin));
  std::string out{url.substr(0, tail)};
  if (in_user_info && colon < tail) {
    out.replace(colon, at - colon, ":***");
    if (tail <= at) return out;
  }
  return tail == nowhere ? out : out + "***";
}

std::vector<std::string_view> split_at(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (std::size_t at = 0; at <= text.size(); at += parts.back().size() + 1)
    parts.push_back(text.substr(at, text.find(separator, at) - at));
  return parts;
}

std::uint16_t port_number(std::string_view text) {
  std::uint16_t port = 0;
  const char* const end = text.data() + text.size();
  return std::from_chars(text.data(), end, port).ptr == end ? port : std::uint16_t{0};
}

std::string describe_option(std::string_view url, std::string_view option) {
  if (redacted(url) != url) return "an option";
  return "the option " + shortened(option.substr(0, option.find_first_of("=:")));
}

}  // namespace coppice::detail
