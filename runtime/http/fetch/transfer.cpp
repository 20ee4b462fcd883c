// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/http/fetch/transfer_private.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/http/fetch/public_address_private.hpp>
#include <coppice/runtime/http/fetch/redirect_private.hpp>
#include <coppice/runtime/http/http_spans_private.hpp>
#include <coppice/runtime/http/message_private.hpp>
#include <coppice/runtime/http/text_private.hpp>

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <memory>
#include <span>

namespace coppice::http {

namespace {

/// The limit for all response headers together. Browsers and servers allow 8 to 256 KiB.
constexpr std::size_t max_response_header_bytes = std::size_t{256} * 1024;

/// RFC 9110, 8.6: a request with such a method has a Content-Length even if its body is empty.
bool expects_content(std::string_view method) {
  return method != "GET" && method != "HEAD" && method != "DELETE" && method != "OPTIONS" &&
         method != "TRACE" && method != "CONNECT";
}

/// Clips text for an error message, which may be logged.
std::string shortened(std::string_view text) { return detail::clipped(text, 100); }

/// Removes the credentials and the query of a URL, which may be malformed.
std::string redacted_url(std::string_view url) {
  const auto credentials_end = url.rfind('@');
  url = url.substr(0, url.find_first_of("?#"));
  if (credentials_end == std::string_view::npos) return shortened(url);
  return "***" + shortened(url.substr(std::min(credentials_end, url.size())));
}

std::span<const std::uint8_t> bytes_of(const sockaddr& address) noexcept {
  const auto* const at = reinterpret_cast<const std::uint8_t*>(&address);
  if (address.sa_family == AF_INET) return {at + offsetof(sockaddr_in, sin_addr), 4};
  if (address.sa_family == AF_INET6) return {at + offsetof(sockaddr_in6, sin6_addr), 16};
  return {};
}

std::string as_text(const sockaddr& address) {
  std::array<char, INET6_ADDRSTRLEN> text{};
  const auto bytes = bytes_of(address);
  if (bytes.empty() || !inet_ntop(address.sa_family, bytes.data(), text.data(), text.size()))
    return "an address of another family";
  return text.data();
}

std::size_t take_body(char* data, std::size_t, std::size_t size, void* to) {
  auto& t = *static_cast<transfer*>(to);
  if (t.redirecting) return size;
  if (t.answer.body.size() + size > t.body_limit) {
    t.trouble = "the answer has more than " + std::to_string(t.body_limit) +
                " bytes, the client's body_bytes";
    return 0;
  }
  t.answer.body.append(data, size);
  return size;
}

std::string_view without_whitespace(std::string_view text) {
  constexpr std::string_view blanks = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(blanks), text.size()));
  return text.substr(0, text.find_last_not_of(blanks) + 1);
}

void end_header(transfer& t) {
  const long status = libcurl::response_status(t.at);
  t.answer.status = static_cast<unsigned>(status);
  t.header_complete = status >= 200;
  t.redirecting = t.follows_redirects && is_redirect(t.what, t.answer);
}

std::size_t take_header(char* data, std::size_t, std::size_t size, void* to) {
  auto& t = *static_cast<transfer*>(to);
  t.header_bytes += size;
  if (t.header_bytes > max_response_header_bytes) {
    t.trouble =
        "the answer's header has more than " + std::to_string(max_response_header_bytes) + " bytes";
    return 0;
  }
  const std::string_view line{data, size};
  auto& headers = t.answer.headers;
  if (t.header_complete) return size;  // RFC 9112, 7.1.2: trailers are not merged
  if (line.starts_with("HTTP/")) {
    headers.clear();  // those of an interim response
  } else if (line.starts_with(' ') || line.starts_with('\t')) {  // RFC 9112, 5.2: a folded line
    if (!headers.empty()) headers.back().second.append(" ").append(without_whitespace(line));
  } else if (const auto colon = line.find(':'); colon != std::string_view::npos) {
    headers.emplace_back(detail::in_small_letters(line.substr(0, colon)),
                         without_whitespace(line.substr(colon + 1)));
  } else if (without_whitespace(line).empty()) {
    end_header(t);
  }
  return size;
}

