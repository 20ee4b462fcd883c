// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/codec/writer.hpp>

#include <algorithm>

namespace coppice::detail {

void writer::unsigned_integer(std::uint64_t x) {
  if (x < 0x80) out_.push_back(static_cast<std::byte>(x));
  else close(unsigned_integer(open(), x));
}

void writer::raw(std::span<const std::byte> x) { out_.insert(out_.end(), x.begin(), x.end()); }

std::byte* writer::open() {
  const std::size_t used = out_.size();
  out_.resize(used + first_room);
  end_ = out_.data() + out_.size();
  return out_.data() + used;
}

void writer::close(const std::byte* at) { out_.resize(static_cast<std::size_t>(at - out_.data())); }

/// The room is filled with zeros, and `close` gives it back. Without a limit, each of many short
/// runs could cost as much as the whole buffer. The vector's capacity still grows geometrically.
std::byte* writer::grow(std::byte* at, std::size_t n) {
  constexpr std::size_t max_room = 1'024;
  const auto used = static_cast<std::size_t>(at - out_.data());
  out_.resize(used + std::max(n, std::min(used, max_room)));
  end_ = out_.data() + out_.size();
  return out_.data() + used;
}

/// What is long is not filled with zeros first.
std::byte* writer::append(std::byte* at, std::span<const std::byte> x) {
  close(at);
  raw(x);
  return open();
}

std::byte* writer::long_head(std::byte* at, unsigned tag_of_16, std::size_t n) noexcept {
  if (n <= 0xffff) return big_endian(at, tag_of_16, static_cast<std::uint16_t>(n));
  if (n > 0xffff'ffff) why_ = "a string or container exceeds the MessagePack limit of 4 GiB";
  return big_endian(at, tag_of_16 + 1, static_cast<std::uint32_t>(n));
}

}  // namespace coppice::detail
