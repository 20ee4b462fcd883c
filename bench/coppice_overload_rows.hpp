// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Rows in which receivers get more requests than they can answer.
namespace coppice::bench {

void overload_5x(std::chrono::seconds);
void overload_20x(std::chrono::seconds);
void overload_critical(std::chrono::seconds);
void overload_http(std::chrono::seconds);
void overload_cpu(std::chrono::seconds);
void overload_sweep(std::chrono::seconds);
void overload_hot_key(std::chrono::seconds);

}  // namespace coppice::bench
