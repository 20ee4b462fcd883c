// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/request_head_private.hpp>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include <boost/beast/http/basic_parser.hpp>
#include <boost/version.hpp>

namespace coppice::http {

/// Reads the requests of one connection with Beast's parser. It does without Beast's `fields`,
/// which allocate for each field. Trailers are discarded. Pure.
class request_reader {
 public:
  using error_code = boost::system::error_code;

  request_reader(std::size_t header_bytes, std::size_t body_bytes)
      : header_bytes_(header_bytes), body_bytes_(body_bytes) {
    restart();
  }
  request_reader(const request_reader&) = delete;
  request_reader& operator=(const request_reader&) = delete;

  /// Forgets the current request.
  void restart();
  /// Parses the head or a part of the body, and returns how many bytes it has used. The rest must
  /// be offered again, after `need_more` with further bytes. Not after `is_done`.
  std::size_t feed(std::string_view bytes, error_code& failed);

  bool has_head() const { return parser_->is_header_done(); }
  bool is_done() const { return parser_->is_done(); }
  bool is_chunked() const { return parser_->chunked(); }
  request_head& head() noexcept { return head_; }
  const request_head& head() const noexcept { return head_; }
  std::size_t body_size() const noexcept { return body_.size(); }
  std::string take_body() noexcept { return std::exchange(body_, {}); }

 private:
  class parser final : public boost::beast::http::basic_parser<true> {
   public:
    explicit parser(request_reader& into) : into_(into) {}

   private:
    using text = boost::beast::string_view;
    using field = boost::beast::http::field;

    void on_request_impl(boost::beast::http::verb, text method, text target, int version,
                         error_code&) override;
    void on_field_impl(field id, text name, text value, error_code& failed) override;
#if BOOST_VERSION >= 109000
    void on_trailer_field_impl(field id, text name, text value, error_code& failed) override {
      on_field_impl(id, name, value, failed);
    }
#endif
    void on_body_init_impl(const boost::optional<std::uint64_t>& length,
                           error_code& failed) override;
    std::size_t on_body_impl(text part, error_code&) override;
    std::size_t on_chunk_body_impl(std::uint64_t, text part, error_code& failed) override {
      return on_body_impl(part, failed);
    }
    void on_response_impl(int, text, int, error_code&) override {}
    void on_header_impl(error_code&) override {}
    void on_chunk_header_impl(std::uint64_t, text, error_code&) override {}
    void on_finish_impl(error_code&) override {}

    request_reader& into_;
  };

  const std::size_t header_bytes_, body_bytes_;
  std::size_t head_bytes_ = 0;  ///< that were used so far
  request_head head_;
  std::string body_;
  std::optional<parser> parser_;  ///< never empty; Beast's parser cannot be reset
};

}  // namespace coppice::http
