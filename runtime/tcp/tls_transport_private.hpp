// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/transport_private.hpp>
#include <coppice/runtime/wire/tls_private.hpp>

#include <chrono>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace coppice::tcp {

class tls_source;

/// TLS over another transport. `read` and `write` drive its handshake.
class tls_transport final : public transport {
 public:
  struct role {
    bool is_outgoing = false;
    std::string expected_peer{};  ///< see `wire::tls_stream`
    std::shared_ptr<tls_source> source{};  ///< the files for `recheck`; may be null
  };

  tls_transport(std::unique_ptr<transport> plain, std::shared_ptr<const wire::tls_context> context,
                role as);

  status read(std::string& to) override;
  status write(std::string_view& bytes) override;
  void finish() override;
  void wait(direction of, std::shared_ptr<waiter> who) override {
    plain_->wait(of, std::move(who));
  }
  void wait_for_handler(std::shared_ptr<waiter> who) override {
    plain_->wait_for_handler(std::move(who));
  }
  void reset_on_close() override { plain_->reset_on_close(); }
  bool is_delivered() override { return !has_unsent() && plain_->is_delivered(); }
  std::string peer_address() const override { return plain_->peer_address(); }
  std::string failure() const override { return failure_.empty() ? plain_->failure() : failure_; }
  bool is_established() const override { return is_established_; }
  bool has_unsent() const override { return !tls_.output().empty(); }
  std::string peer_name() const override { return tls_.peer(); }
  std::string recheck() override;
  transport& innermost() noexcept override { return plain_->innermost(); }

  /// See `wire::tls_stream`.
  const std::string& why() const noexcept { return tls_.why(); }
  std::string recheck_with(const std::shared_ptr<const wire::tls_context>& current) {
    return tls_.recheck(current);
  }

 private:
  status decrypt(const std::string& ciphertext, std::string& to);
  status fail(std::string why);
  status flush();

  const std::unique_ptr<transport> plain_;
  const std::shared_ptr<tls_source> source_;
  const bool is_outgoing_;
  wire::tls_stream tls_;
  std::string failure_;  ///< empty: only `plain_` can have failed
  bool is_established_ = false, is_finishing_ = false, is_shut_down_ = false;
};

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
