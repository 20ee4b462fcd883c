// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/store/restored_leases.hpp>

#include <coppice/actors/codec/codec.hpp>
#include <coppice/runtime/single/detail/lease.hpp>

#include <algorithm>
#include <span>

namespace coppice::command {

void restored_leases::extract(std::vector<store::piece>& rows) {
  std::erase_if(rows, [this](const store::piece& row) {
    if (!row.key.starts_with(first_key)) return false;
    detail::lease_record lease;
    detail::reader from{std::as_bytes(std::span{row.value}), 65'536};
    std::uint64_t& term = terms_[row.key];
    if (decode(from, lease)) term = std::max(term, lease.term);
    return true;
  });
}

std::vector<store::piece> restored_leases::released(std::uint64_t minimum_term) const {
  std::vector<store::piece> rows;
  rows.reserve(terms_.size());
  for (const auto& [key, term] : terms_) {
    std::vector<std::byte> bytes;
    detail::writer to{bytes};
    encode(to, detail::lease_record{.term = std::max(term, minimum_term)});
    rows.push_back({key, {reinterpret_cast<const char*>(bytes.data()), bytes.size()}});
  }
  return rows;
}

}  // namespace coppice::command
