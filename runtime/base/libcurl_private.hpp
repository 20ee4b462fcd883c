// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <curl/curl.h>
#include <openssl/ssl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <ctime>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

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

/// Whether libcurl's TLS objects are those of the OpenSSL that this program links.
inline bool uses_our_openssl() {
  const char* const backend = curl_version_info(CURLVERSION_NOW)->ssl_version;
  return backend &&
         std::string_view{backend}.starts_with("OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) ".");
}

/// A `CURLOPT_SSL_CTX_FUNCTION` with the effect of `CURLOPT_CAPATH`. OpenSSL ignores a directory
/// that the store already has.
inline CURLcode add_authority_directory(CURL*, void* context, void* directory) {
  X509_STORE* const store = SSL_CTX_get_cert_store(static_cast<SSL_CTX*>(context));
  const bool added = X509_STORE_load_path(store, static_cast<const char*>(directory)) == 1;
  return added ? CURLE_OK : CURLE_SSL_CACERT_BADFILE;
}

/// The seconds since the bundle was modified; nothing if it is empty or cannot be read.
inline std::optional<long> bundle_age(const char* path) {
  struct stat file {};
  if (!path || ::stat(path, &file) != 0 || !S_ISREG(file.st_mode) || file.st_size == 0 ||
      ::access(path, R_OK) != 0)
    return std::nullopt;
  return std::time(nullptr) - file.st_mtime;
}

/// Trusts the system's bundle and its directory of hashed names. Unlike the `curl` command, libcurl
/// ignores the variables that replace them. An unusable `SSL_CERT_FILE` is skipped, because it
/// would fail every request.
inline void trust_system(CURL* handle) {
  const char* bundle = ::secure_getenv("SSL_CERT_FILE");
  std::optional<long> age = bundle_age(bundle);
  if (!age) {
    curl_easy_getinfo(handle, CURLINFO_CAINFO, &bundle);
    age = bundle_age(bundle);
  }
  const char* directory = ::secure_getenv("SSL_CERT_DIR");
  if (!directory || !*directory) curl_easy_getinfo(handle, CURLINFO_CAPATH, &directory);
  if (age) {
    curl_easy_setopt(handle, CURLOPT_CAINFO, bundle);
    // A cached bundle expires if it is older than the file.
    curl_easy_setopt(handle, CURLOPT_CA_CACHE_TIMEOUT, std::clamp(*age, 0L, 3'600L));
  }
  // With a CAPATH, libcurl would parse the whole bundle again for each connection.
  if (age && directory && uses_our_openssl()) {
    curl_easy_setopt(handle, CURLOPT_SSL_CTX_FUNCTION, &add_authority_directory);
    curl_easy_setopt(handle, CURLOPT_SSL_CTX_DATA, directory);
    directory = nullptr;
  }
  curl_easy_setopt(handle, CURLOPT_CAPATH, directory);
}

/// Allows only HTTP and HTTPS, uses no signals, and never waits for a hung DNS lookup when a
/// transfer ends. Sets all options, and returns the first failure.
///
/// It selects HTTP/1.1. A server that renews an HTTP/2 connection refuses the requests that cross
/// its GOAWAY (RFC 9113, 8.7), and libcurl does not tell those from ones that may have run.
inline CURLcode set_client_options(CURL* handle, const char* user_agent) {
  for (const CURLcode code :
       {curl_easy_setopt(handle, CURLOPT_PROTOCOLS_STR, "http,https"),
        curl_easy_setopt(handle, CURLOPT_USERAGENT, user_agent),
        curl_easy_setopt(handle, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1}),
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
