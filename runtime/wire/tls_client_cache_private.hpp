// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/result.hpp>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::wire {

class tls_context;
struct tls_options;
enum class tls_versions : std::uint8_t;

/// Parsing a bundle of authorities costs far more than a handshake, so outgoing connections with
/// the same files share a context. Contexts that differ only in the client's certificate share the
/// authorities. The least recently used context is evicted first. Thread-safe.
class tls_client_cache {
 public:
  static constexpr std::size_t capacity = 64;
  /// A client's certificate is read again this often, so that its nearing expiry is reported.
  static constexpr std::chrono::hours certificate_interval{1};

  /// The context for the files as they are now. It fails if they have become unusable, so the
  /// result does not depend on what is cached. Only a call that reads them adds to `remarks`.
  /// `now` is the time of a steady clock.
  result<std::shared_ptr<const tls_context>> get(const tls_options& files, tls_versions versions,
                                                 std::chrono::milliseconds now,
                                                 std::vector<std::string>& remarks);

 private:
  struct entry {
    std::vector<std::string> paths;
    tls_versions versions;
    std::string stamp;
    std::chrono::milliseconds loaded_at;
    std::shared_ptr<const tls_context> authorities, context;
  };

  std::mutex mutex_;
  std::list<entry> entries_;  ///< the most recently used first
};

}  // namespace coppice::wire
