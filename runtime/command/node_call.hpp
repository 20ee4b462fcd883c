// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/client.hpp>

#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace coppice::http {
class client_session;
}

namespace coppice::command {

/// A request that only a node of the expected cluster receives; `reach` makes one.
///
/// Another project's node, or a forgotten port forward, may listen at a node's address. Each method
/// therefore asks for the cluster's name first, and then sends the request on the same connection,
/// so that the address cannot change its owner in between. With TLS, the certificate proves the
/// name. The base is private, so that no command can pass this to the unchecked `http::get`.
class node_call : private http::call {
 public:
  node_call(http::call request, std::string cluster)
      : call(std::move(request)), cluster_(std::move(cluster)) {}

  using call::address;
  using call::deadline;  ///< for the request, and for each question before it
  using call::path;
  using call::token;

  /// As in http/client.hpp. If the node refuses to name its cluster, that refusal is the response.
  result<http::response> get() const;
  result<http::response> post(std::string_view json) const;
  result<http::response> follow(const std::function<bool(std::string_view)>& on_line) const;

 private:
  using sender = std::function<result<http::response>(http::client_session&, const call&)>;
  result<http::response> checked(const sender& send) const;
  result<http::response> send_with_token(const sender& send, http::client_session& session,
                                         const std::string& file) const;

  std::string cluster_;
};

/// The error for an address at which the cluster `found` answers.
error other_cluster_error(const std::string& address, const std::string& found,
                          const std::string& expected);
/// Whether a `node_call` has failed with that error.
bool is_other_cluster(const error& e) noexcept;

}  // namespace coppice::command
