// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/actors/detail/key_id_private.hpp>

#include <coppice/actors/detail/assert.hpp>
#include <coppice/actors/detail/hex_private.hpp>

#include <charconv>
#include <cstddef>
#include <string_view>

namespace coppice::detail {

namespace {

constexpr std::size_t longest_key_id = 64;
constexpr std::string_view key_id_ellipsis = "...";

bool looks_shortened(std::string_view id) noexcept {
  return id.size() == longest_key_id && id.ends_with(key_id_ellipsis);
}

}  // namespace

std::string id_of_key(const std::string& key) {
  std::string id;
  for (const char c : key) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte > ' ' && byte != '/' && byte != '%' && byte != 0x7f) id += c;
    else append_hex(id += '%', byte, 2, hex_case::upper);
    if (id.size() > longest_key_id)
      return id.substr(0, longest_key_id - key_id_ellipsis.size()).append(key_id_ellipsis);
  }
  return id;
}

/// A NUL, the key's size minus one, and the key.
std::string id_with_key(const std::string& key) {
  std::string id = id_of_key(key);
  if (!looks_shortened(id)) return id;
  require(key.size() <= 256, "the size of an actor's key does not fit into one byte");
  id.append(1, '\0').append(1, static_cast<char>(key.size() - 1)).append(key);
  return id;
}

std::string key_of_actor(const cell& actor) {
  const std::string_view id = actor.id();
  if (looks_shortened(id)) {
    const char* const size = id.data() + id.size() + 1;
    return {size + 1, std::size_t{static_cast<unsigned char>(*size)} + 1};
  }
  std::string key;
  for (std::size_t i = 0; i < id.size(); i += id[i] == '%' ? 3 : 1) {
    auto byte = static_cast<unsigned char>(id[i]);
    if (byte == '%') std::from_chars(id.data() + i + 1, id.data() + i + 3, byte, 16);
    key += static_cast<char>(byte);
  }
  return key;
}

}  // namespace coppice::detail
