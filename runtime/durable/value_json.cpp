// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/durable/value_json_private.hpp>

#include <coppice/actors/codec/reader.hpp>

#include <cmath>
#include <cstddef>
#include <span>
#include <utility>

#include <boost/json.hpp>

namespace coppice::detail {

namespace {

namespace json = boost::json;

constexpr unsigned most_levels = 32;

/// What the next value is, by its first byte.
enum class kind : std::uint8_t { nil, boolean, integer, real, text, bytes, array, map };

kind kind_of(unsigned tag) noexcept {
  if (tag < 0x80 || tag >= 0xe0 || (tag >= 0xcc && tag <= 0xd3)) return kind::integer;
  if (tag < 0x90 || tag == 0xde || tag == 0xdf) return kind::map;
  if (tag < 0xa0 || tag == 0xdc || tag == 0xdd) return kind::array;
  if (tag < 0xc0 || (tag >= 0xd9 && tag <= 0xdb)) return kind::text;
  if (tag == 0xc2 || tag == 0xc3) return kind::boolean;
  if (tag >= 0xc4 && tag <= 0xc6) return kind::bytes;
  if (tag == 0xca || tag == 0xcb) return kind::real;
  return kind::nil;
}

json::value next_value(std::span<const std::byte> all, reader& from, unsigned level) {
  if (from.left() == 0 || level > most_levels) return nullptr;
  std::size_t n = 0;
  switch (kind_of(std::to_integer<unsigned>(all[all.size() - from.left()]))) {
    case kind::boolean: {
      bool x = false;
      from.boolean(x);
      return x;
    }
    case kind::integer: {
      if (constexpr std::byte large{0xcf}; all[all.size() - from.left()] == large) {
        std::uint64_t x = 0;
        from.unsigned_integer(x);
        return x;
      }
      std::int64_t x = 0;
      from.integer(x);
      return x;
    }
    case kind::real: {
      double x = 0;
      from.real(x);
      if (std::isfinite(x)) return x;
      return json::string{std::isnan(x) ? "nan" : x > 0 ? "inf" : "-inf"};
    }
    case kind::text: {
      std::string_view x;
      from.text(x);
      return json::value(json::string{x.data(), x.size()});
    }
    case kind::bytes: {
      std::span<const std::byte> x;
      from.bytes(x);
      json::string digits;
      for (const std::byte b : x)
        for (const int shift : {4, 0})
          digits.push_back("0123456789abcdef"[std::to_integer<unsigned>(b) >> shift & 15]);
      return digits;
    }
    case kind::array: {
      json::array items;
      if (from.array(n))
        for (; n > 0 && from.ok(); --n) items.push_back(next_value(all, from, level + 1));
      return items;
    }
    case kind::map: {
      json::array pairs;
      if (from.map(n))
        for (n *= 2; n > 0 && from.ok(); --n) pairs.push_back(next_value(all, from, level + 1));
      return pairs;
    }
    case kind::nil: break;
  }
  from.skip();
  return nullptr;
}

}  // namespace

std::string as_json(std::string_view value) {
  const auto bytes = std::as_bytes(std::span{value});
  reader from{bytes, value.size()};
  return json::serialize(next_value(bytes, from, 0));
}

}  // namespace coppice::detail
