// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/transport_private.hpp>
#include <coppice/runtime/wire/tls_context_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

namespace coppice::tcp {

/// Starts the handshake with a server, which needs a certificate for `host`.
std::unique_ptr<transport> secure_outgoing(std::unique_ptr<transport> plain,
                                           std::shared_ptr<const wire::tls_context> context,
                                           const std::string& host);

/// The TLS files of a listener. Thread-safe.
class tls_source : public std::enable_shared_from_this<tls_source> {
 public:
  /// Gets the files in use, and what an operator should know about them.
  using reporter = std::function<void(const wire::tls_context&, const std::vector<std::string>&)>;

  /// Throws `bad_result` if the files cannot be used.
  tls_source(const wire::tls_options& files, wire::tls_authentication role,
             wire::tls_versions versions, reporter report);

  std::unique_ptr<transport> secure(std::unique_ptr<transport> plain);
  /// The files as they were at most `max_age` ago.
  std::shared_ptr<const wire::tls_context> current(std::chrono::seconds max_age);

 private:
  const wire::socket_options options_;
  const reporter report_;
  std::mutex mutex_;
  wire::tls_files files_;
  std::shared_ptr<const wire::tls_context> context_;
  std::chrono::steady_clock::time_point checked_at_{};
};

}  // namespace coppice::tcp
