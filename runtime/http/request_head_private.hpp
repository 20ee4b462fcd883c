// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/http.hpp>

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <boost/beast/http/field.hpp>

namespace coppice::http {

/// The request line and the header fields of a request, as far as they have been read. They share
/// one buffer, which a connection reuses for its next request. Any change invalidates the views.
class request_head {
 public:
  using field = boost::beast::http::field;

  void clear();
  void set_request_line(std::string_view method, std::string_view target, bool is_1_1);
  void add(field id, std::string_view name, std::string_view value);
  /// Replaces the Host field and the target. The arguments must not be views of this head.
  void retarget(std::string_view host, std::string_view target);

  std::string_view method() const noexcept { return view(method_); }
  std::string_view target() const noexcept { return view(target_); }
  /// False: HTTP/1.0.
  bool is_1_1() const noexcept { return is_1_1_; }
  bool keeps_alive() const;
  std::size_t count(field id) const noexcept;
  /// Empty if there is no such field.
  std::string_view first(field id) const noexcept;
  std::string_view last(field id) const noexcept;
  /// Sets only `method`, `accept` and `headers`. A HEAD becomes a GET.
  request to_request() const;

 private:
  struct range {
    std::size_t begin = 0, size = 0;
  };
  struct entry {
    field id;
    range name, value;
  };

  range append(std::string_view text);
  std::string_view view(range of) const noexcept { return {text_.data() + of.begin, of.size}; }

  std::string text_;
  std::vector<entry> fields_;
  range method_, target_;
  bool is_1_1_ = true;
};

}  // namespace coppice::http
