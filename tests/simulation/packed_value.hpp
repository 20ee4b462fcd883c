// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

/// A MessagePack value, decoded without the library's codec, so that a check cannot share a
/// mistake with it. It refers to the bytes that it was read from. Whatever is missing or damaged
/// reads as an empty value.
struct packed_value {
  std::uint64_t number = 0;
  std::string_view text;
  std::vector<packed_value> items;  ///< of a map: keys and values in turn

  const packed_value& operator[](std::size_t index) const {
    static const packed_value none;
    return index < items.size() ? items[index] : none;
  }

  static packed_value of(std::string_view bytes) { return take(bytes); }

  /// Reads the first value, and removes it from `bytes`.
  static packed_value take(std::string_view& bytes) {
    packed_value x;
    const std::uint64_t tag = take_number(bytes, 1);
    const auto width = [tag](std::uint64_t first) { return std::size_t{1} << (tag - first); };
    std::uint64_t items = 0;
    if (tag < 0x80 || tag >= 0xe0) x.number = tag;
    else if (tag < 0x90) items = 2 * (tag - 0x80);
    else if (tag < 0xa0) items = tag - 0x90;
    else if (tag < 0xc0) x.text = take_bytes(bytes, tag - 0xa0);
    else if (tag < 0xc4) x.number = tag == 0xc3 ? 1 : 0;
    else if (tag < 0xc7) x.text = take_bytes(bytes, take_number(bytes, width(0xc4)));
    else if (tag < 0xca) x.text = take_bytes(bytes, take_number(bytes, width(0xc7)) + 1);
    else if (tag < 0xcc) x.number = take_number(bytes, width(0xc8));
    else if (tag < 0xd0) x.number = take_number(bytes, width(0xcc));
    else if (tag < 0xd4) x.number = take_number(bytes, width(0xd0));
    else if (tag < 0xd9) x.text = take_bytes(bytes, width(0xd4) + 1);
    else if (tag < 0xdc) x.text = take_bytes(bytes, take_number(bytes, width(0xd9)));
    else if (tag < 0xde) items = take_number(bytes, width(0xdb));
    else items = 2 * take_number(bytes, width(0xdd));
    for (; items > 0 && !bytes.empty(); --items) x.items.push_back(take(bytes));
    return x;
  }

  /// Big-endian.
  static std::uint64_t take_number(std::string_view& bytes, std::size_t size) {
    std::uint64_t n = 0;
    for (const char c : take_bytes(bytes, size)) n = n << 8 | static_cast<unsigned char>(c);
    return n;
  }

 private:
  static std::string_view take_bytes(std::string_view& bytes, std::uint64_t size) {
    const std::string_view front = bytes.substr(0, size);
    bytes.remove_prefix(front.size());
    return front;
  }
};

/// A durable actor's record, or a row of a journal or table; see docs/internals/groups.md.
struct packed_record {
  explicit packed_record(std::string_view bytes) {
    if (bytes.starts_with('\4')) {
      bytes.remove_prefix(1);
      replies = packed_value::take(bytes);
    }
    if (packed_value::take(bytes).number > 1) entries = packed_value::take(bytes);
    has_state = !bytes.empty();
    shape = packed_value::take(bytes).text;
    state = packed_value::take(bytes);
  }

  /// The first entry whose name `matches`, or an empty value.
  template <class Predicate>
  const packed_value& entry(const Predicate& matches) const {
    const auto found = std::find_if(entries.items.begin(), entries.items.end(),
                                    [&](const packed_value& x) { return matches(x[0].text); });
    return entries[static_cast<std::size_t>(found - entries.items.begin())];
  }

  packed_value replies;  ///< `[listed at, expiry, [[name, expiry, value], ...]]`
  packed_value entries;
  bool has_state = false;
  std::string_view shape;
  packed_value state;
};
