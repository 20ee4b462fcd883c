// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/wire/pem_file_private.hpp>

#include <doctest/doctest.h>

#include <string>

namespace {

const std::string pem_block = "-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n";

std::string certificates_of(const std::string& text) {
  const auto found = coppice::wire::pem_blocks_in(text, "CERTIFICATE", "ca.crt");
  return found ? found->text : found.error().message();
}

}  // namespace

TEST_CASE("a PEM file as users paste or save it reads like a clean one") {
  const std::string pasted =
      "  -----BEGIN CERTIFICATE----- \r\n\tQUJD\r\n  -----END CERTIFICATE-----";
  const std::string key = "-----BEGIN PRIVATE KEY-----\nREVG\n-----END PRIVATE KEY-----\n";
  CHECK(certificates_of("\xef\xbb\xbf" + pem_block + "# the new one\n" + key + pasted) ==
        pem_block + pem_block);
}

TEST_CASE("a PEM block that would be skipped is refused with its file and line") {
  CHECK(certificates_of(pem_block + pem_block.substr(1)).contains("ca.crt is damaged in line 4"));
  CHECK(certificates_of(pem_block + pem_block.substr(8)).contains("line 6"));
  CHECK(certificates_of(pem_block.substr(0, pem_block.size() - 1) + pem_block).contains("line 3"));
  CHECK(certificates_of(pem_block + pem_block.substr(0, 33)).contains("line 5"));
}
