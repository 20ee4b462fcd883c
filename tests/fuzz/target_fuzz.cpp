// SPDX-License-Identifier: BSD-3-Clause
// Any text as the target of an HTTP request: what is accepted is clean, and what is refused is
// refused with a sentence.
#include "fuzz.hpp"

#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/target_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <algorithm>
#include <string>
#include <string_view>

using namespace coppice::http;
using fuzz::require;

namespace {

bool clean(std::string_view text) {
  return is_utf8(text) && std::none_of(text.begin(), text.end(), [](char c) {
           return static_cast<unsigned char>(c) < ' ' || c == 0x7f;
         });
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text{reinterpret_cast<const char*>(data), size};
  std::string why;
  const auto read = parse_target(text, why);
  require(read || !why.empty(), "a target is refused without a reason");
  if (read) {
    require(read->path.starts_with('/') && clean(read->path), "a path is not clean");
    for (const auto& [key, value] : read->query)
      require(clean(key) && clean(value), "a query is not clean");
  }
  if (const auto lenient = parse_target(text, why, true))
    for (const auto& [key, value] : lenient->query)
      require(is_utf8(key) && is_utf8(value), "a lenient query is not UTF-8");
  if (const auto absolute = split_absolute_target(text))
    require(clean(absolute->authority) && absolute->origin_form.starts_with('/'),
            "an absolute target is split incorrectly");
  require(is_utf8(to_utf8(text)), "what has been mended is still broken");
  if (const auto at = split_address(text))
    require(!at->port.empty() && at->port.size() <= 5, "a port has no, or too many, digits");
  (void)names_loopback(text);
  (void)bearer_token(text);
  return 0;
}
