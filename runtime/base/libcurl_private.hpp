// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <curl/curl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdlib>
#include <memory>
#include <string>

/// Owners for libcurl's handles, and the options that its users share.
///
/// Everything is inline, so only the object files that use it refer to libcurl. A source file in
/// this module would make every program load the library.
namespace coppice::libcurl {

template <auto Free>
struct deleter {
  void operator()(auto* handle) const noexcept { Free(handle); }
};
using easy = std::unique_ptr<CURL, deleter<&curl_easy_cleanup>>;
using multi = std::unique_ptr<CURLM, deleter<&curl_multi_cleanup>>;
using header_list = std::unique_ptr<curl_slist, deleter<&curl_slist_free_all>>;

inline bool initialise() {
  static const bool ready = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  return ready;
}

/// Both return null on failure.
inline easy make_easy() { return easy{initialise() ? curl_easy_init() : nullptr}; }
inline multi make_multi() { return multi{initialise() ? curl_multi_init() : nullptr}; }

/// For `CURLOPT_SHARE`: connections apart from the multi handle's. Null on failure.
inline std::shared_ptr<CURLSH> make_connection_pool() {
  std::shared_ptr<CURLSH> pool{curl_share_init(), deleter<&curl_share_cleanup>{}};
  curl_share_setopt(pool.get(), CURLSHOPT_SHARE, CURL_LOCK_DATA_CONNECT);
  return pool;
}

/// Returns false, and leaves the list unchanged, if there is no memory.
inline bool append(header_list& to, const std::string& line) {
  curl_slist* const head = curl_slist_append(to.get(), line.c_str());
  if (!to) to.reset(head);
  return head != nullptr;
}

/// The headers of a request with a JSON body; null if there is no memory.
inline header_list json_headers() {
  header_list all;
  // Without the empty `Expect`, a large request would wait for 100-continue.
  if (!append(all, "Content-Type: application/json") || !append(all, "Expect:")) all.reset();
  return all;
}

/// Unlike the `curl` command, libcurl ignores OpenSSL's variables for the system's authorities. An
/// unreadable bundle is skipped, because it would fail every request.
inline void trust_system(CURL* handle) {
  if (const char* const file = ::secure_getenv("SSL_CERT_FILE"); file && ::access(file, R_OK) == 0)
    curl_easy_setopt(handle, CURLOPT_CAINFO, file);
  if (const char* const directory = ::secure_getenv("SSL_CERT_DIR"); directory && *directory)
    curl_easy_setopt(handle, CURLOPT_CAPATH, directory);
}

/// Allows only HTTP and HTTPS, uses no signals, and never waits for a hung DNS lookup when a
/// transfer ends. Sets all options, and returns the first failure.
inline CURLcode set_client_options(CURL* handle, const char* user_agent) {
  trust_system(handle);
  for (const CURLcode code : {curl_easy_setopt(handle, CURLOPT_PROTOCOLS_STR, "http,https"),
                              curl_easy_setopt(handle, CURLOPT_USERAGENT, user_agent),
                              curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L),
                              curl_easy_setopt(handle, CURLOPT_QUICK_EXIT, 1L)})
    if (code != CURLE_OK) return code;
  return CURLE_OK;
}

/// Trusts the authorities in `ca_file` instead of the system's. Does nothing if it is empty.
inline void trust_only(CURL* handle, const std::string& ca_file) {
  if (ca_file.empty()) return;
  curl_easy_setopt(handle, CURLOPT_CAINFO, ca_file.c_str());
  curl_easy_setopt(handle, CURLOPT_CAPATH, static_cast<const char*>(nullptr));
}

/// For a `CURLOPT_OPENSOCKETFUNCTION`: a socket that child processes do not inherit.
inline curl_socket_t open_socket(const curl_sockaddr& to) {
  return ::socket(to.family, to.socktype | SOCK_CLOEXEC, to.protocol);
}

/// The HTTP status of the last response; 0 if there is none.
inline long response_status(CURL* handle) {
  long status = 0;
  curl_easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

}  // namespace coppice::libcurl
