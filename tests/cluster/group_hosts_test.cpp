// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>

#include <doctest/doctest.h>

#include <cstddef>
#include <string>
#include <vector>

using namespace coppice;

namespace {

std::vector<std::byte> from_hex(const std::string& text) {
  std::vector<std::byte> bytes;
  for (std::size_t at = 0; at < text.size(); at += 2)
    bytes.push_back(static_cast<std::byte>(std::stoi(text.substr(at, 2), nullptr, 16)));
  return bytes;
}

}  // namespace

TEST_CASE("an announcement has the bytes of protocol 2") {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  detail::placement_state placed{1, true, {9}, false, detail::singleton_claim::running, 4, 5};
  placed.closed = {0, 1};
  placed.is_established = true;
  placed.approved = {11};
  detail::encode(to, hosting{"beta",
                             {{"/a", 4, 7, false, 16, detail::group_kind::durable_keyed, 5}},
                             false,
                             true,
                             {"ab", 9, true, false},
                             {detail::catalog_announcement::phase::complete, {5}, {6}},
                             8,
                             2,
                             {{"/a", 3, true, placed, 6}},
                             true,
                             false,
                             true});
  CHECK(bytes == from_hex("9ca46265746191"
                          "97a22f610407c2100305"
                          "c2c3"
                          "94a2616209c3c2"
                          "930291059106"
                          "0802"
                          "9195a22f6103c3"
                          "9c01c39109c2020405c2c2920001c3910b06"
                          "c3c2c3"));
  CHECK(std::string{hosting::name} == "coppice.hosting");
}
