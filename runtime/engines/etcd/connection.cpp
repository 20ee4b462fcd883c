// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/engines/etcd/etcd_private.hpp>
#include <coppice/runtime/engines/etcd/fields_private.hpp>
#include <coppice/runtime/engines/etcd/grpc_channel_private.hpp>

#include <algorithm>
#include <optional>
#include <stdexcept>
#include <utility>

namespace coppice::store {

namespace {

using namespace std::chrono_literals;

constexpr auto etcd_connect_time = 1s;
/// etcd checks passwords with bcrypt, which is slow by design.
constexpr std::chrono::milliseconds etcd_login_time = 3s;
/// A token can be outdated on arrival while an administrator changes users or roles.
constexpr int etcd_logins_per_request = 3;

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

libcurl::easy etcd_handle(const server_options& options) {
  const curl_opensocket_callback open_socket = [](void*, curlsocktype, curl_sockaddr* at) {
    return libcurl::open_socket(*at);
  };
  libcurl::easy made = libcurl::make_easy();
  CURL* const handle = made.get();
  if (!handle) throw std::runtime_error{"libcurl could not be set up"};
  curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(handle, CURLOPT_PROXY, "");
  curl_easy_setopt(handle, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(handle, CURLOPT_CONNECTTIMEOUT_MS, long{etcd_connect_time / 1ms});
  curl_easy_setopt(handle, CURLOPT_OPENSOCKETFUNCTION, open_socket);
  libcurl::trust_only(handle, options.ca);
  if (!options.certificate.empty())
    curl_easy_setopt(handle, CURLOPT_SSLCERT, options.certificate.c_str());
  if (!options.key.empty()) curl_easy_setopt(handle, CURLOPT_SSLKEY, options.key.c_str());
  return made;
}

std::string etcd_origin(const server_options& options, const std::string& server) {
  return (options.ca.empty() ? "http://" : "https://") + server;
}

etcd_connection::etcd_connection(const server_options& to, const std::string& server)
    : stop(to.stop), options_(to), server_(server), user_(servers_in(to.url).user) {}

etcd_connection::~etcd_connection() = default;

result<etcd_message> etcd_connection::post(const char* path, std::string_view body,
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

error etcd_connection::stream(const char* path, std::string_view body, const receiver& to) {
  if (auto ready = log_in(etcd_login_time); !ready) return ready.error();
  if (auto ended = call(path, body, 0ms, to); !ended) return ended.error();
  return failure(errc::unreachable, "the stream has ended");
}

result<void> etcd_connection::log_in(std::chrono::milliseconds timeout) {
  namespace field = etcd_field::login;
  if (logged_in_ || user_.empty()) return {};
  const auto password = resolve(options_.password);
  if (!password) return error{errc::unreachable, password.error().why()->what};
  token_.clear();  // etcd rejects even a login that carries an expired token
  const auto response =
      post_once("Auth/Authenticate",
                etcd_request{}.text(field::name, user_).text(field::password, *password).bytes,
                std::max(timeout, etcd_login_time));
  if (response) token_ = response->text(field::granted_token);
  else if (!mentions(response.error(), "authentication is not enabled")) return response.error();
  logged_in_ = true;
  return {};
}

result<etcd_message> etcd_connection::post_once(const char* path, std::string_view body,
                                                std::chrono::milliseconds timeout) {
  std::optional<etcd_message> response;
  const auto keep = [&response](const etcd_message& x) { return response = x, true; };
  if (auto done = call(path, body, timeout, keep); !done) return done.error();
  if (response && response->is_well_formed()) return std::move(*response);
  return failure(errc::unreachable, "its response is malformed");
}

result<void> etcd_connection::call(const char* path, std::string_view body,
                                   std::chrono::milliseconds timeout, const receiver& to) {
  if (!channel_ && !may_connect_) return failure(errc::unreachable, "the connection is lost");
  result<void> done;
  if (!channel_) {
    channel_ = std::make_unique<grpc_channel>(etcd_handle(options_), server_, !options_.ca.empty());
    done = channel_->connect(stop);
  }
  if (done)
    done = channel_->call(
        {std::string{"/etcdserverpb."} + path, token_, body, timeout, max_response_bytes,
         [&to](std::string bytes) { return to(etcd_message{std::move(bytes)}); }},
        stop);
  if (done) return {};
  const std::string& reason = done.error().why()->what;
  if (done.error().code() == errc::failed) return failure(code_of_etcd_error(reason), reason);
  channel_.reset();
  return failure(done.error().code(), reason);
}

error etcd_connection::failure(errc code, const std::string& reason) const {
  return error{code, "etcd at " + etcd_origin(options_, server_) +
                         (code == errc::limit ? " is full: " : ": ") + reason};
}

}  // namespace coppice::store