/// libcurl resends a request if a reused connection fails. The server may have handled it, so only
/// idempotent requests are allowed to be resent.
int before_it_is_sent(void* of, char*, char*, int, int) {
  auto& t = *static_cast<transfer*>(of);
  const bool again = t.times_sent++ > 0;
  t.header_complete = false;
  return again && !t.what.idempotent() ? CURL_PREREQFUNC_ABORT : CURL_PREREQFUNC_OK;
}

/// A firewall may block external access to ports that this machine can reach on its own address.
bool is_own_address(const sockaddr& address) {
  ifaddrs* all = nullptr;
  if (::getifaddrs(&all) != 0) return true;  // unknown, so assume that it is
  const std::unique_ptr<ifaddrs, void (*)(ifaddrs*)> owned{all, &::freeifaddrs};
  const auto bytes = bytes_of(address);
  for (const ifaddrs* one = all; one; one = one->ifa_next) {
    if (!one->ifa_addr) continue;
    const auto own = bytes_of(*one->ifa_addr);
    if (!own.empty() && std::equal(own.begin(), own.end(), bytes.begin(), bytes.end())) return true;
  }
  return false;
}

curl_socket_t open_public(void* of, curlsocktype, curl_sockaddr* at) {
  if (!is_public_address(bytes_of(at->addr)) || is_own_address(at->addr)) {
    static_cast<transfer*>(of)->refused = as_text(at->addr);
    return CURL_SOCKET_BAD;
  }
  return libcurl::open_socket(*at);
}

}  // namespace

std::string validation_error(const fetch& f) {
  if (!is_token(f.method))
    return "the method \"" + shortened(f.method) + "\" is invalid: use a method such as GET";
  if (breaks_line(f.url)) return "the URL has a line break or a zero byte: percent-encode it";
  const std::string scheme =
      detail::in_small_letters(std::string_view{f.url}.substr(0, f.url.find(':')));
  if (scheme != "http" && scheme != "https")
    return "the URL \"" + redacted_url(f.url) + "\" begins neither with http:// nor https://";
  for (const auto& [name, value] : f.headers) {
    if (!is_token(name))
      return "invalid header name \"" + shortened(name) + "\": use letters, digits and -";
    if (breaks_line(value))
      return "the header " + name + " has a line break or a zero byte: encode its value";
    const std::string known = detail::in_small_letters(name);
    if (known == "content-length" || known == "transfer-encoding")
      return "the header " + name + " is derived from the body: leave it out";
  }
  return {};
}

std::string host_of(std::string_view url) {
  const auto begin = url.find("//");
  const auto end = begin == std::string_view::npos ? begin : url.find_first_of("/?#", begin + 2);
  return detail::in_small_letters(url.substr(0, end));
}

void transfer::fail(errc code, std::string why, bool sent) {
  if (detail::request* const x = detail_slot::peek(slot); x && !sent)
    x->stage = detail::request_stage::waiting;
  slot.answer(error{code, std::move(why)});
}

