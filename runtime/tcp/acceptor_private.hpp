// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/connection_recorder_private.hpp>
#include <coppice/runtime/tcp/listener.hpp>
#include <coppice/runtime/tcp/socket_registry_private.hpp>

#include <cstddef>
#include <deque>
#include <memory>
#include <string_view>

namespace coppice::tcp {

/// Admits or refuses a listener's new connections, and asks the supervisor for their actors. A
/// connection does not depend on the listener's actor, even while it starts.
class acceptor {
 public:
  acceptor(detail::cell& listener, const listener_options& options, ref<accepted> supervisor);

  /// Only on the network's thread.
  void admit(std::unique_ptr<transport> link);
  void warn(std::string_view what) const { profile_->warn(what); }
  std::size_t connections() const noexcept { return profile_->open_sockets(); }

 private:
  struct newcomer {
    tick since;
    std::weak_ptr<socket_core> core;
  };

  bool replace_silent_connection();
  void remember(const socket_ptr& core);

  const std::shared_ptr<socket_profile> profile_;
  const std::shared_ptr<connection_recorder> recorder_;
  detail::socket_registry& registry_;
  const ref<accepted> supervisor_;
  const std::size_t limit_;
  const bool expects_proxy_header_;
  std::deque<newcomer> newcomers_;  ///< that may still be silent, the oldest first
};

}  // namespace coppice::tcp
