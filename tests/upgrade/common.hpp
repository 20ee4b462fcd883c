// SPDX-License-Identifier: BSD-3-Clause
// What the parts of service.cpp share.
#pragma once

#if RELEASE >= 4
#include <coppice/coppice.hpp>
#include <coppice/runtime/durable/index.hpp>
#endif
#if RELEASE >= 5
#include <coppice/runtime/queue/activity.hpp>
#endif
#if RELEASE >= 3
#include <coppice/actors/failure_kind.hpp>
#include <coppice/runtime/http/routes.hpp>
#include <coppice/runtime/queue/reminder.hpp>
#include <coppice/runtime/queue/topic.hpp>
#endif
#include <coppice/runtime/groups/durable.hpp>
#include <coppice/runtime/groups/queue.hpp>
#include <coppice/runtime/groups/single.hpp>
#include <coppice/runtime/http/door.hpp>
#include <coppice/runtime/node/node.hpp>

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
