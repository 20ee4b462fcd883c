// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/fetch/redirect_private.hpp>

#include <coppice/runtime/http/text_private.hpp>

#include <curl/curl.h>

#include <algorithm>
#include <memory>
#include <string_view>

namespace coppice::http {

namespace {

/// Uses libcurl's parser, so that the origin compared is the origin connected to.
class curl_address {
 public:
  explicit curl_address(const std::string& url) {
    if (!set(CURLUPART_URL, url)) handle_.reset();
  }
  /// Empty if the part is missing or the URL is invalid.
  std::string get(CURLUPart part) const {
    char* text = nullptr;
    curl_url_get(handle_.get(), part, &text, CURLU_NO_DEFAULT_PORT);
    const std::unique_ptr<char, void (*)(void*)> owned{text, &curl_free};
    return text ? text : "";
  }
  bool set(CURLUPart part, const std::string& text) {
    return curl_url_set(handle_.get(), part, text.c_str(), 0) == CURLUE_OK;
  }
  bool encrypted() const { return get(CURLUPART_SCHEME) == "https"; }
  bool has_credentials() const {
    return !get(CURLUPART_USER).empty() || !get(CURLUPART_PASSWORD).empty();
  }

 private:
  std::unique_ptr<CURLU, void (*)(CURLU*)> handle_{curl_url(), &curl_url_cleanup};
};

/// True within one origin, and for an upgrade from http to https on a host's default ports.
bool keeps_credentials(const curl_address& from, const curl_address& to) {
  const std::string port = to.get(CURLUPART_PORT);
  return detail::in_small_letters(from.get(CURLUPART_HOST)) ==
             detail::in_small_letters(to.get(CURLUPART_HOST)) &&
         from.get(CURLUPART_PORT) == port &&
         (from.encrypted() == to.encrypted() || (to.encrypted() && port.empty()));
}

/// Any header that is not listed here may be a credential.
bool may_cross_origins(std::string_view name) {
  return name == "accept" || name == "accept-encoding" || name == "accept-language" ||
         name == "cache-control" || name == "content-encoding" || name == "content-language" ||
         name == "content-type" || name == "if-match" || name == "if-modified-since" ||
         name == "if-none-match" || name == "if-range" || name == "if-unmodified-since" ||
         name == "range" || name == "user-agent";
}

}  // namespace

bool is_redirect(const fetch& sent, const response& answer) {
  const unsigned status = answer.status;
  return ((status >= 300 && status <= 303) || status == 307 || status == 308) &&
         (sent.method == "GET" || sent.method == "HEAD" || sent.method == "POST") &&
         std::any_of(answer.headers.begin(), answer.headers.end(),
                     [](const auto& h) { return h.first == "location" && !h.second.empty(); });
}

result<fetch> redirected(fetch sent, unsigned status, const std::string& location) {
  const curl_address from{sent.url};
  curl_address to{location};
  if (!to.encrypted() && to.get(CURLUPART_SCHEME) != "http")
    return error{errc::failed, "the Location of a redirect is not a valid http:// or https:// URL"};

  const bool drops_body = status >= 301 && status <= 303;
  if (drops_body) {
    if (sent.method == "POST") sent.method = "GET";
    sent.body.clear();
  }
  if (from.encrypted() && !to.encrypted() && !sent.body.empty())
    return error{errc::failed, "a redirect from https to http would send the body unencrypted"};

  const bool trusted = keeps_credentials(from, to);
  std::erase_if(sent.headers, [&](const auto& header) {
    const std::string name = detail::in_small_letters(header.first);
    return (drops_body && name.starts_with("content-")) || !(trusted || may_cross_origins(name));
  });
  if (trusted && from.has_credentials() && !to.has_credentials())
    for (const CURLUPart part : {CURLUPART_USER, CURLUPART_PASSWORD}) to.set(part, from.get(part));
  sent.url = to.get(CURLUPART_URL);
  return sent;
}

}  // namespace coppice::http
