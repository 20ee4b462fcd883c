// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/node/program_arguments_private.hpp>

#include <arpa/inet.h>

#include <sstream>
#include <string_view>

namespace coppice::detail {

namespace {

/// Whether the first character is a bracket that the last one closes.
bool is_bracketed(std::string_view text) {
  if (!text.starts_with('[')) return false;
  int depth = 0;
  for (std::size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '[') ++depth;
    if (text[i] == ']' && --depth == 0) return i + 1 == text.size();
  }
  return false;
}

bool is_ipv6_address(const std::string& text) {
  in6_addr address{};
  return ::inet_pton(AF_INET6, text.substr(0, text.find('%')).c_str(), &address) == 1;
}

}  // namespace

std::vector<std::string> escaped_arguments(int argc, const char* const* argv,
                                           const argument_filter& is_exempt) {
  std::vector<std::string> all;
  for (int i = argc - 1; i > 0; --i) {
    std::string& text = all.emplace_back(argv[i]);
    if (is_exempt(text, i + 1 < argc ? argv[i + 1] : nullptr)) continue;
    if (text.ends_with('=') || text.ends_with(']') || text.ends_with("{}")) text += '\0';
  }
  return all;
}

std::string unescaped_value(std::string value) {
  if (value.ends_with('\0')) value.pop_back();
  return value;
}

std::vector<std::string> list_entries(const std::vector<std::string>& values, bool are_strings) {
  std::vector<std::string> entries;
  for (const std::string& value : values) {
    std::string text = unescaped_value(value);
    if (text.empty() && (are_strings || values.size() > 1)) entries.emplace_back();
    if (is_bracketed(text) && !is_ipv6_address(text.substr(1, text.size() - 2)))
      text = text.substr(1, text.size() - 2);
    std::istringstream parts{text};
    for (std::string part; std::getline(parts, part, ',');)
      if (!part.empty()) entries.push_back(part);
  }
  return entries;
}

}  // namespace coppice::detail
