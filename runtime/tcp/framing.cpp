// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/tcp/framing_private.hpp>

#include <algorithm>

namespace coppice::tcp {

const char* framing::refusal_of(std::string_view payload) const {
  if (length_bytes > 0 && std::uint64_t{payload.size()} >> (8 * length_bytes) != 0)
    return "its length does not fit into `length_bytes`";
  if (delimiter.empty()) return nullptr;
  // With "\n\n", a payload that ends with "\n" would be cut short too.
  const std::string end{
      payload.substr(payload.size() - std::min(payload.size(), delimiter.size()))};
  if (payload.find(delimiter) != payload.npos || (end + delimiter).find(delimiter) != end.size())
    return "it contains the delimiter, which `write` appends itself";
  return nullptr;
}

void framing::append_frame(std::string& to, std::string_view payload) const {
  if (to.empty()) to.reserve(length_bytes + payload.size() + delimiter.size());
  for (std::uint32_t i = length_bytes; i-- > 0;) to += static_cast<char>(payload.size() >> (8 * i));
  to.append(payload).append(delimiter);
}

frame_decoder::outcome frame_decoder::next(const framing& rules, std::string& payload) {
  const std::string_view all = bytes_.view();
  if (all.empty() || all.size() < rules.length_bytes) return outcome::incomplete;
  std::size_t length = 0;  // a lower bound while the frame is incomplete
  if (rules.length_bytes > 0) {
    for (const char byte : all.substr(0, rules.length_bytes))
      length = length << 8 | static_cast<unsigned char>(byte);
  } else if (rules.finder) {
    if (found_ == 0 && searched_ < all.size()) return outcome::needs_search;
    if (found_ == 0 && all.size() <= rules.max_frame_bytes) return outcome::incomplete;
    length = found_ > 0 ? found_ : all.size();
  } else if (rules.delimiter.empty()) {
    length = std::min(all.size(), rules.max_frame_bytes);
  } else {
    const std::size_t unfinished = std::min(all.size(), rules.delimiter.size() - 1);
    length = searched_ = std::min(all.find(rules.delimiter, searched_), all.size() - unfinished);
  }
  if (length > rules.max_frame_bytes) return outcome::too_large;
  const std::size_t whole = rules.length_bytes + length + rules.delimiter.size();
  if (all.size() < whole) return outcome::incomplete;
  payload = all.substr(rules.length_bytes, length);
  bytes_.consume(whole);
  searched_ = found_ = 0;
  return outcome::complete;
}

void frame_decoder::on_searched(byte_queue bytes, std::size_t length) noexcept {
  bytes_ = std::move(bytes);
  searched_ = bytes_.size();
  found_ = length;
  lent_ = 0;
}

}  // namespace coppice::tcp
