// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/protocol_private.hpp>

#include <boost/json/parse.hpp>
#include <boost/json/serialize.hpp>

#include <algorithm>
#include <stdexcept>
#include <utility>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;

constexpr auto etcd_connect_time = 1s;
/// etcd checks passwords with bcrypt, which is slow by design.
constexpr std::chrono::milliseconds etcd_login_time = 3s;
constexpr const char* etcd_login_path = "auth/authenticate";
/// A token can be outdated on arrival while an administrator changes users or roles.
constexpr int etcd_logins_per_request = 3;

std::size_t pass_to_receiver(char* data, std::size_t, std::size_t size, void* to) {
  return (*static_cast<etcd_connection::receiver*>(to))({data, size}) ? size : 0;
}

curl_socket_t open_socket(void* may_connect, curlsocktype, curl_sockaddr* at) {
  return *static_cast<const bool*>(may_connect) ? libcurl::open_socket(*at) : CURL_SOCKET_BAD;
}

int abort_if_stopped(void* stop, curl_off_t, curl_off_t, curl_off_t, curl_off_t) {
  return static_cast<const std::stop_token*>(stop)->stop_requested() ? 1 : 0;
}

/// etcd reports these errors without executing the request.
bool needs_new_token(const error& failure) {
  return mentions(failure, "invalid auth token") || mentions(failure, "user name is empty") ||
         mentions(failure, "revision of auth store is old") ||
         mentions(failure, "revision in header is old");
}

errc code_of_etcd_error(std::string_view message) {
  if (message.find("database space exceeded") != std::string_view::npos) return errc::limit;
  for (const char* permanent : {"request is too large", "message larger than max",
                                "too many operations", "duplicate key", "key is not provided"})
    if (message.find(permanent) != std::string_view::npos) return errc::invalid;
  return errc::unreachable;
}

/// Describes a response that did not come from the JSON gateway.
std::string describe_foreign_response(long status, std::string_view body, bool may_quote) {
  constexpr std::size_t max_quoted = 200;
  std::string text = "HTTP status " + std::to_string(status);
  std::string quoted{body.substr(0, std::min(body.find('\n'), max_quoted))};
  std::erase_if(quoted, [](char c) { return c < ' ' || c > '~'; });
  if (may_quote && !quoted.empty()) text += " \"" + quoted + '"';
  if (body.find("CommonName") != std::string_view::npos)
    return text +
           "; with authentication enabled, etcd refuses client certificates that have a common "
           "name (CN): set `certificate` in [store] to one without";
  return text +
         "; check that this is etcd's client port and that its JSON gateway is on "
         "(enable-grpc-gateway: true)";
}

}  // namespace

result<std::string> next_etcd_server(const server_options& options) {
  const std::vector<std::string> all = servers_in(options.url).all;
  if (all.empty())
    return error{errc::invalid, "`url` in [store] is not of the form etcd://[user@]host:port"};
  return all[options.next_server % all.size()];
}

bool mentions(const error& failure, std::string_view words) {
  return failure.why() && failure.why()->what.find(words) != std::string::npos;
}

etcd_connection::etcd_connection(const server_options& to, const std::string& server)
    : origin_((to.ca.empty() ? "http://" : "https://") + server),
      user_(servers_in(to.url).user),
      password_(to.password) {
  if (!curl_) throw std::runtime_error{"libcurl could not be set up"};
  stop = to.stop;
  set_token({});
  curl_easy_setopt(curl_.get(), CURLOPT_ERRORBUFFER, curl_error_.data());
  curl_easy_setopt(curl_.get(), CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl_.get(), CURLOPT_PROXY, "");
  curl_easy_setopt(curl_.get(), CURLOPT_CONNECTTIMEOUT_MS, long{etcd_connect_time / 1ms});
  curl_easy_setopt(curl_.get(), CURLOPT_WRITEFUNCTION, &pass_to_receiver);
  curl_easy_setopt(curl_.get(), CURLOPT_OPENSOCKETFUNCTION, &open_socket);
  curl_easy_setopt(curl_.get(), CURLOPT_OPENSOCKETDATA, &may_connect_);
  curl_easy_setopt(curl_.get(), CURLOPT_NOPROGRESS, 0L);
  curl_easy_setopt(curl_.get(), CURLOPT_XFERINFOFUNCTION, &abort_if_stopped);
  curl_easy_setopt(curl_.get(), CURLOPT_XFERINFODATA, &stop);
  libcurl::trust_only(curl_.get(), to.ca);
  if (!to.certificate.empty())
    curl_easy_setopt(curl_.get(), CURLOPT_SSLCERT, to.certificate.c_str());
  if (!to.key.empty()) curl_easy_setopt(curl_.get(), CURLOPT_SSLKEY, to.key.c_str());
}

result<boost::json::value> etcd_connection::post(const char* path, std::string_view body,
                                                 std::chrono::milliseconds timeout) {
  for (int attempt = 1;; ++attempt) {
    if (auto ready = log_in(timeout); !ready) return ready.error();
    auto response = post_once(path, body, timeout);
    if (response || !needs_new_token(response.error())) return response;
    if (user_.empty())
      return error{errc::unreachable, response.error().why()->what +
                                          "; in [store], name a user in `url` and set `password`"};
    logged_in_ = false;
    if (attempt == etcd_logins_per_request) return response;
  }
}

