// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/detail/derived_keys.hpp>

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/supervision/groups/detail/rendezvous.hpp>

#include <openssl/sha.h>

#include <array>
#include <span>

namespace coppice::detail {

namespace {

/// 128 bits. A client chooses its own key, and must not find one that derives another client's.
std::string digest_of(std::string_view first, std::string_view second) {
  constexpr std::size_t digest_bytes = 16;
  std::string text = std::to_string(first.size()) + ':';
  text.append(first).append(second);
  std::array<unsigned char, SHA256_DIGEST_LENGTH> digest{};
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  text.clear();
  for (const unsigned char each : std::span{digest}.first<digest_bytes>())
    append_hex(text, each, 2);
  return text;
}

}  // namespace

derived_keys::derived_keys(std::string_view record, std::string_view identity, std::int64_t ttl)
    : origin_(digest_of(record, identity)), ttl_(ttl) {}

void derived_keys::resume(const saved_counts_by_origin& saved) {
  if (const auto found = saved.find(origin_); found != saved.end()) counts_ = found->second.counts;
}

derived_keys::issued derived_keys::next(std::string_view receiver, std::uint64_t content) {
  const std::uint64_t scope = route_hash(receiver), request = scope ^ content;
  if (auto retried = failed_.extract(request)) return {std::move(retried.mapped()), request};
  const std::uint64_t earlier = counts_[scope]++;
  return {{digest_of(origin_ + std::to_string(earlier), receiver), true, ttl_}, request};
}

}  // namespace coppice::detail
