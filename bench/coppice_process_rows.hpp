// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// The rows for replicas in child processes.
namespace coppice::bench {

void isolated_ask(std::chrono::seconds);
void isolated_restart(std::chrono::seconds);
void isolated_poison(std::chrono::seconds);

}  // namespace coppice::bench
