// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/core.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/socket_state_private.hpp>
#include <coppice/runtime/tcp/transport_private.hpp>

#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

namespace coppice::wire {
class tls_context;
}

namespace coppice::tcp {

class tls_source;

inline constexpr auto close_reason_count =
    static_cast<std::size_t>(close_reason::invalid_frame) + 1;

/// Throws `bad_result` if it is out of range.
tick checked_idle_ms(std::chrono::milliseconds timeout);

/// What the sockets of one listener share: checked options, TLS files, metrics and the log. Each
/// outgoing socket has its own. Thread-safe. The constructors throw `bad_result` for invalid
/// options.
class socket_profile {
 public:
  socket_profile(detail::cell& listener, const listener_options& options);
  socket_profile(detail::cell& caller, const connect_options& options);

  detail::core& home() const noexcept { return actor_->home(); }
  tick now() const noexcept { return home().clock.now(); }
  bool is_outgoing() const noexcept { return rules.is_outgoing; }
  /// The program has lowered `max_buffered_bytes`.
  bool has_low_buffer_limit() const { return max_buffered_bytes < default_buffered_bytes; }
  /// Adds TLS, if the options ask for it. `host` is the server of an outgoing connection.
  std::unique_ptr<transport> secure(std::unique_ptr<transport> plain,
                                    const std::string& host) const;

  /// Includes those of the listener's earlier incarnations.
  std::size_t open_sockets() const noexcept { return static_cast<std::size_t>(open_.value.load()); }
  void count_open(int change) noexcept { open_.add(change); }
  void report_close(close_reason why, std::string_view details, std::string_view peer);
  void report_refused_write(std::string_view why, std::string_view peer);
  void count_lost_output();
  void count_late_write();
  void warn(std::string_view what) const;

  const socket_rules rules;
  const std::string listener_path;
  const std::size_t max_buffered_bytes = 0;  ///< 0: no limit
  const bool checks_clients = false;

 private:
  static inline const std::size_t default_buffered_bytes = listener_options{}.max_buffered_bytes;

  bool may_warn(std::atomic<tick>& next) const noexcept;

  const detail::cell_ptr actor_;
  detail::metric_series& open_;
  const std::shared_ptr<tls_source> tls_;
  const std::shared_ptr<const wire::tls_context> outgoing_tls_;
  std::array<std::atomic<tick>, close_reason_count> next_close_warning_{};
  std::atomic<tick> next_write_warning_{0};
};

}  // namespace coppice::tcp
