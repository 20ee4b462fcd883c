// SPDX-License-Identifier: BSD-3-Clause
// What the parts of service.cpp share.
#pragma once

#include <coppice/coppice.hpp>
#include <coppice/runtime/queue/activity.hpp>  // for 0.8

#include <chrono>
#include <filesystem>

namespace upgrade {

using namespace std::chrono_literals;
namespace http = coppice::http;

/// The longest time to live, so that the work in a frozen store does not expire.
inline constexpr std::chrono::milliseconds ten_years = std::chrono::days{3650};

/// Handlers hold up their work while the working directory contains a file named `outage`.
inline bool is_outage() { return std::filesystem::exists("outage"); }

}  // namespace upgrade
