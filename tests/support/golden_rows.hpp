// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/durable/row_codec_private.hpp>
#include <coppice/runtime/store/table_private.hpp>

#include <cstdlib>
#include <fstream>

#include "folders.hpp"

/// Files in tests/store/golden with a key and a value on each line, both in hexadecimal.
namespace golden_rows {

inline bool is_regenerating() {
  const char* const again = ::secure_getenv("COPPICE_REGENERATE");
  return again && *again == '1';
}
inline std::string path_of(const std::string& name) {
  return source_path("tests/store/golden/" + name);
}

inline void save(const coppice::store::table& from, const std::string& name,
                 const std::vector<std::string>& prefixes = {""}) {
  const auto hex = [](std::string_view bytes) {
    std::string text;
    for (const char c : bytes) coppice::detail::append_hex(text, static_cast<unsigned char>(c), 2);
    return text;
  };
  std::ofstream file{path_of(name)};
  for (const std::string& prefix : prefixes)
    for (const auto& [key, row] : from.all())
      if (key.starts_with(prefix)) file << hex(key) << ' ' << hex(row.value) << '\n';
}

inline void load(coppice::store::table& into, const std::string& name) {
  const auto bytes = [](std::string_view hex) {
    std::string all;
    for (; !hex.empty(); hex.remove_prefix(2))
      all += static_cast<char>(coppice::detail::hex_in<unsigned char>(hex.substr(0, 2)));
    return all;
  };
  std::ifstream file{path_of(name)};
  for (std::string key, value; file >> key >> value;)
    into.write({bytes(key), into.read({bytes(key)}).version, bytes(value)});
}

}  // namespace golden_rows
