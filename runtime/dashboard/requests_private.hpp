// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/http.hpp>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

/// What the dashboard can ask of one node, be it the serving node or a peer.
namespace coppice::dashboard {

using parameters = std::map<std::string, std::string>;

/// On the wire; fields may be appended.
struct node_request {
  std::string route;
  parameters query{};
  std::string body{};  ///< of a POST
  std::string user{};  ///< for the audit record
};
/// On the wire; fields may be appended.
struct node_reply {
  std::uint32_t status = 200;  ///< as in HTTP
  std::string body{};  ///< JSON
};
/// Called at most once, from any thread. It must not block.
using reply_handler = std::function<void(node_reply)>;

/// A node must begin to execute a request within this time, and its reply is awaited for as long.
inline constexpr std::chrono::milliseconds request_timeout{5'000};

/// Each lane executes its requests in order, so that a slow queue does not delay the summary.
enum class lane : std::uint8_t { overview, tree, queues, actions };
inline constexpr std::size_t lanes = 4;

struct route {
  std::string_view name;
  dashboard::lane lane;

  bool is_post() const noexcept { return lane == lane::actions; }
};
/// Null: there is none.
const route* find_route(std::string_view name) noexcept;

/// Whether a peer needs the role `admin`: for actions, keys, states and payloads.
bool needs_admin(const node_request& request);

/// Empty if the key is absent.
std::string value_in(const parameters& all, const std::string& key);
node_reply error_reply(std::uint32_t status, std::string_view error, std::string_view hint = {});
http::response wrong_method(const http::request& asked, std::string_view allowed);

}  // namespace coppice::dashboard
