// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/client.hpp>

#include <memory>

namespace coppice::http {

/// Makes the calls of client.hpp on one connection, so that they all reach the same process. They
/// must have the same address and certificates. Each has its own deadline.
///
/// A lost connection fails a call. The session connects again only for the call after an error, or
/// after a response that has announced the end of the connection.
class client_session {
 public:
  client_session();
  ~client_session();
  client_session(const client_session&) = delete;
  client_session& operator=(const client_session&) = delete;

  result<response> get_and_keep_open(const call& c);

  // These end the connection.
  result<response> get(const call& c);
  result<response> post(const call& c, std::string_view json);
  result<response> follow(const call& c, const std::function<bool(std::string_view)>& on_line,
                          std::chrono::milliseconds silence = 3 * limits{}.stream_pause);

  struct transport;

 private:
  std::unique_ptr<transport> open_;  ///< null: the next call connects
};

}  // namespace coppice::http