error etcd_connection::stream(const char* path, std::string_view body, receiver to) {
  if (auto ready = log_in(etcd_login_time); !ready) return ready.error();
  const auto status = transfer(path, body, 0ms, std::move(to));
  if (!status) return status.error();
  return failure(errc::unreachable, "the stream ended, HTTP status " + std::to_string(*status));
}

result<boost::json::value> etcd_connection::get_from_peer(const char* path, std::string_view body,
                                                          std::chrono::milliseconds timeout) {
  std::string text;
  // The peer port takes all of HTTP/2 for gRPC.
  curl_easy_setopt(curl_.get(), CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  const auto status = transfer(path, body, timeout, [&](std::string_view more) {
    return (text += more).size() <= max_response_bytes;
  });
  if (!status) return status.error();
  boost::system::error_code malformed;
  boost::json::value response = boost::json::parse(text, malformed);
  if (*status != 200 || malformed)
    return failure(errc::unreachable, "unexpected response from the peer port, HTTP status " +
                                          std::to_string(*status));
  return response;
}

result<std::pair<boost::json::value, std::string>> etcd_connection::get_members(
    std::chrono::milliseconds timeout) {
  auto list = get_from_peer("/members", "", timeout);
  if (!list) return list.error();
  curl_header* id = nullptr;
  if (!list->is_array() ||
      curl_easy_header(curl_.get(), "X-Etcd-Cluster-ID", 0, CURLH_HEADER, -1, &id) != CURLHE_OK)
    return failure(errc::unreachable, "this is not etcd's peer port");
  return std::pair<boost::json::value, std::string>(std::move(*list), id->value);
}

result<void> etcd_connection::log_in(std::chrono::milliseconds timeout) {
  if (logged_in_ || user_.empty()) return {};
  const auto password = resolve(password_);
  if (!password) return error{errc::unreachable, password.error().why()->what};
  boost::json::object credentials;
  credentials["name"] = user_;
  credentials["password"] = *password;
  set_token({});  // etcd rejects even a login that carries an expired token
  const auto response = post_once(etcd_login_path, boost::json::serialize(credentials),
                                  std::max(timeout, etcd_login_time));
  if (response) set_token(text_of(*response, "token"));
  else if (!mentions(response.error(), "authentication is not enabled")) return response.error();
  logged_in_ = true;
  return {};
}

void etcd_connection::set_token(std::string_view token) {
  headers_ = libcurl::json_headers();
  if (!token.empty()) libcurl::append(headers_, "Authorization: " + std::string{token});
}

result<boost::json::value> etcd_connection::post_once(const char* path, std::string_view body,
                                                      std::chrono::milliseconds timeout) {
  std::string text;
  bool too_large = false;
  const auto status = transfer(path, body, timeout, [&](std::string_view more) {
    too_large = too_large || text.size() + more.size() > max_response_bytes;
    if (!too_large) text += more;
    return !too_large;
  });
  if (too_large)
    return failure(errc::overloaded,
                   "a response exceeds " + std::to_string(max_response_bytes) + " bytes");
  if (!status) return status.error();
  boost::system::error_code malformed;
  boost::json::value response = boost::json::parse(text, malformed);
  if (*status == 200 && part_of(response, "header").is_object()) return response;
  // The response to a defragmentation has no header.
  if (*status == 200 && !malformed && std::string_view{path}.starts_with("maintenance/"))
    return response;
  const std::string message{text_of(response, "message")};
  if (!message.empty()) return failure(code_of_etcd_error(message), message);
  // An error page might echo the request, and a login contains the password.
  const bool may_quote = std::string_view{path} != etcd_login_path;
  return failure(errc::unreachable, describe_foreign_response(*status, text, may_quote));
}

/// Posts to the gateway, or gets an absolute path. Returns the HTTP status.
result<long> etcd_connection::transfer(const char* path, std::string_view body,
                                       std::chrono::milliseconds timeout, receiver to) {
  curl_error_.front() = '\0';
  curl_easy_setopt(curl_.get(), CURLOPT_URL,
                   (origin_ + (*path == '/' ? "" : "/v3/") + path).c_str());
  curl_easy_setopt(curl_.get(), CURLOPT_HTTPHEADER, headers_.get());
  curl_easy_setopt(curl_.get(), CURLOPT_POSTFIELDSIZE_LARGE, static_cast<curl_off_t>(body.size()));
  curl_easy_setopt(curl_.get(), CURLOPT_POSTFIELDS, body.data());
  curl_easy_setopt(curl_.get(), CURLOPT_CUSTOMREQUEST, *path == '/' ? "GET" : nullptr);
  curl_easy_setopt(curl_.get(), CURLOPT_TIMEOUT_MS, long{timeout.count()});
  curl_easy_setopt(curl_.get(), CURLOPT_WRITEDATA, &to);
  if (const CURLcode code = curl_easy_perform(curl_.get()); code != CURLE_OK)
    return failure(errc::unreachable,
                   curl_error_.front() ? curl_error_.data() : curl_easy_strerror(code));
  return libcurl::response_status(curl_.get());
}

error etcd_connection::failure(errc code, const std::string& reason) const {
  return error{code, "etcd at " + origin_ + (code == errc::limit ? " is full: " : ": ") + reason};
}

}  // namespace coppice::store
