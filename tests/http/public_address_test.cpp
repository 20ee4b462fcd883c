// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/fetch/public_address_private.hpp>

#include <doctest/doctest.h>

#include <arpa/inet.h>

#include <array>
#include <string>

namespace {

bool is_public(const std::string& text) {
  std::array<std::uint8_t, 16> bytes{};
  const bool v6 = text.find(':') != std::string::npos;
  REQUIRE(inet_pton(v6 ? AF_INET6 : AF_INET, text.c_str(), bytes.data()) == 1);
  return coppice::http::is_public_address(std::span{bytes}.first(v6 ? 16 : 4));
}

}  // namespace

TEST_CASE("addresses of the public Internet are told from all others") {
  for (const char* one :
       {"1.1.1.1",        "9.255.255.255", "11.0.0.0",        "100.63.255.255",
        "100.128.0.0",    "126.0.0.1",     "128.0.0.1",       "169.253.0.1",
        "172.15.255.255", "172.32.0.0",    "192.0.1.1",       "192.167.1.1",
        "198.17.255.255", "198.20.0.0",    "223.255.255.255", "2606:4700::1111",
        "2a00::1",        "2001:200::1",   "::ffff:1.1.1.1",  "64:ff9b::101:101"}) {
    CAPTURE(one);
    CHECK(is_public(one));
  }
  for (const char* one : {"0.0.0.0",
                          "10.1.2.3",
                          "100.64.0.1",
                          "100.127.255.255",
                          "127.0.0.1",
                          "127.9.9.9",
                          "168.63.129.16",
                          "169.254.169.254",
                          "172.16.0.1",
                          "172.31.255.255",
                          "192.0.0.8",
                          "192.0.2.1",
                          "192.88.99.1",
                          "192.168.1.1",
                          "198.18.0.1",
                          "198.19.255.255",
                          "198.51.100.7",
                          "203.0.113.7",
                          "224.0.0.1",
                          "239.1.1.1",
                          "240.0.0.1",
                          "255.255.255.255",
                          "::",
                          "::1",
                          "fe80::1",
                          "fc00::1",
                          "fd12::1",
                          "ff02::1",
                          "2001::1",
                          "2001:1ff::1",
                          "2001:db8::1",
                          "2002:7f00:1::",
                          "3fff::1",
                          "::ffff:127.0.0.1",
                          "::ffff:10.0.0.1",
                          "64:ff9b::7f00:1",
                          "::127.0.0.1"}) {
    CAPTURE(one);
    CHECK_FALSE(is_public(one));
  }
  CHECK_FALSE(coppice::http::is_public_address({}));
}
