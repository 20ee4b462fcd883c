// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/actors/detail/posted_call.hpp>
#include <coppice/runtime/tcp/connect.hpp>
#include <coppice/runtime/tcp/socket_profile_private.hpp>
#include <coppice/runtime/tcp/transport_private.hpp>

#include <memory>
#include <optional>
#include <string>

namespace coppice::tcp {

/// One call of `connect`, from the dial until the actor has its socket. Its steps run one after the
/// other, on several threads.
class connect_attempt : public std::enable_shared_from_this<connect_attempt> {
 public:
  connect_attempt(detail::cell& caller, const connect_options& options);

  void start(reply_slot<socket> reply);

 private:
  void on_dialled(result<std::unique_ptr<transport>> link);
  void fail(const std::string& why);

  const std::shared_ptr<socket_profile> profile_;
  const detail::incarnation_ref caller_;
  const std::string address_, host_;
  const detail::tick deadline_;
  std::optional<reply_slot<socket>> reply_;
};

}  // namespace coppice::tcp
