// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/escaping_stream.hpp>

#include <coppice/runtime/base/quoting_private.hpp>

#include <string>

namespace coppice::command {

std::ostream& escaping_stream::unescaped(std::ostream& stream) {
  auto* const escaping = dynamic_cast<escaping_stream*>(&stream);
  return escaping ? escaping->to_ : stream;
}

std::streamsize escaping_stream::xsputn(const char* text, std::streamsize size) {
  std::string all = has_lead_byte_ ? "\xc2" : "";
  all.append(text, static_cast<std::size_t>(size));
  has_lead_byte_ = all.ends_with('\xc2');
  if (has_lead_byte_) all.pop_back();
  return to_ << detail::escaped(all, detail::escape_style::terminal) ? size : 0;
}

int escaping_stream::overflow(int character) {
  constexpr int eof = std::char_traits<char>::eof();
  const auto byte = static_cast<char>(character);
  return character == eof || xsputn(&byte, 1) == 1 ? 0 : eof;
}

}  // namespace coppice::command
