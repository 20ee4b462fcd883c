// SPDX-License-Identifier: BSD-3-Clause
// The URLs of stores and brokers, and the passwords in them.
#include "tools.hpp"

#include <coppice/runtime/base/url_private.hpp>

#include <doctest/doctest.h>

#include <random>

namespace url_test {

using coppice::detail::parse_url;
using coppice::detail::redacted;

/// "user|host|host|path", or the error.
std::string parts(const std::string& text) {
  const auto url = parse_url(text);
  if (!url) return url.error().why()->what;
  std::string out = url->user + '|';
  for (const auto& host : url->hosts) out += host.text() + '|';
  return out + url->path;
}

std::string errors_of(const std::string& lines) {
  return tools::said(tools::parse(tools::small_file(lines)));
}

std::string errors_in_file(const std::string& url) {
  const bool of_broker = url.starts_with("amqp") || url.starts_with("kafka");
  return errors_of((of_broker ? "[[queue]]\nname = 'q'\nurl = '" : "[store]\nurl = '") + url +
                   "'\n");
}

std::string escaped(const std::string& text) {
  std::string out;
  for (const unsigned char c : text)
    out += {'%', "0123456789abcdef"[c / 16], "0123456789ABCDEF"[c % 16]};
  return out;
}

TEST_CASE("a URL is split into decoded parts") {
  for (const auto& [url, expected] : std::initializer_list<std::pair<std::string, std::string>>{
           {"amqp://a/%2f", "|a:5672|/"},
           {"amqp://me%40shop@a:1,[::1],[::2]:2/x%20y%2525",
            "me@shop|a:1|[::1]:5672|[::2]:2|x y%25"},
           {"etcd://me@shop@a:1,[::1]:2/", "me@shop|a:1|[::1]:2|"},
           {"postgres://m%65@a:1,[::1]/d%62?sslmode=require", "me|a:1|[::1]|db"},
           {"postgresql:///db?host=/run/postgresql&passfile=/p", "|/run/postgresql|db"},
           {"postgresql://me@a:1/db?application_name=x@y", "me|a:1|db"},
           {"kafka://a,b:1,[::1]/", "|a:9092|b:1|[::1]:9092|"},
           // Unescaped names that earlier releases accepted.
           {"amqp://a//", "|a:5672|/"},
           {"amqp://a/b/100%", "|a:5672|b/100%"},
           {"amqp://me@a:1/b@c#d?", "me|a:1|b@c#d?"},
           {"etcd://team/me@a:1,", "team/me|a:1|"}}) {
    CHECK(parts(url) == expected);
    CHECK(errors_in_file(url) == "");
  }
  CHECK(parts("kafka+ssl://me%2F1@shop@a") == "me/1@shop|a:9092|");
  CHECK(parts("amqps://rabbit_1") == "|rabbit_1:5671|");
  CHECK(parts("postgresql://me:secret@a/db") == "me|a|db");
}

TEST_CASE("a URL that a node could not use is refused with the reason") {
  for (const auto& [url, reason] : std::initializer_list<std::pair<std::string, const char*>>{
           {"amqp://a/b?heartbeat=10", "the option \"heartbeat\""},
           {"amqp://a/b%00", "zero byte"},
           {"amqp://a/" + std::string(256, 'x'), "255 bytes"},
           {"amqp://::1", "in brackets"},
           {"amqp://[::1]5672", "port is not a number"},
           {"kafka://a/hooks", "name the topic with the key topic"},
           {"kafka://a?acks=1", "the option \"acks\""},
           {"kafka://a:1,kafka://b:1", "more than one scheme"},
           {"kafka://", "no host name"},
           {"kafka+ssl://me:secret@a", "has a password"},
           {"etcd://a:65536", "port is not a number"},
           {"etcd://a:1/prefix", "has a path"},
           {"postgresql://a/db?sslmode=require&schema=public", "the option \"schema\""},
           {"postgresql://a/db?sslmode=no-verify", "sslmode other than"},
           {"postgresql://[::1/db", "not a valid PostgreSQL URL"},
           {"postgresql://a:x/db", "invalid host or port"},
           {"postgresql://me@shop:secret@a/db", "has a password"},
           {"postgresql://a/db?pass%77ord=secret", "has a password"}})
    CHECK(errors_in_file(url).c_str() == doctest::Contains(reason));
}

TEST_CASE("redaction hides the password of a URL and keeps the rest") {
  CHECK(redacted("amqp://me:secret@a:1/b") == "amqp://me:***@a:1/b");
  CHECK(redacted("amqp://me:secret") == "amqp://me:***");
  CHECK(redacted("postgresql://a:1/db?sslpassword=x") == "postgresql://a:1/db?sslpassword=***");
  CHECK(redacted("host=a password = 'x y'") == "host=a password =***");
  CHECK(redacted("etcd://me@[::1]:1,b:2") == "etcd://me@[::1]:1,b:2");
  CHECK(errors_of("[store]\nfile = 'postgresql://me:secret@a'").c_str() ==
        doctest::Contains("store.file is a URL with a password"));
}

TEST_CASE("any user name and path survive percent-encoding in a URL") {
  for (unsigned seed = 0; seed < 300; ++seed) {
    CAPTURE(seed);
    std::mt19937 random{seed};
    std::string user, path;
    for (std::string* name : {&user, &path})
      for (auto n = 1 + random() % 12; n > 0; --n) *name += static_cast<char>(1 + random() % 255);
    const std::string host = (seed % 2 ? "[::1]:" : "a:") + std::to_string(1 + random() % 65'535);
    const std::string authority = "://" + escaped(user) + '@' + host + ",b:2";
    const std::string expected = user + '|' + host + "|b:2|";
    REQUIRE(parts("etcd" + authority) == expected);
    REQUIRE(parts("kafka" + authority) == expected);
    REQUIRE(parts("amqp" + authority + '/' + escaped(path)) == expected + path);
    REQUIRE(parts("postgresql" + authority + '/' + escaped(path)) == expected + path);
  }
}

TEST_CASE("no part of a password is printed, wherever it is in a URL") {
  for (unsigned seed = 0; seed < 600; ++seed) {
    std::mt19937 random{seed};
    const auto any = [&](std::initializer_list<const char*> all) -> std::string {
      return all.begin()[random() % all.size()];
    };
    std::string password;
    for (int i = 0; i < 3; ++i)
      password += any({"", "", "@", "/", ":", "?", "&", "=", ",", "%", "%40", "[", "]", "://", " ",
                       "#", "1/", "\\"}) +
                  "ZQ";
    std::string url = any({"amqp://", "etcd://", "kafka://", "kafka+ssl://", "postgresql://",
                           "jdbc:postgresql://", "x://"});
    url +=
        any({"me:$@a:1", "me@shop:$@a:1/db", ":$@[::1/db", "me:$@a/db?x=y", "a:1/db?password=$",
             "me@a?x=y&sslpassword=$&y=z", "a/db?%50ass%77ord=$", "a/db?password%3D$", "a;pwd=$"});
    url.replace(url.find('$'), 1, password);

    std::string printed = redacted(url) + errors_in_file(url);
    if (!parse_url(url)) printed += parts(url);
    std::string misplaced = any({"listen = '$'", "roles = '$'", "'$' = 1", "['$']", "url = $",
                                 "url = \"$", "$", "http_tls = '$'"});
    printed += errors_of(misplaced.replace(misplaced.find('$'), 1, url));
    coppice::cluster_config in_code;
    in_code.store.url = url;
    printed += canonical(in_code) + coppice::difference("", "store.url = \"" + url + "\"\n").at(0);

    INFO("seed ", seed, ": ", url, " gives ", printed);
    REQUIRE(printed.find("ZQ") == std::string::npos);
  }
}

}  // namespace url_test

TEST_CASE("an '@' in the option `user` is not the end of a password") {
  for (const std::string url : {"postgresql://host/shop?user=me@corp",
                                "postgresql://host:5432/shop?sslmode=require&user=me@corp"}) {
    CHECK(coppice::detail::parse_url(url).value().user == "me@corp");
    CHECK_FALSE(coppice::detail::has_password(url));
    CHECK(coppice::detail::redacted(url) == url);
  }
  CHECK(coppice::detail::has_password("postgresql://me:secret/x?user=@host"));
}
