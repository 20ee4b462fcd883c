// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/trace/collector_private.hpp>

#include <coppice/runtime/base/libcurl_private.hpp>

#include <algorithm>
#include <cstddef>
#include <utility>

namespace coppice::detail {

namespace {

constexpr long export_timeout_ms = 5'000;
constexpr int give_up_poll_ms = 50;
constexpr std::size_t max_reply_bytes = 4'096;

std::size_t keep_beginning(char* data, std::size_t, std::size_t size, void* to) {
  auto& body = *static_cast<std::string*>(to);
  body.append(data, std::min(size, max_reply_bytes - body.size()));
  return size;
}

class http_collector final : public collector {
 public:
  explicit http_collector(std::string url) : url_(std::move(url)) {}

  result<reply> post(const std::string& json, const std::function<bool()>& give_up) override {
    if (!easy_ || !multi_ || !headers_) return error{errc::failed, "libcurl could not be set up"};
    reply got;
    prepare(json, got.body);
    curl_multi_add_handle(multi_.get(), easy_.get());
    const CURLcode outcome = run(give_up);
    got.status = static_cast<unsigned>(libcurl::response_status(easy_.get()));
    curl_off_t retry_after = 0;
    curl_easy_getinfo(easy_.get(), CURLINFO_RETRY_AFTER, &retry_after);
    got.retry_after_seconds = retry_after;
    curl_multi_remove_handle(multi_.get(), easy_.get());
    if (outcome == CURLE_ABORTED_BY_CALLBACK)
      return error{errc::stopped, "it has not answered before the node's shutdown"};
    if (outcome != CURLE_OK) return error{errc::unreachable, curl_easy_strerror(outcome)};
    return got;
  }

 private:
  void prepare(const std::string& json, std::string& reply_body) {
    const auto set = [this](CURLoption option, auto value) {
      curl_easy_setopt(easy_.get(), option, value);
    };
    set(CURLOPT_URL, url_.c_str());
    libcurl::set_client_options(easy_.get(), "coppice/" COPPICE_VERSION);
    libcurl::trust_system(easy_.get());
    set(CURLOPT_TIMEOUT_MS, export_timeout_ms);
    set(CURLOPT_HTTPHEADER, headers_.get());
    set(CURLOPT_POSTFIELDSIZE, static_cast<long>(json.size()));
    set(CURLOPT_POSTFIELDS, json.data());
    set(CURLOPT_WRITEFUNCTION, &keep_beginning);
    set(CURLOPT_WRITEDATA, &reply_body);
  }

  CURLcode run(const std::function<bool()>& give_up) {
    while (!give_up()) {
      int count = 0;
      curl_multi_perform(multi_.get(), &count);
      if (const CURLMsg* const ended = curl_multi_info_read(multi_.get(), &count))
        return ended->data.result;
      curl_multi_poll(multi_.get(), nullptr, 0, give_up_poll_ms, nullptr);
    }
    return CURLE_ABORTED_BY_CALLBACK;
  }

  const std::string url_;
  libcurl::multi multi_ = libcurl::make_multi();
  const libcurl::header_list headers_ = libcurl::json_headers();
  const libcurl::easy easy_ = libcurl::make_easy();
};

}  // namespace

std::unique_ptr<collector> open_http_collector(const std::string& url) {
  return std::make_unique<http_collector>(url);
}

}  // namespace coppice::detail
