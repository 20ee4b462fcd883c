// SPDX-License-Identifier: BSD-3-Clause
#pragma once

#include <chrono>

/// Rows for reminders: the cost of pending ones, and how soon due ones fire.
namespace coppice::bench {

void reminders_million(std::chrono::seconds);
void reminders_burst(std::chrono::seconds);

}  // namespace coppice::bench
