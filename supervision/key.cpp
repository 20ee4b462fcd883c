// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/supervision/key.hpp>

#include <coppice/supervision/detail/event_key.hpp>

namespace coppice {

std::string detail::joined_key(const std::vector<std::string>& parts) {
  if (parts.size() == 1) return parts.front();
  std::string key;
  for (const std::string& part : parts) {
    if (&part != parts.data()) key += ':';
    for (const char c : part) {
      if (c == ':' || c == '%') key += c == ':' ? "%3A" : "%25";
      else key += c;
    }
  }
  return key;
}

std::string join_key(const std::vector<std::string>& fields) { return detail::joined_key(fields); }

std::vector<std::string> split_key(std::string_view key) {
  std::vector<std::string> fields(1);
  while (!key.empty()) {
    const bool is_colon = key.starts_with("%3A");
    if (key.front() == ':') fields.emplace_back();
    else fields.back() += is_colon ? ':' : key.front();
    key.remove_prefix(is_colon || key.starts_with("%25") ? 3 : 1);
  }
  return fields;
}

}  // namespace coppice
