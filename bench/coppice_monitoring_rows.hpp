// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// What tracing and the dashboard cost a service.
namespace coppice::bench {

void traced_http(std::chrono::seconds);
void dashboards_10(std::chrono::seconds);

}  // namespace coppice::bench
