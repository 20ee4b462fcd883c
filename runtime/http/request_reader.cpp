// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/request_reader_private.hpp>

#include <algorithm>

#include <boost/beast/http/error.hpp>

namespace coppice::http {

void request_reader::restart() {
  head_.clear();
  head_bytes_ = 0;
  std::string{}.swap(body_);  // an assignment would keep its memory
  parser_.emplace(*this);
  parser_->header_limit(static_cast<std::uint32_t>(header_bytes_));
  parser_->body_limit(body_bytes_);
}

std::size_t request_reader::feed(std::string_view bytes, error_code& failed) {
  // Beast fails an assertion if it resumes a last chunk with fewer than its five bytes.
  if (has_head() && is_chunked() && bytes.size() < 5 && bytes.starts_with('0')) {
    failed = boost::beast::http::error::need_more;
    return 0;
  }
  if (has_head())
    return parser_->put(boost::asio::const_buffer{bytes.data(), bytes.size()}, failed);
  // Beast applies its limit only to the input of one call.
  const std::size_t room = header_bytes_ - head_bytes_;
  const std::size_t used = parser_->put(boost::asio::buffer(bytes.data(), bytes.size()), failed);
  const bool needs_more = failed == boost::beast::http::error::need_more;
  if (needs_more ? bytes.size() >= room : !failed && used > room)
    failed = boost::beast::http::error::header_limit;
  head_bytes_ += std::min(used, room);
  return used;
}

void request_reader::parser::on_request_impl(boost::beast::http::verb, text method, text target,
                                             int version, error_code&) {
  into_.head_.set_request_line({method.data(), method.size()}, {target.data(), target.size()},
                               version >= 11);
}

void request_reader::parser::on_field_impl(field id, text name, text value, error_code& failed) {
  // The limit of Beast's `fields`, which a WebSocket's handshake needs. It also bounds trailers.
  constexpr std::size_t max_bytes = 65'533;
  if (std::max(name.size(), value.size()) > max_bytes) {
    failed = boost::beast::http::error::header_limit;
    return;
  }
  if (is_header_done()) return;
  std::string_view trimmed{value.data(), value.size()};
  const auto is_space = [](char c) { return c == ' ' || c == '\t'; };
  while (!trimmed.empty() && is_space(trimmed.front())) trimmed.remove_prefix(1);
  while (!trimmed.empty() && is_space(trimmed.back())) trimmed.remove_suffix(1);
  into_.head_.add(id, {name.data(), name.size()}, trimmed);
}

void request_reader::parser::on_body_init_impl(const boost::optional<std::uint64_t>& length,
                                               error_code& failed) {
  if (!length) return;
  if (*length > into_.body_.max_size()) failed = boost::beast::http::error::buffer_overflow;
  else into_.body_.reserve(*length);
}

std::size_t request_reader::parser::on_body_impl(text part, error_code&) {
  into_.body_.append(part.data(), part.size());
  return part.size();
}

}  // namespace coppice::http
