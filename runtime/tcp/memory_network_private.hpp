// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/tcp/transport_private.hpp>

#include <functional>
#include <map>
#include <memory>
#include <string>

namespace coppice::tcp {

/// The network of one actor system in virtual time. Only ports distinguish its addresses. Not
/// thread-safe. A transport that never waits may outlive it.
class memory_network final : public network {
 public:
  using poster = std::function<void(std::function<void()>)>;

  /// `post` runs a function later.
  explicit memory_network(poster post) : post_(std::move(post)) {}

  result<std::unique_ptr<port>> listen(const std::string& address, port_events to) override;
  void dial(const std::string& address, std::chrono::milliseconds timeout,
            dial_handler then) override;
  /// Connects at once. The accepting side gets `name` as the name in a client certificate.
  result<std::unique_ptr<transport>> connect(const std::string& address, const std::string& name);

 private:
  const poster post_;
  std::map<std::string, std::weak_ptr<port_events>> ports_;
  unsigned last_port_ = 49'151;
};

}  // namespace coppice::tcp
