// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/load/load_hosts.hpp>

#include <doctest/doctest.h>

#include "tools.hpp"

using coppice::command::load::allowed_hosts;

namespace {

bool refused_with(const allowed_hosts& hosts, const std::string& url, const std::string& words) {
  const auto checked = hosts.check(url);
  return !checked && tools::contains(checked.error().message(), words);
}

}  // namespace

TEST_CASE("loopback addresses and localhost need no permission") {
  for (const std::string url : {"http://127.0.0.1:8080/?id={n}", "https://127.9.8.7/{n}",
                                "HTTP://LocalHost", "http://127.1/", "http://[::1]:80/",
                                "http://[0:0:0:0:0:0:0:1]/", "http://user{n}:secret@127.0.0.1/"})
    CHECK_MESSAGE(allowed_hosts{}.check(url), url);
}

TEST_CASE("other hosts are refused, even if the URL mentions loopback") {
  for (const std::string url :
       {"http://192.0.2.1/", "http://0.0.0.0/", "http://[2001:db8::1]/",
        "http://127.0.0.1.invalid/", "http://localhost.invalid/", "http://127.0.0.1@a.invalid/",
        "http://localhost:80@a.invalid/", "http://a.invalid#@127.0.0.1/",
        "http://a.invalid?@127.0.0.1/", "http://3221225985/"})
    CHECK_MESSAGE(refused_with({}, url, "add --allow "), url);
}

TEST_CASE("{n} in the host or port is refused") {
  allowed_hosts hosts;
  REQUIRE(hosts.add("node1.invalid"));
  for (const std::string url :
       {"http://127.0.0.{n}/", "http://{n}27.0.0.1/", "http://[::{n}]/", "http://127.0.0.1:80{n}/",
        "http://node{n}.invalid/", "http://[::1%25{n}]/"})
    CHECK_MESSAGE(refused_with(hosts, url, "{n} is not allowed in the host or port"), url);
}

TEST_CASE("only complete http and https URLs are accepted") {
  for (const std::string url : {"ftp://127.0.0.1/", "file:///tmp/x", "127.0.0.1:8080", "",
                                "http://", "http://127.0.0.1/a b", "http://127.0.0.1:99999/"})
    CHECK_MESSAGE(refused_with({}, url, "URL '" + url + "': "), url);
}

TEST_CASE("--allow permits exactly one host, in any spelling") {
  allowed_hosts hosts;
  for (const char* host : {"Shop.invalid", "2001:db8:0::1", "[2001:db8::2]"})
    REQUIRE(hosts.add(host));
  CHECK(hosts.check("https://shop.INVALID:8443/"));
  CHECK(hosts.check("http://[2001:DB8::1]/"));
  CHECK(hosts.check("http://[2001:db8::2]/"));
  CHECK(!hosts.check("http://www.shop.invalid/"));
  for (const std::string bad :
       {"", "*", "a.invalid:80", "abc:80", "http://a.invalid", "a@b", "a b"})
    CHECK_MESSAGE(!hosts.add(bad), bad);
}

TEST_CASE("the hosts of the cluster file are allowed, except wildcards") {
  coppice::cluster_config config;
  config.nodes = {{.address = "alpha.invalid:7101", .http = "0.0.0.0:8101"},
                  {.address = "[2001:db8::2]:7101", .http = "192.0.2.2:8101"},
                  {.address = "unix:/tmp/gamma"}};
  allowed_hosts hosts;
  hosts.add_cluster(config);
  CHECK(hosts.check("http://alpha.invalid:8080/"));
  CHECK(hosts.check("http://[2001:db8::2]/"));
  CHECK(hosts.check("http://192.0.2.2/"));
  CHECK(!hosts.check("http://0.0.0.0:8101/"));
  CHECK(!hosts.check("http://192.0.2.3/"));
}
