// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <vector>

#include <coppice/runtime/http/metrics.hpp>

namespace coppice {

/// Process metrics from the kernel, under the standard Prometheus names. Unreadable ones are
/// omitted.
std::vector<http::metric> process_metrics();

}  // namespace coppice
