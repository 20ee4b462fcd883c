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

TEST_CASE(
    "ranks, a pool's maximum, the store and placements are appended to what nodes tell each "
    "other") {
  std::vector<std::byte> bytes;
  detail::writer to{bytes};
  detail::placement_state placed{1, true, {9}, false, detail::singleton_claim::running, 4, 5};
  placed.closed = {0, 1};
  placed.is_established = true;
  placed.approved = {11};
  detail::encode(to, hosting{"beta",
                             {{"/a", 4, 7, false, 16, detail::group_kind::durable_keyed, 5, true}},
                             false,
                             true,
                             {"ab", 9, true, false},
                             {detail::catalog_announcement::phase::complete, {5}, {6}, true},
                             8,
                             2,
                             true,
                             {{"/a", 3, true, placed, 6}},
                             true,
                             false,
                             true});
  CHECK(bytes == from_hex("9da46265746191"
                          "98a22f610407c2100305c3"
                          "c2c3"
                          "94a2616209c3c2"
                          "940391059106c3"
                          "0802"
                          "c39195a22f6103c3"
                          "9c01c39109c2020405c2c2920001c3910b06"
                          "c3c2c3"));
  CHECK(std::string{hosting::name} == "coppice.hosting");
  CHECK_FALSE(detail::shapes_differ("{s,[{s,i}],b,b}", detail::shape_of<hosting>()));
  CHECK_FALSE(detail::shapes_differ("{}", detail::shape_of<hosting_heard>()));
}

TEST_CASE("what nodes of the first release tell of their groups is read") {
  const std::vector<std::byte> bytes = from_hex(
      "94a46265746192"
      "92b12f7469636b6574732f636f756e7465727302"
      "92a22f6104"
      "c2c3");
  hosting read;
  detail::reader from{bytes, 4'096};
  REQUIRE(detail::decode(from, read));
  CHECK(read.node == "beta");
  CHECK(read.groups.size() == 2);
  CHECK(read.groups[1].copies == 4);
  CHECK(read.groups[1].may_be_queue);
  CHECK(read.groups[1].max_copies == 0);
  CHECK(read.groups[1].kind == detail::group_kind::unknown);
  CHECK(read.ready);
  CHECK(read.store.id.empty());
  CHECK(read.catalog.now == detail::catalog_announcement::phase::earlier_release);
}
