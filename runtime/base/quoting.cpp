// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/base/quoting_private.hpp>

#include <coppice/actors/detail/hex_private.hpp>
#include <coppice/runtime/base/url_private.hpp>

namespace coppice::detail {

namespace {

bool continues(char c) { return (static_cast<unsigned char>(c) & 0xc0) == 0x80; }

}  // namespace

std::string escaped(std::string_view text, escape_style style) {
  const hex_case letters = style == escape_style::toml ? hex_case::upper : hex_case::lower;
  const bool terminal = style == escape_style::terminal;
  std::string out;
  out.reserve(text.size());
  for (std::size_t i = 0; i < text.size(); ++i) {
    const auto byte = static_cast<unsigned char>(text[i]);
    // Some terminals also interpret U+0080 to U+009F as control characters.
    if (byte == 0xc2 && i + 1 < text.size() && static_cast<unsigned char>(text[i + 1]) < 0xa0)
      append_hex(out += "\\u", static_cast<unsigned char>(text[++i]), 4, letters);
    else if (byte == '\n') out += terminal ? "\n" : "\\n";
    else if (byte == '\t') out += terminal ? "\t" : "\\t";
    else if (byte == '\r' && style != escape_style::toml) out += "\\r";
    else if (byte < 0x20 || byte == 0x7f) append_hex(out += "\\u", byte, 4, letters);
    else if ((byte == '"' || byte == '\\') && style != escape_style::line && !terminal)
      out += {'\\', text[i]};
    else out += text[i];
  }
  return out;
}

std::string in_quotes(std::string_view text) {
  return '"' + escaped(text, escape_style::toml) + '"';
}

std::string shortened(std::string_view text, std::size_t most) {
  const bool is_url = text.find("://") != std::string_view::npos || has_password(text);
  const std::string safe = is_url ? redacted(text) : std::string{text};
  text = safe;
  std::size_t end = 0;
  for (std::size_t seen = 0; end < text.size(); ++end)
    if (!continues(text[end]) && ++seen > most) break;
  if (end == text.size()) return in_quotes(text);
  std::string out = in_quotes(text.substr(0, end));
  out.insert(out.size() - 1, "...");
  return out;
}

std::string in_small_letters(std::string_view text) {
  std::string out{text};
  for (char& c : out) c = small_letter(c);
  return out;
}

}  // namespace coppice::detail
