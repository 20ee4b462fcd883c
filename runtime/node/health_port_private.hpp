// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/http/api.hpp>
#include <coppice/runtime/http/http.hpp>

#include <functional>
#include <memory>
#include <string>

namespace coppice::detail {

/// Starts the server for `health` in [[node]]. Anyone may call it, so it answers only yes or no.
/// `check` runs on the server's thread, and must not wait.
result<std::unique_ptr<http::server>> open_health_port(const std::string& address,
                                                       std::function<http::health_report()> check);

}  // namespace coppice::detail
