// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <coppice/runtime/dashboard/embedded_files_private.hpp>
#include <coppice/runtime/http/http.hpp>

#include <span>
#include <string_view>

namespace coppice::dashboard {

/// `/`, and all paths below `/dashboard/`.
bool is_static_path(std::string_view path) noexcept;
/// Requires no authorisation, and does not block.
http::response serve_static(const http::request& asked, std::span<const static_file> files);

}  // namespace coppice::dashboard