void transfer::prepare(CURL* x, const client_options& options) {
  const std::string& method = what.method;
  const bool own_method = method != "GET" && method != "HEAD" && method != "POST";
  body_limit = options.body_bytes;
  follows_redirects = options.redirects > 0;
  const auto set = [x](CURLoption option, auto value) { curl_easy_setopt(x, option, value); };
  set(CURLOPT_URL, what.url.c_str());
  libcurl::set_client_options(x, "coppice/" COPPICE_VERSION);
  set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L);
  set(CURLOPT_WRITEFUNCTION, &take_body);
  set(CURLOPT_WRITEDATA, this);
  set(CURLOPT_HEADERFUNCTION, &take_header);
  set(CURLOPT_HEADERDATA, this);
  set(CURLOPT_PREREQFUNCTION, &before_it_is_sent);
  set(CURLOPT_PREREQDATA, this);
  if (!options.ca.empty()) libcurl::trust_only(x, options.ca);
  else if (host.starts_with("https:")) libcurl::trust_system(x);
  if (options.public_only) {
    set(CURLOPT_PROXY, "");
    set(CURLOPT_OPENSOCKETFUNCTION, &open_public);
    set(CURLOPT_OPENSOCKETDATA, this);
  }
  if (method == "HEAD") {
    set(CURLOPT_NOBODY, 1L);
  } else if (!what.body.empty() || expects_content(method)) {
    set(CURLOPT_POST, 1L);
    set(CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(what.body.size()));
    set(CURLOPT_POSTFIELDS, what.body.data());
  }
  if (own_method || (method == "GET" && !what.body.empty()))
    set(CURLOPT_CUSTOMREQUEST, method.c_str());
  libcurl::append(headers, "Expect:");  // 100-continue costs a second if the server ignores it
  bool typed = false;
  for (const auto& [name, value] : what.headers) {
    libcurl::append(headers, value.empty() ? name + ';' : name + ": " + value);
    typed = typed || detail::in_small_letters(name) == "content-type";
  }
  if (!typed) libcurl::append(headers, "Content-Type:");  // libcurl would default to a form's type
  set(CURLOPT_HTTPHEADER, headers.get());
}

bool transfer::was_sent() const {
  long bytes = 0;
  if (at) curl_easy_getinfo(at, CURLINFO_REQUEST_SIZE, &bytes);
  // The bytes include a CONNECT to the proxy, which `times_sent` does not count.
  return (bytes > 0 && times_sent > 0) || redirects > 0;
}

std::unique_ptr<transfer> transfer::follow_redirect(const client_options& options) {
  if (redirects == options.redirects) {
    fail(errc::failed,
         "too many redirects: the client's limit is " + std::to_string(options.redirects), true);
    return nullptr;
  }
  const char* location = nullptr;
  curl_easy_getinfo(at, CURLINFO_REDIRECT_URL, &location);
  auto next_request = redirected(what, answer.status, location ? location : "");
  if (!next_request) {
    slot.answer(next_request.error());
    return nullptr;
  }
  auto next = std::make_unique<transfer>(std::move(*next_request), std::move(slot), until);
  next->redirects = redirects + 1;
  next->weight = std::move(weight);
  return next;
}

std::unique_ptr<transfer> transfer::finish(CURLcode how, const client_options& options) {
  const bool sent = was_sent();
  long tunnel_status = 0;
  if (at) curl_easy_getinfo(at, CURLINFO_HTTP_CONNECTCODE, &tunnel_status);
  const std::string why =
      tunnel_status >= 300 && times_sent == 0
          ? "the proxy has refused the tunnel with status " + std::to_string(tunnel_status)
          : curl_easy_strerror(how);
  if (how == CURLE_OK) {
    if (!header_complete) end_header(*this);  // libcurl accepts a response without the empty line
    if (redirecting) return follow_redirect(options);
    for (const auto& [name, value] : answer.headers)
      if (name == "content-type") answer.content_type = value;
    std::erase_if(answer.headers, [](const auto& h) { return h.first == "content-type"; });
    if (const detail::request* const x = detail_slot::peek(slot))
      note_status(x->trace.get(), answer.status, 400);
    slot.answer(std::move(answer));
  } else if (!trouble.empty()) {
    fail(errc::failed, trouble, true);
  } else if (!refused.empty() && how == CURLE_COULDNT_CONNECT) {
    fail(errc::denied, "the URL leads to " + refused + ", which is not a public address", sent);
  } else if (how == CURLE_UNSUPPORTED_PROTOCOL && sent) {
    fail(errc::failed, "the server does not speak HTTP/1", true);
  } else if (how == CURLE_URL_MALFORMAT || how == CURLE_UNSUPPORTED_PROTOCOL) {
    fail(sent ? errc::failed : errc::invalid,
         "the URL \"" + redacted_url(what.url) + "\" is invalid: " + why, sent);
  } else if (how == CURLE_ABORTED_BY_CALLBACK) {
    fail(errc::disconnected, "the connection was lost before the answer", true);
  } else {
    fail(sent ? errc::disconnected : errc::unreachable, why, sent);
  }
  return nullptr;
}

}  // namespace coppice::http
