// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

/// The URLs of stores and brokers:
///
///     etcd://[user@]host:port[,host:port...]
///     amqp[s]://[user@]host[:port][,host[:port]...][/vhost]
///     kafka[+ssl]://[user@]host[:port][,host[:port]...]
///     postgresql://...   (also postgres://; whatever libpq accepts)
namespace coppice::detail {

enum class url_scheme : std::uint8_t { etcd, postgresql, amqp, amqps, kafka, kafka_ssl };

struct url_host {
  std::string name;  ///< an IPv6 address has no brackets
  std::uint16_t port = 0;  ///< 0: the URL gives none; broker URLs get the default port

  /// `host:port` or `[::1]:port`; without the port if it is 0.
  std::string text() const;
  bool operator==(const url_host&) const = default;
};

/// The parts of a URL, percent-decoded.
struct server_url {
  url_scheme scheme = url_scheme::etcd;
  std::string user{};  ///< empty: the URL gives none
  std::vector<url_host> hosts{};  ///< at least one; for PostgreSQL an empty name is the default
  std::string path{};  ///< the virtual host or database, without the leading '/'
};

/// Fails with `invalid`. The reason continues a sentence, as in "store.url " + reason, and never
/// contains a password. Options and passwords are refused, except in PostgreSQL URLs, where libpq
/// interprets them. Host names are not checked against the rules of DNS. A scheme other than etcd,
/// AMQP and Kafka is left to its bundled engine, and fails like `find_engine` if there is none.
result<server_url> parse_url(std::string_view text);

/// Without "://"; empty if the text is not a URL.
std::string_view scheme_of(std::string_view url);

/// Whether the scheme is kafka:// or kafka+ssl://.
bool is_kafka_url(std::string_view url);

/// Whether the URL has a password after the user name or in an option.
bool has_password(std::string_view url);
/// The reason for refusing such a URL.
inline constexpr const char* password_in_url =
    "has a password, which is not allowed in a URL: use the key password, and write an '@' that "
    "does not end the user name as %40";

/// The URL for a log or an error, with `***` in place of everything that could be a password.
/// Accepts any text, and hides more than the password where the text is ambiguous.
std::string redacted(std::string_view url);

/// The parts between separators; one empty part for an empty text.
std::vector<std::string_view> split_at(std::string_view text, char separator);
/// A number from 1 to 65535; 0 for any other text.
std::uint16_t port_number(std::string_view text);
/// Names an option of `url` for an error, unless the name could be part of a password.
std::string describe_option(std::string_view url, std::string_view option);

}  // namespace coppice::detail
