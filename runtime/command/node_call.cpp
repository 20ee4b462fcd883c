// SPDX-License-Identifier: BSD-3-Clause
#include <coppice/runtime/command/node_call.hpp>

#include <coppice/actors/detail/clipped.hpp>
#include <coppice/runtime/base/protocol.hpp>
#include <coppice/runtime/http/client_session_private.hpp>
#include <coppice/runtime/http/key_text_private.hpp>
#include <coppice/runtime/node/generated_token_private.hpp>

#include <optional>

#include <boost/json.hpp>

namespace coppice::command {

namespace {

std::optional<std::string> text_in(const result<http::response>& answer, std::string_view member) {
  if (!answer || answer->status != 200) return std::nullopt;
  boost::system::error_code malformed;
  const auto body = boost::json::parse(answer->body, malformed);
  const auto* const text = body.is_object() ? body.get_object().if_contains(member) : nullptr;
  if (!text || !text->is_string()) return std::nullopt;
  return std::string{text->get_string()};
}

}  // namespace

result<http::response> node_call::checked(const sender& send) const {
  http::client_session session;
  if (tls) return send(session, *this);
  const http::call question{.address = address, .path = "/health/identity", .deadline = deadline};
  auto answer = session.get_and_keep_open(question);
  if (!answer) return answer;
  const auto name = text_in(answer, "cluster");
  if (name && *name != cluster_) return other_cluster_error(address, *name, cluster_);
  if (const auto file = text_in(answer, "token_file"); name && file && !token)
    return send_with_token(send, session, http::key_from_text(*file));
  if (name) return send(session, *this);
  // Callers would take a success or a 404 for the outcome of their own request.
  if (answer->status >= 400 && answer->status != 404) return answer;
  return error{errc::failed,
               address +
                   ": the response is not from a Coppice node, because it names no "
                   "cluster; check the node's `http` address. If it runs release 0.6 or earlier, " +
                   detail::full_stop_advice};
}

/// Reading needs no token, so a user who cannot read the file fails only if the node refuses.
result<http::response> node_call::send_with_token(const sender& send, http::client_session& session,
                                                  const std::string& file) const {
  const result<std::string> generated = detail::read_generated_token(file, cluster_);
  http::call request = *this;
  if (generated) request.token = *generated;
  auto answer = send(session, request);
  if (!answer || answer->status != 401) return answer;
  if (generated)
    return error{errc::failed, "the node refuses the token in " + file + ": see `coppice status`"};
  return error{errc::failed,
               "this needs the node's HTTP token: " + to_string(generated.error().why()) +
                   "; run the command as the node's user on its machine, or set `http_token` in "
                   "the cluster file"};
}

result<http::response> node_call::get() const {
  return checked([](http::client_session& session, const call& c) { return session.get(c); });
}

result<http::response> node_call::post(std::string_view json) const {
  return checked(
      [&](http::client_session& session, const call& c) { return session.post(c, json); });
}

result<http::response> node_call::follow(
    const std::function<bool(std::string_view)>& on_line) const {
  return checked(
      [&](http::client_session& session, const call& c) { return session.follow(c, on_line); });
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
