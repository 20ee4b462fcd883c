// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/cluster/cluster_private.hpp>
#include <coppice/supervision/groups/detail/hand_over_events.hpp>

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
  detail::placement_state placed{1, 9, detail::singleton_claim::running, 4, 5, false, true, 3};
  placed.closed = {0, 1};
  placed.is_established = true;
  placed.approved = {11};
  detail::encode(to, hosting{"beta",
                             {{"/a", 4, false, 16, detail::group_kind::durable_keyed, 5}},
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
                          "96a22f6104c2100305"
                          "c2c3"
                          "94a2616209c3c2"
                          "930291059106"
                          "0802"
                          "9195a22f6103c3"
                          "9b0109020405c2c303920001c3910b06"
                          "c3c2c3"));
  CHECK(std::string{hosting::name} == "coppice.hosting");
}

TEST_CASE("the requests of a hand-over have the bytes of protocol 2") {
  using namespace detail;
  const auto bytes_of = [](const auto& value) {
    std::vector<std::byte> bytes;
    writer to{bytes};
    encode(to, value);
    return bytes;
  };
  CHECK(bytes_of(placement_check{1, 2, 3, 4, {"k"}}) == from_hex("950102030491a16b"));
  CHECK(bytes_of(host_report{3, 4, {{"k", key_listing::serving}}, true, false, true}) ==
        from_hex("9603049192a16b02c3c2c3"));
  const transfer_item timer{moved_kind::timer, "k", "t", 5, 6, "e", "s", "", {std::byte{0x90}}};
  CHECK(bytes_of(transfer_page{{timer}}) == from_hex("92919a01a16ba1740506a165a173a0c40190a090"));
  CHECK(placement_check::name == "coppice.placement");
  CHECK(transfer_page::name == "coppice.transfer");
}
