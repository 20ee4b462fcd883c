// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

namespace coppice::detail {

/// The connection to an OTLP endpoint. Not thread-safe.
class collector {
 public:
  struct reply {
    unsigned status = 0;
    std::string body{};  ///< its beginning
    std::int64_t retry_after_seconds = 0;
  };

  virtual ~collector() = default;
  /// Blocks for five seconds at most, and returns within 50 ms once `give_up` says so.
  virtual result<reply> post(const std::string& json, const std::function<bool()>& give_up) = 0;
};

/// With libcurl.
std::unique_ptr<collector> open_http_collector(const std::string& url);
/// The same in `coppice::runtime`. Null in `coppice::runtime_core`, which does not load libcurl.
std::unique_ptr<collector> open_bundled_collector(const std::string& url);

}  // namespace coppice::detail
