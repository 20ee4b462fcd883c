// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/node_call.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/http/client_session_private.hpp>

#include <optional>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

std::optional<std::string> cluster_named_in(const result<http::response>& answer) {
  if (!answer || answer->status != 200) return std::nullopt;
  boost::system::error_code malformed;
  const auto body = boost::json::parse(answer->body, malformed);
  const auto* const name = body.is_object() ? body.get_object().if_contains("cluster") : nullptr;
  if (!name || !name->is_string()) return std::nullopt;
  return std::string{name->get_string()};
}

}  // namespace

result<http::response> node_call::checked(const sender& send) const {
  http::client_session session;
  if (tls) return send(session);
  const http::call question{.address = address, .path = "/health/identity", .deadline = deadline};
  auto answer = session.get_and_keep_open(question);
  if (!answer) return answer;
  const auto name = cluster_named_in(answer);
  if (name && *name != cluster_) return other_cluster_error(address, *name, cluster_);
  if (name) return send(session);
  // Callers would take a success or a 404 for the outcome of their own request.
  if (answer->status >= 400 && answer->status != 404) return answer;
  return error{errc::failed,
               address +
                   ": the response is not from a Coppice node, because it names no "
                   "cluster; check the node's `http` address. If it runs release 0.6 or earlier, " +
                   detail::full_stop_advice};
}

result<http::response> node_call::get() const {
  return checked([this](http::client_session& session) { return session.get(*this); });
}

result<http::response> node_call::post(std::string_view json) const {
  return checked([&](http::client_session& session) { return session.post(*this, json); });
}

result<http::response> node_call::follow(
    const std::function<bool(std::string_view)>& on_line) const {
  return checked([&](http::client_session& session) { return session.follow(*this, on_line); });
}

error other_cluster_error(const std::string& address, const std::string& found,
                          const std::string& expected) {
  return {errc::denied, address + " belongs to another cluster: it is named '" +
                            detail::clipped(found, 100) + "', but the cluster file names '" +
                            expected +
                            "'; stop that cluster, or correct the address or the name in the file"};
}

bool is_other_cluster(const error& e) noexcept { return e.code() == errc::denied; }

}  // namespace coppice::command
