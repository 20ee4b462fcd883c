// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/wait_budget.hpp>
#include <coppice/runtime/base/libcurl_private.hpp>
#include <coppice/runtime/http/fetch.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::http {

/// Why the request cannot be sent; empty if it is valid.
std::string validation_error(const fetch& f);

/// Returns `https://shop.example:8443` for `https://shop.example:8443/a?b`.
std::string host_of(std::string_view url);

/// One request in flight, as libcurl sees it.
struct transfer {
  transfer(fetch f, reply_slot<response> s, std::chrono::steady_clock::time_point when)
      : what(std::move(f)), slot(std::move(s)), until(when) {
    answer.content_type.clear();
  }
  transfer(const transfer&) = delete;
  transfer& operator=(const transfer&) = delete;

  /// Sets the request's options on the easy handle.
  void prepare(CURL* x, const client_options& options);
  /// Called when libcurl has ended the transfer. Either replies to the caller and returns null, or
  /// returns the transfer that follows a redirect, which takes over the reply.
  std::unique_ptr<transfer> finish(CURLcode how, const client_options& options);
  /// Whether a server may have received this request or one that redirected to it.
  bool was_sent() const;
  /// `sent`: the server may have executed the request.
  void fail(errc code, std::string why, bool sent);

  const fetch what;
  reply_slot<response> slot;
  const std::chrono::steady_clock::time_point until;
  const std::string host = host_of(what.url);  ///< including the scheme and port
  CURL* at = nullptr;  ///< null while queued for its host
  long times_sent = 0;
  std::uint32_t redirects = 0;  ///< followed before this request
  bool follows_redirects = false;
  bool header_complete = false;  ///< any further fields are trailers
  bool redirecting = false;  ///< the response is a redirect, whose body is discarded
  libcurl::header_list headers;
  response answer;
  std::size_t header_bytes = 0;
  std::size_t body_limit = 0;
  std::string trouble;  ///< why the client aborted the transfer
  std::string refused;  ///< an address that is not public
  detail::wait_budget::share weight;

 private:
  std::unique_ptr<transfer> follow_redirect(const client_options& options);
};

}  // namespace coppice::http
